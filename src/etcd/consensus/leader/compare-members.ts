/**
 * Runs one comparison of the voters' stores. `comparison-monitor.ts` decides when to compare, and
 * what follows from the result.
 */
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import {
  hashTimeoutMs,
  revisionToHash,
  type StoreHash,
  tally,
} from '../../../base/store-hashes.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { formatId } from '../../../proto/ids.ts';
import type { Member } from '../../state/membership/member.ts';
import type { HashKvAnswer } from '../../state/mvcc/store.ts';

/** The hash of a member's users and roles, as they are after the entry at `appliedIndex`. */
export type UsersHash = {
  readonly hash: number;
  readonly appliedIndex: number;
  readonly isCopy: boolean;
};

/** Another member that has just answered. */
export type ReachedPeer = {
  readonly id: bigint;
  readonly isGoEtcd: boolean;
  /** Revision 0 means the newest. */
  hash(revision: number, signal: AbortSignal): Promise<StoreHash>;
  /** Undefined if the member is older than 0.10, or Go etcd. */
  users(signal: AbortSignal): Promise<UsersHash | undefined>;
};

export type ComparisonParts = {
  readonly memberId: bigint;
  readonly clock: Clock;
  readonly log: Log;
  readonly requestTimeoutMs: number;
  readonly stopping: AbortSignal;
  readonly members: () => readonly Pick<Member, 'id' | 'isLearner'>[];
  /** The other members that answer, learners included. */
  readonly reachPeers: () => Promise<readonly ReachedPeer[]>;
  readonly store: () => { readonly currentRevision: number; readonly compactRevision: number };
  readonly storeBytes: () => number;
  readonly hash: (revision: number, signal: AbortSignal) => Promise<HashKvAnswer & StoreHash>;
  readonly users: () => UsersHash;
};

export type Comparison = {
  /** The voters whose hashes could be compared. */
  readonly compared: readonly bigint[];
  /** Whether `compared` includes every voter. */
  readonly isComplete: boolean;
  /** The voters that differ from a majority; without a majority, all that were compared. */
  readonly differing: readonly bigint[];
  /** Like `differing`, for users and roles. A difference in them never raises CORRUPT. */
  readonly differingInUsers: readonly bigint[];
  /** Why a difference must not raise CORRUPT; undefined if it may. */
  readonly doubt: string | undefined;
  /** For the log. */
  readonly hashes: string;
};

type VoterHash = StoreHash & { readonly id: bigint };
type VoterUsers = UsersHash & { readonly id: bigint };
type PeerHash = VoterHash & { readonly isGoEtcd: boolean };

/**
 * How often a follower that lacks the revision or the entry is asked, within one request timeout.
 */
const triesMax = 20;

/**
 * Compares the keys, and then the users. A member counts as compared only if its keys and its users
 * were compared, so that half a comparison does not clear a difference that was found earlier.
 */
export async function compareStores(parts: ComparisonParts): Promise<Comparison> {
  const peers = await parts.reachPeers();
  const keys = await compareKeys(parts, peers);
  const asked = peers.filter(({ id }) => keys.compared.includes(id));
  const { answers, isSettled } = await askForUsers(parts, asked);
  const voters = voterIdsOf(parts);
  const hashes = answers.flatMap((one) =>
    voters.includes(one.id) ? { ...one, hashRevision: 0, compactRevision: 0 } : [],
  );
  const { differing } = tally(hashes, voters.length);
  const texts = hashes.map(({ id, hash }) => `${formatId(id)}: users ${hash}`);
  return {
    ...keys,
    compared: isSettled ? keys.compared : [],
    isComplete: keys.isComplete && isSettled,
    differingInUsers: differing.map(({ id }) => id),
    hashes: [keys.hashes, ...(differing.length > 0 ? texts : [])].join('; '),
  };
}

/**
 * Collects hashes of the users that ought to be equal. It keeps only the answers from an applied
 * index at which this member had the same users as it has now. So neither a change of the users nor
 * a lagging member shows up as a difference.
 */
async function askForUsers(
  parts: ComparisonParts,
  peers: readonly ReachedPeer[],
): Promise<{ readonly answers: readonly VoterUsers[]; readonly isSettled: boolean }> {
  const { memberId, clock, requestTimeoutMs, stopping } = parts;
  const signal = AbortSignal.any([stopping, clock.timeout(requestTimeoutMs)]);
  const given = new Map<bigint, UsersHash | undefined>();
  const indexOf = (id: bigint): number => given.get(id)?.appliedIndex ?? -1;
  const lacksUsers = (id: bigint): boolean => given.has(id) && given.get(id) === undefined;
  // The hash covers the auth revision, so an equal hash means that nothing changed in between.
  let since = parts.users();
  for (let tried = 1; ; tried += 1) {
    const behind = peers.filter(({ id }) => !lacksUsers(id) && indexOf(id) < since.appliedIndex);
    await Promise.allSettled(behind.map(async (one) => given.set(one.id, await one.users(signal))));
    const own = parts.users();
    if (own.hash !== since.hash) since = own;
    const fits = (id: bigint) =>
      indexOf(id) >= since.appliedIndex && indexOf(id) <= own.appliedIndex;
    const isSettled = peers.every(({ id }) => fits(id) || lacksUsers(id));
    if (isSettled || tried === triesMax || signal.aborted) {
      const others = [...given].flatMap(([id, one]) => (one && fits(id) ? { ...one, id } : []));
      return { answers: [{ ...own, id: memberId }, ...others], isSettled };
    }
    await clock.after(requestTimeoutMs / triesMax, stopping);
  }
}

