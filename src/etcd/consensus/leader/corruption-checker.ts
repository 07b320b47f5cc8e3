import type { Log } from '../../../base/log.ts';
import { exitError } from '../../../base/reports/exit-reason.ts';
import type { StoreHash } from '../../../base/store-hashes.ts';
import { EtcdError } from '../../../proto/errors.ts';
import { formatId } from '../../../proto/ids.ts';
import type { HashKvAnswer, HashKvResult } from '../../state/mvcc/store.ts';

/** What another member answered, or why it did not. */
export type PeerHash = {
  readonly id: bigint;
  readonly urls: readonly string[];
  readonly answer: (HashKvAnswer & StoreHash) | undefined;
  readonly error: unknown;
};

type CorruptionCheckerOptions = {
  readonly memberId: bigint;
  readonly log: Log;
  /** This member's hash at a revision; 0 means the current one. */
  readonly hash: (revision: number) => Promise<HashKvAnswer>;
  /** Whether this member's store was copied from another member's; see `StoreHash`. */
  readonly isCopy: () => boolean;
  /** The hashes of this member's latest compactions. */
  readonly compactionHashes: () => readonly HashKvResult[];
  /** The hashes of all other members, learners included. */
  readonly peerHashes: (revision: number) => Promise<readonly PeerHash[]>;
  readonly readBarrier: () => Promise<void>;
  /** Proposes the alarm. 0n stands for the whole cluster. */
  readonly raiseAlarm: (member: bigint) => void;
  readonly requestTimeoutMs: number;
};

/**
 * Compares this member's store with its peers', using etcd's rules and messages. Hashes are
 * comparable only between stores compacted at the same revision.
 */
export class CorruptionChecker {
  readonly #options: CorruptionCheckerOptions;
  /** Compactions up to this revision matched on all members. */
  #checkedRevision = 0;

  constructor(options: CorruptionCheckerOptions) {
    this.#options = options;
  }

