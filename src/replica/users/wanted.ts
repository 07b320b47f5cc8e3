/**
 * Works out which users and passwords a replica should have. A listing of the users of its source,
 * the cluster that it copies, has no password hashes if that is Go etcd. They are filled in from a
 * snapshot of the source, and from the replica's record of what it has copied (source-record.ts).
 */
import { utf8Text } from '../../base/bytes.ts';
import { type AccessState, withLoginsOf } from '../../etcd/db/restore/access-state.ts';
import { type Facts, factsOf, passwordSlot, stepsBetween, unknownDigest } from './facts.ts';
import type { Login, Wanted } from './plan.ts';
import type { SourceRecord } from './source-record.ts';

export function wantedFrom(
  reading: AccessState,
  record: SourceRecord,
  snapshot: AccessState | undefined,
): Wanted {
  const { authRevision } = reading;
  const [known, listed] = [record.sourceFacts(), factsOf(reading)];
  const hasSamePasswords = (facts: Facts, version: number): boolean =>
    stepsBetween(facts, listed) === authRevision - version;
  const isOld = authRevision === 0;
  const isTold = reading.users.every(({ login }) => login !== undefined);
  // A snapshot from before a new password would bring the old one back.
  const isFresh = snapshot && (isOld || hasSamePasswords(factsOf(snapshot), snapshot.authRevision));
  const isSettled = (name: Uint8Array): boolean => {
    const [first] = record.marks.get(passwordSlot(utf8Text(name))) ?? [];
    return first?.state === 'settled' && first.fact[2] !== unknownDigest;
  };
  // A snapshot of etcd 3.4 has no auth revision that shows its age, so it supplies only the
  // passwords of new users.
  const users = (snapshot?.users ?? []).filter(({ name }) => !isOld || !isSettled(name));
  const state = isFresh ? withLoginsOf({ ...snapshot, users }, reading) : reading;
  const facts = factsOf(state);
  const logins = new Map<string, Login>();
  for (const { name, login } of state.users) if (login) logins.set(utf8Text(name), login);
  for (const [kind, name] of listed.values()) {
    const slot = passwordSlot(name);
    if (kind === 'user' && !facts.has(slot))
      facts.set(slot, known.get(slot) ?? ['password', name, unknownDigest]);
  }
  for (const [slot, fact] of known)
    if (isOld && fact[0] === 'authentication') facts.set(slot, fact);
  const isKnown = !record.isUnsure && hasSamePasswords(known, record.version ?? 1);
  return { facts, authRevision, logins, isUnsure: !(isOld || isTold || isFresh || isKnown) };
}

/**
 * The source's users as the record has them, for a caller that has asked the source only for its
 * auth revision.
 */
export function wantedAsRecorded(record: SourceRecord): Wanted {
  const { version: authRevision = 0, isUnsure } = record;
  return { facts: record.sourceFacts(), authRevision, logins: new Map(), isUnsure };
}
