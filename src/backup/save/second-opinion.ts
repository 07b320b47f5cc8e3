/**
 * Compares the HashKV of the member that is backed up with that of other members. Restoring a
 * backup as a test shows only that the backup holds what its member had, and the member's data may
 * itself be damaged.
 */
import {
  areComparable,
  isCopyIn,
  revisionToHash,
  type StoreHash,
  storeHashOf,
  tally,
} from '../../base/store-hashes.ts';
import type { Connection } from '../../client/connection.ts';
import type { ClusterView, MemberView } from '../../command-support/cluster/cluster-view.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { BackupMetadata } from '../destination/metadata.ts';
import { countKeys, type Hashed } from '../source/member-snapshot.ts';
import { deadlineOf, otherMemberMs, refusedOnly, type Source } from '../source/source.ts';

export type Opinion = Pick<BackupMetadata, 'comparison' | 'comparedWith'>;

/** A majority of the voters has other data than the member that was asked first. */
export class OutvotedError extends Error {
  readonly majority: readonly MemberView[];

  constructor(revision: number, majority: readonly MemberView[]) {
    super(`its data at revision ${revision} differs from that of ${namesOf(majority)}`);
    this.majority = majority;
  }
}

export type Comparing = {
  readonly source: Source;
  readonly view: ClusterView;
  readonly member: MemberView;
  /** The members that may be asked, the best first. */
  readonly candidates: readonly MemberView[];
  readonly stop: AbortSignal;
  readonly say: (line: string) => void;
};

type MemberHash = StoreHash & { readonly member: MemberView };

/**
 * Another member may take this many times as long to hash its keys as the first member did, in
 * addition to the usual timeout.
 */
const slownessMax = 3;

/**
 * Asks the other members in turn until one gives a comparable hash. The rest are asked only if that
 * hash differs. Throws OutvotedError if a majority has another hash, and throws nothing else. If no
 * majority decides, the difference is only recorded, because a backup that may be damaged is better
 * than none.
 */
export async function secondOpinion(comparing: Comparing, hashed: Hashed): Promise<Opinion> {
  const { view, member, candidates, say } = comparing;
  const { revision, hash, compactRevision } = hashed.figures;
  const own = { hash, compactRevision, hashRevision: revision, member };
  const others: MemberHash[] = [];
  for (const other of candidates) {
    // Behind a load balancer, the hash may have come from another member than the chosen one. Skip
    // both.
    if (other.id === member.id || other.id === hashed.memberId) continue;
    const answer = await hashAt(comparing, other, hashed).catch(() => undefined);
    if (answer === undefined || !areComparable(own, answer)) continue;
    others.push({ ...answer, member: other });
    if (others.length === 1 && answer.hash === hash) break;
  }
  if (others.length === 0) return {};
  const voterCount = view.members.filter(({ isLearner }) => !isLearner).length;
  const membersOf = (some: readonly MemberHash[]) => some.map((one) => one.member);
  const different = membersOf(others.filter((one) => one.hash !== hash));
  const equal = membersOf(others.filter((one) => one.hash === hash));
  if (different.length === 0) return { comparison: 'equal', comparedWith: namesOf(equal) };
  const withKind = async (one: MemberHash) => {
    return { ...one, isCopy: await isCopyAt(comparing, one.member).catch(() => true) };
  };
  const { majority } = tally(await Promise.all([own, ...others].map(withKind)), voterCount);
  if (majority.some((one) => one.hash !== hash)) {
    throw new OutvotedError(revision, membersOf(majority));
  }
  const difference = `the data of ${namesOf(different)} differs from that of ${member.name} at revision ${revision}`;
  if (majority.length > 0) {
    say(`Warning: ${difference}, which a majority has. Replace ${namesOf(different)}`);
    return { comparison: 'equal', comparedWith: namesOf(equal) };
  }
  say(`Warning: ${difference}, and no majority tells which is right. This backup may be damaged`);
  return { comparison: 'different', comparedWith: namesOf(different) };
}

/** Rejects if the member is down or slow, lacks the revision, or has compacted it. */
function hashAt(
  comparing: Comparing,
  other: MemberView,
  { figures, tookMs }: Hashed,
): Promise<StoreHash | undefined> {
  const { source, view } = comparing;
  return askMember(comparing, other, async (connection) => {
    const deadline = deadlineOf(source) + slownessMax * tookMs;
    const revision = revisionToHash(figures.revision, figures.compactRevision);
    const answer = await connection.call(methods.Maintenance.HashKV, { revision }, deadline);
    const { memberId, clusterId } = answer.header ?? {};
    if (memberId !== other.id || clusterId !== view.clusterId) return undefined;
    // If the store has no live key, Go etcd's hash covers whatever its compaction has not deleted
    // yet. A different hash then proves nothing.
    const isUnproven =
      answer.hash !== figures.hash &&
      figures.keys === 0 &&
      (await countKeys(connection, figures.revision, deadline)) === 0;
    return isUnproven ? undefined : storeHashOf(answer, revision);
  });
}

/**
 * Whether the member's data is a copy of another member's. Undefined if the member cannot tell, or
 * tells only root. Rejects if it does not answer.
 */
function isCopyAt(comparing: Comparing, member: MemberView): Promise<boolean | undefined> {
  return askMember(comparing, member, async (connection) => {
    const deadline = deadlineOf(comparing.source);
    const origin = await connection.call(methods.Data.Origin, {}, deadline).catch(refusedOnly);
    // Behind a load balancer another member may have answered. Assume then that the data of this
    // member is a copy.
    return origin && origin.header?.memberId !== member.id ? true : isCopyIn(origin);
  });
}

/**
 * Runs `ask` on a new connection to the member. Returns undefined if the backup is stopped
 * meanwhile.
 */
async function askMember<T>(
  { source, stop }: Comparing,
  other: MemberView,
  ask: (connection: Connection) => Promise<T>,
): Promise<T | undefined> {
  stop.throwIfAborted();
  const connection = await source.session.connect([other.endpoint], otherMemberMs);
  // Race against the stop, because closing the connection would end a running call only a second
  // later.
  const stopped = Promise.withResolvers<undefined>();
  const onStop = (): void => stopped.resolve(undefined);
  stop.addEventListener('abort', onStop, { once: true });
  try {
    stop.throwIfAborted();
    return await Promise.race([ask(connection), stopped.promise]);
  } finally {
    stop.removeEventListener('abort', onStop);
    connection.close();
  }
}

function namesOf(members: readonly MemberView[]): string {
  return members.map(({ name }) => name).join(', ');
}