  /** Runs before the member serves clients. Throws if a peer's store differs. */
  async initialCheck(): Promise<void> {
    const { log, requestTimeoutMs } = this.#options;
    const id = formatId(this.#options.memberId);
    log.info('starting initial corruption check', {
      'local-member-id': id,
      'timeout-ms': requestTimeoutMs,
    });
    const own = await this.#options.hash(0);
    let mismatches = 0;
    for (const peer of await this.#options.peerHashes(own.hashRevision)) {
      if (this.#differsAtStart(own, peer)) mismatches += 1;
    }
    if (mismatches > 0) throw exitError('DamagedData', `${id} found data inconsistency with peers`);
    log.info('initial corruption checking passed; no corruption', { 'local-member-id': id });
  }

  /**
   * Compares the leader's store with each peer's. A follower may lag, but must never be ahead or
   * differ.
   */
  async periodicCheck(): Promise<void> {
    const { log, memberId } = this.#options;
    const before = await this.#options.hash(0);
    const peers = await this.#options.peerHashes(before.hashRevision);
    await this.#options.readBarrier();
    const after = await this.#options.hash(0);
    let suspect: bigint | undefined;
    if (differsFromItself(before, after)) {
      log.warn('found hash mismatch', {
        'revision-1': before.hashRevision,
        'compact-revision-1': before.compactRevision,
        'hash-1': before.hash,
        'revision-2': after.hashRevision,
        'compact-revision-2': after.compactRevision,
        'hash-2': after.hash,
      });
      suspect = memberId;
    }
    let checked = 0;
    for (const { id, answer } of peers) {
      if (answer === undefined) continue;
      checked += 1;
      if (this.#isImpossible(id, answer, before, after)) suspect ??= id;
    }
    // Blame at most one member, as etcd does: to a corrupt leader every peer looks wrong.
    if (suspect !== undefined) this.#options.raiseAlarm(suspect);
    log.info('finished peer corruption check', { 'number-of-peers-checked': checked });
  }

  /** Compares, on the leader, the newest unchecked compaction that all members have finished. */
  async compactHashCheck(): Promise<void> {
    const { log, memberId, requestTimeoutMs } = this.#options;
    log.info('starting compact hash check', {
      'local-member-id': formatId(memberId),
      'timeout-ms': requestTimeoutMs,
    });
    const hashes = this.#uncheckedHashes();
    let count = 0;
    for (const hash of hashes) {
      count += 1;
      const peers = await this.#options.peerHashes(hash.hashRevision);
      if (peers.length > 0 && this.#compareCompactions(hash, peers)) break;
    }
    log.info('finished compaction hash check', { 'number-of-hashes-checked': count });
  }

  #differsAtStart(own: HashKvAnswer, { id, urls, answer, error }: PeerHash): boolean {
    const { log, memberId } = this.#options;
    const fields = {
      'local-member-id': formatId(memberId),
      'local-member-revision': own.hashRevision,
      'local-member-compact-revision': own.compactRevision,
      'local-member-hash': own.hash,
      'remote-peer-id': formatId(id),
      'remote-peer-endpoints': urls,
    };
    if (answer === undefined) {
      const words = error instanceof EtcdError ? startRefusals.get(error.name) : undefined;
      if (words !== undefined) log.warn(words, { ...fields, error });
      return false;
    }
    if (matches(own, answer)) return false;
    const isSameCompaction = answer.compactRevision === own.compactRevision;
    const what = isSameCompaction ? 'hash' : 'compact revision';
    log.warn(`found different ${what} values from remote peer`, {
      ...fields,
      'remote-peer-revision': answer.revision,
      'remote-peer-compact-revision': answer.compactRevision,
      'remote-peer-hash': answer.hash,
    });
    return isSameCompaction;
  }

  #isImpossible(
    id: bigint,
    answer: HashKvAnswer,
    before: HashKvAnswer,
    after: HashKvAnswer,
  ): boolean {
    const { log } = this.#options;
    const follower = { 'follower-peer-id': formatId(id) };
    let isImpossible = false;
    if (answer.revision > after.revision) {
      isImpossible = true;
      log.warn("revision from follower must be less than or equal to leader's", {
        'leader-revision': after.revision,
        'follower-revision': answer.revision,
        ...follower,
      });
    }
    const compactRevisions = {
      'leader-compact-revision': after.compactRevision,
      'follower-compact-revision': answer.compactRevision,
    };
    if (answer.compactRevision > after.compactRevision) {
      isImpossible = true;
      log.warn("compact revision from follower must be less than or equal to leader's", {
        ...compactRevisions,
        ...follower,
      });
    }
    if (answer.compactRevision === before.compactRevision && !matches(before, answer)) {
      isImpossible = true;
      log.warn('same compact revision then hashes must match', {
        ...compactRevisions,
        'leader-hash': before.hash,
        'follower-hash': answer.hash,
        ...follower,
      });
    }
    return isImpossible;
  }

  /** Newest first. */
  #uncheckedHashes(): HashKvResult[] {
    return this.#options
      .compactionHashes()
      .filter(({ hashRevision }) => hashRevision > this.#checkedRevision)
      .sort((a, b) => b.hashRevision - a.hashRevision);
  }

  /** Returns false if a peer could not be compared, so that an older compaction is tried. */
  #compareCompactions(own: HashKvResult, peers: readonly PeerHash[]): boolean {
    const byHash = new Map<number, bigint[]>([[own.hash, [this.#options.memberId]]]);
    let compared = 0;
    for (const { id, answer } of peers) {
      if (answer === undefined || answer.compactRevision !== own.compactRevision) {
        this.#logSkipped(id, answer, own, peers.length);
        continue;
      }
      compared += 1;
      // A peer that has yet to apply the compaction computes the hash from its uncompacted store
      // instead.
      const hash = answer.compactionHash ?? answer.hash;
      const alike = byHash.get(hash);
      if (alike === undefined) byHash.set(hash, [id]);
      else alike.push(id);
    }
    if (byHash.size === 1) return this.#noteConsistent(own, compared, peers.length);
    this.#raiseForMinority(own, byHash, peers);
    return true;
  }

  #noteConsistent(own: HashKvResult, compared: number, peers: number): boolean {
    const { log } = this.#options;
    const fields = {
      'number-of-peers-checked': compared,
      'number-of-peers': peers,
      revision: own.hashRevision,
      compactRevision: own.compactRevision,
    };
    if (compared < peers) {
      log.warn(
        'skipped revision in compaction hash check; was not able to check all peers',
        fields,
      );
      return false;
    }
    log.info('successfully checked hash on whole cluster', fields);
    this.#checkedRevision = Math.max(this.#checkedRevision, own.hashRevision);
    return true;
  }

  /**
   * Members can be blamed only if a quorum agrees, whether or not it includes the leader. A store
   * that was copied from another member does not count towards that quorum. A member that does not
   * say whether it is a copy, such as Go etcd, counts as it does in etcd's own check. That is safe
   * here, because the quorum decides only which member the alarm names.
   */
  #raiseForMinority(
    own: HashKvResult,
    byHash: ReadonlyMap<number, readonly bigint[]>,
    peers: readonly PeerHash[],
  ): void {
    const { log, memberId, isCopy, raiseAlarm } = this.#options;
    const quorum = Math.floor((peers.length + 1) / 2) + 1;
    const counts = (id: bigint): boolean =>
      !(id === memberId ? isCopy() : peers.find((one) => one.id === id)?.answer?.isCopy);
    const right = [...byHash.values()].find((ids) => ids.filter(counts).length >= quorum);
    const leader = {
      'leader-id': formatId(memberId),
      'leader-revision': own.hashRevision,
      'leader-compact-revision': own.compactRevision,
      'leader-hash': own.hash,
    };
    if (right === undefined) {
      log.error(
        'Detected compaction hash mismatch but cannot identify the corrupted members, ' +
          'so intentionally set the memberID as 0',
        leader,
      );
      raiseAlarm(0n);
    }
    for (const [hash, ids] of byHash) {
      if (ids === right) continue;
      if (right !== undefined) for (const id of ids) raiseAlarm(id);
      log.error('Detected compaction hash mismatch', {
        ...leader,
        'peer-hash': hash,
        'peer-ids': ids.map(formatId).join(', '),
        'quorum-exist': right !== undefined,
      });
    }
  }

  #logSkipped(
    id: bigint,
    answer: HashKvAnswer | undefined,
    own: HashKvResult,
    peers: number,
  ): void {
    const { log, memberId } = this.#options;
    const reason =
      answer === undefined
        ? 'no response'
        : `the peer's CompactRevision ${answer.compactRevision} doesn't match ` +
          `leader's CompactRevision ${own.compactRevision}`;
    log.warn("Skipped peer's hash", {
      'number-of-peers': peers,
      'leader-id': formatId(memberId),
      'peer-id': formatId(id),
      reason,
    });
  }
}

const startRefusals: ReadonlyMap<string, string> = new Map([
  ['FutureRev', 'cannot fetch hash from slow remote peer'],
  ['Compacted', 'cannot fetch hash from remote peer; local member is behind'],
  ['ClusterIDMismatch', 'cluster ID mismatch'],
]);

function matches(own: HashKvAnswer, { hash }: HashKvAnswer): boolean {
  return hash === own.hash || hash === own.compactionHash;
}

function differsFromItself(before: HashKvAnswer, after: HashKvAnswer): boolean {
  return (
    after.hash !== before.hash &&
    after.hashRevision === before.hashRevision &&
    after.compactRevision === before.compactRevision
  );
}