/**
 * Makes all voters hash their whole stores. They begin at the same time, because each then keeps
 * its view of the store however long it takes. A voter that began later might have compacted again.
 */
async function compareKeys(
  parts: ComparisonParts,
  peers: readonly ReachedPeer[],
): Promise<Comparison> {
  const { memberId, clock, log, stopping } = parts;
  if (votersAmong(parts, peers).length === 0) return judge(parts, peers, []);
  const { currentRevision, compactRevision } = parts.store();
  const revision = revisionToHash(currentRevision, compactRevision);
  const signal = AbortSignal.any([stopping, clock.timeout(hashTimeoutMs(parts.storeBytes()))]);
  const [own, others] = await Promise.all([
    parts.hash(revision, signal).catch((error: unknown) => {
      if (!stopping.aborted) log.warn('failed to hash the store', { error });
    }),
    askVoters(parts, peers, revision, signal),
  ]);
  if (own === undefined) return judge(parts, peers, others);
  const usable = others.flatMap((other) => {
    // A member that has just compacted at this revision answers with that compaction's hash.
    if (other.hash === own.compactionHash) return { ...other, hash: own.hash };
    // Without a live key, Go etcd hashes whatever its compaction has not deleted yet.
    return own.isEmpty && other.isGoEtcd && other.hash !== own.hash ? [] : other;
  });
  return judge(parts, peers, [{ ...own, id: memberId }, ...usable]);
}

/**
 * Compares the hashes that the voters have kept from a compaction, so no store is read. A member
 * that has not kept that hash begins to read its store, and the timeout ends that read.
 */
export async function compareCompaction(
  parts: ComparisonParts,
  own: StoreHash,
): Promise<Comparison> {
  const { memberId, clock, requestTimeoutMs, stopping } = parts;
  const peers = await parts.reachPeers();
  const signal = AbortSignal.any([stopping, clock.timeout(requestTimeoutMs)]);
  const others = await askVoters(parts, peers, own.hashRevision, signal);
  return judge(parts, peers, [{ ...own, id: memberId }, ...others]);
}

export function voterIdsOf({ members }: ComparisonParts): readonly bigint[] {
  return members().flatMap(({ id, isLearner }) => (isLearner ? [] : id));
}

function votersAmong(parts: ComparisonParts, peers: readonly ReachedPeer[]) {
  const voters = voterIdsOf(parts);
  return peers.filter(({ id }) => voters.includes(id));
}

async function askVoters(
  parts: ComparisonParts,
  peers: readonly ReachedPeer[],
  revision: number,
  signal: AbortSignal,
): Promise<readonly PeerHash[]> {
  const { clock, log, requestTimeoutMs, stopping } = parts;
  const ask = async (peer: ReachedPeer, tried: number): Promise<PeerHash> => {
    try {
      return { ...(await peer.hash(revision, signal)), id: peer.id, isGoEtcd: peer.isGoEtcd };
    } catch (error) {
      const isBehind = error instanceof EtcdError && error.name === 'FutureRev';
      if (!isBehind || tried === triesMax) throw error;
      await clock.after(requestTimeoutMs / triesMax, signal);
      return await ask(peer, tried + 1);
    }
  };
  const answers = votersAmong(parts, peers).map((peer) =>
    ask(peer, 1).catch((error: unknown) => {
      const fields = { 'member-id': formatId(peer.id), revision, error };
      if (!stopping.aborted) log.info('a member gave no hash to compare', fields);
      return [];
    }),
  );
  return (await Promise.all(answers)).flat();
}

/** Judges by the current members, because the membership can change while a hash is computed. */
function judge(
  parts: ComparisonParts,
  peers: readonly ReachedPeer[],
  answers: readonly VoterHash[],
): Comparison {
  const voters = voterIdsOf(parts);
  const hashes = answers.filter(({ id }) => voters.includes(id));
  const { compared, majority, differing } = tally(hashes, voters.length);
  const doubtOf = (): string | undefined => {
    if (peers.some(({ isGoEtcd }) => isGoEtcd)) return 'a member is Go etcd';
    if (majority.length === 0) return 'no majority agrees, without those that may be copies';
    if (differing.length > 1) return 'more than one member differs';
    const known = [parts.memberId, ...peers.map(({ id }) => id)];
    const areAllKnown = parts.members().every(({ id }) => known.includes(id));
    return areAllKnown ? undefined : 'a member does not answer, and may be Go etcd';
  };
  const textOf = ({ id, hash, hashRevision, compactRevision, isCopy }: VoterHash): string =>
    `${formatId(id)}: ${hash} at revision ${hashRevision}, compacted at ${compactRevision}` +
    (isCopy === false ? '' : isCopy ? ', a copy' : ', perhaps a copy');
  return {
    compared: compared.map(({ id }) => id),
    isComplete: compared.length === voters.length,
    differing: differing.map(({ id }) => id),
    differingInUsers: [],
    doubt: doubtOf(),
    hashes: hashes.map(textOf).join('; '),
  };
}
