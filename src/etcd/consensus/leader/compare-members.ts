/** One comparison of the voters' stores. `comparison-monitor.ts` decides when, and what follows. */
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

/** Another member that has just answered. */
export type ReachedPeer = {
  readonly id: bigint;
  readonly isGoEtcd: boolean;
  /** Revision 0 means the newest. */
  hash(revision: number, signal: AbortSignal): Promise<StoreHash>;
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
  readonly hash: (revision: number, signal: AbortSignal) => Promise<HashKvAnswer>;
};

export type Comparison = {
  /** The voters whose hashes could be compared. */
  readonly compared: readonly bigint[];
  /** Whether those are all of them. */
  readonly isComplete: boolean;
  /** The voters that differ from a majority; without a majority, all that were compared. */
  readonly differing: readonly bigint[];
  /** Why a difference must not raise CORRUPT; undefined if it may. */
  readonly doubt: string | undefined;
  /** For the log. */
  readonly hashes: string;
};

type VoterHash = StoreHash & { readonly id: bigint };
type PeerHash = VoterHash & { readonly isGoEtcd: boolean };

/** A follower that lacks the revision is asked this often, within the timeout of requests. */
const triesMax = 20;

/**
 * Has all voters read their whole stores. They begin together, because each then keeps its view
 * however long it takes, while a later start could follow another compaction.
 */
export async function compareStores(parts: ComparisonParts): Promise<Comparison> {
  const { memberId, clock, log, stopping } = parts;
  const peers = await parts.reachPeers();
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
 * Compares the hashes that the voters have kept of a compaction, which reads no store. A member
 * that has kept none begins to read its own, and the timeout ends that.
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

/** Goes by the present members, because a hash can outlast a change of them. */
function judge(
  parts: ComparisonParts,
  peers: readonly ReachedPeer[],
  answers: readonly VoterHash[],
): Comparison {
  const voters = voterIdsOf(parts);
  const hashes = answers.filter(({ id }) => voters.includes(id));
  const { compared, majority, differing } = tally(hashes, voters.length);
  const doubtOf = (): string | undefined => {
    if (majority.length === 0) return 'no majority agrees';
    if (differing.length > 1) return 'more than one member differs';
    if (peers.some(({ isGoEtcd }) => isGoEtcd)) return 'a member is Go etcd';
    const known = [parts.memberId, ...peers.map(({ id }) => id)];
    const areAllKnown = parts.members().every(({ id }) => known.includes(id));
    return areAllKnown ? undefined : 'a member does not answer, and may be Go etcd';
  };
  const textOf = ({ id, hash, hashRevision, compactRevision }: VoterHash): string =>
    `${formatId(id)}: ${hash} at revision ${hashRevision}, compacted at ${compactRevision}`;
  return {
    compared: compared.map(({ id }) => id),
    isComplete: compared.length === voters.length,
    differing: differing.map(({ id }) => id),
    doubt: doubtOf(),
    hashes: hashes.map(textOf).join('; '),
  };
}
