/**
 * A replica keeps a record of the users of the cluster that it copies, its source. The record is
 * stored in an etcd role, with one mark for each fact about a user or role (source-record.ts).
 *
 * This file begins the record of a replica that has none, because release 0.8 made the replica or
 * the role was deleted.
 */
import type { UserChangeInit } from '../../proto/generated/etcdtspb.ts';
import { type Facts, isSame, slotOf } from './facts.ts';
import type { OwnUsers, Wanted } from './plan.ts';
import { addRecord, type Mark, mark, settledMarks, unsure } from './source-record.ts';

/**
 * Which cluster still has the users that the source had when the replica was first copied from it
 * (the seed).
 */
export type Unchanged = 'source' | 'replica' | 'neither';

/**
 * Returns the changes that write the record. They change no user. The source's auth revision is
 * written last, so a record without it shows an interrupted attempt, which is then resumed.
 */
export function beginRecord(
  own: OwnUsers,
  wanted: Wanted,
  unchanged: Unchanged,
): readonly UserChangeInit[] {
  const { record, facts, state } = own;
  const marks = {
    source: () => settledMarks(withOwnPasswords(wanted, facts, false), facts),
    replica: () => settledMarks(facts, facts),
    neither: () => disputedMarks(own, withOwnPasswords(wanted, facts, true)),
  }[unchanged]();
  const isMarked = ({ fact }: Mark): boolean =>
    fact[0] === 'own' ? record.ownPasswords(fact[1]).length > 0 : record.marks.has(slotOf(fact));
  const version = unchanged === 'replica' ? state.authRevision : wanted.authRevision;
  return [
    ...(record.exists ? [] : [addRecord]),
    ...(unchanged === 'neither' && !record.isUnsure ? [mark(unsure)] : []),
    ...marks.filter((one) => !isMarked(one)).map((one) => mark(one.fact, one.state)),
    mark(['version', `${version}`]),
  ];
}

/**
 * Assumes that the source had the replica's passwords at the seed, wherever nothing shows
 * otherwise.
 */
function withOwnPasswords({ facts, logins }: Wanted, own: Facts, hasChanged: boolean): Facts {
  return new Map(
    Array.from(facts, ([slot, fact]) => {
      const isAssumed = fact[0] === 'password' && (hasChanged || !logins.has(fact[1]));
      return [slot, (isAssumed && own.get(slot)) || fact];
    }),
  );
}

function disputedMarks(own: OwnUsers, source: Facts): readonly Mark[] {
  const surplus = [...own.facts].filter(
    ([slot, fact]) => !source.has(slot) && fact[0] !== 'password' && !own.ownerOf(fact),
  );
  return [
    ...surplus.map(([, fact]): Mark => ({ fact, state: 'surplus' })),
    ...Array.from(source, ([slot, fact]): Mark => {
      return { fact, state: isSame(own.facts.get(slot), fact) ? 'settled' : 'missing' };
    }),
  ];
}
