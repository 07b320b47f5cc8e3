import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { memoryShare } from '../../base/system/memory-share.ts';
import type { Entry, Message, Snapshot } from '../../proto/generated/raftpb.ts';
import { formatId } from '../../proto/ids.ts';
import type { Limits } from '../config/limits.ts';
import type { LiveState } from '../state/live-state.ts';
import type { WatchHub } from '../state/watch/watch-hub.ts';
import { sumOfBytes } from './log-bytes.ts';
import type { PeerTransport } from './peer/transport.ts';
import type { Raft } from './raft/raft.ts';
import type { SnapshotPolicy } from './snapshot-policy.ts';

/** The exchange's callbacks into raft and the peer list; `ReplicatedLog` in a member. */
export interface ExchangeOwner {
  readonly loop: {
    step(message: Message): void;
    reportSnapshot(member: bigint, ok: boolean): void;
  };
  updatePeers(): void;
  fail(error: unknown): void;
}

type ExchangeOptions = {
  readonly owner: ExchangeOwner;
  readonly state: Pick<
    LiveState,
    | 'current'
    | 'loading'
    | 'logRoomBytes'
    | 'openDatabase'
    | 'receive'
    | 'discard'
    | 'install'
    | 'load'
  >;
  readonly raft: Pick<Raft, 'isPending' | 'setLoading'>;
  readonly peers: Pick<PeerTransport, 'sendSnapshot'>;
  readonly hub: Pick<WatchHub, 'followRights' | 'restored'>;
  readonly policy: Pick<SnapshotPolicy, 'installed' | 'transferStarted' | 'transferEnded'>;
  readonly clock: Clock;
  readonly limits: Limits;
  readonly log: Log;
};

/** A snapshot transfer to this member. It lasts until raft has accepted or ignored the snapshot. */
type Receipt = { readonly term: number; readonly abort: AbortController; done: Promise<unknown> };

/** What an entry takes in memory besides its data. */
const ENTRY_BYTES = 200;

/**
 * Sends and receives snapshots, for members that need entries the log no longer has. A member takes
 * one at a time, which bounds the copies on its volume; `LiveState` describes the steps.
 */
export class SnapshotExchange {
  readonly #options: ExchangeOptions;
  readonly #sendingTo = new Set<bigint>();
  /** The transfers to each member that have failed in a row. */
  readonly #failures = new Map<bigint, number>();
  readonly #stopping = new AbortController();
  readonly #backlogBytesMax: number;
  #receipt: Receipt | undefined;
  /** True from the moment that raft accepts a snapshot until the snapshot's keys are loaded. */
  #isInstalling = false;
  #backlogBytes = 0;

  constructor(options: ExchangeOptions) {
    this.#options = options;
    this.#backlogBytesMax = memoryShare(options.limits.loadBacklogBytesMax, 1 / 4);
  }

  /**
   * Resumes the work that the previous process left unfinished: the load of a snapshot, with
   * `entries` waiting for it, or a compaction.
   */
  start(entries: readonly Entry[]): void {
    this.#continue();
    this.appended(entries);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#receipt?.abort.abort();
    await this.#receipt?.done;
  }

  /**
   * True while no more entries fit into memory, or onto the volume beside the store that is being
   * loaded.
   */
  get isBacklogFull(): boolean {
    if (this.#backlogBytes === 0) return false;
    return this.#backlogBytes > Math.min(this.#backlogBytesMax, this.#options.state.logRoomBytes);
  }

  appended(entries: readonly Entry[]): void {
    if (!this.#isInstalling || this.isBacklogFull) return;
    this.#backlogBytes += sumOfBytes(entries) + ENTRY_BYTES * entries.length;
    if (!this.isBacklogFull) return;
    this.#options.log.warn('not accepting entries until the snapshot is loaded', {
      'waiting-bytes': this.#backlogBytes,
    });
  }

  /** Sends the snapshot that raft asked for. The transport reports the outcome to `delivered`. */
  send(message: Message): void {
    const { log, owner } = this.#options;
    if (this.#sendingTo.has(message.to)) {
      owner.loop.reportSnapshot(message.to, false);
      return;
    }
    this.#sendingTo.add(message.to);
    this.#options.policy.transferStarted();
    this.#open(message).catch((error: unknown) => {
      if (this.#stopping.signal.aborted) return;
      log.error('failed to open a snapshot for a member', { to: formatId(message.to), error });
      this.delivered(message.to, false);
    });
  }

  /** The transport is done with the snapshot for this member. */
  delivered(member: bigint, ok: boolean): void {
    if (this.#sendingTo.delete(member)) this.#options.policy.transferEnded(ok ? member : undefined);
    if (ok) this.#failures.delete(member);
    else this.#failures.set(member, (this.#failures.get(member) ?? 0) + 1);
    this.#options.log.info(ok ? 'delivered a snapshot' : 'failed to deliver a snapshot', {
      to: formatId(member),
    });
    this.#options.owner.loop.reportSnapshot(member, ok);
  }

  /**
   * Stores a leader's snapshot, and only then passes its message to raft. An earlier transfer is
   * aborted, because its sender has given up or is no longer the leader.
   */
  async receive(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const earlier = this.#receipt;
    if (earlier !== undefined && earlier.term > message.term) {
      throw new Error('a newer leader is sending a snapshot');
    }
    earlier?.abort.abort(new Error('a newer snapshot is being sent'));
    const abort = new AbortController();
    const receipt: Receipt = { term: message.term, abort, done: Promise.resolve() };
    const stored = (earlier?.done ?? receipt.done).then(() =>
      this.#store(message, chunks, abort.signal),
    );
    receipt.done = stored.catch(() => {});
    this.#receipt = receipt;
    try {
      await stored;
    } finally {
      if (this.#receipt === receipt) this.#receipt = undefined;
    }
  }

  async #store(
    message: Message,
    chunks: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const { owner, state, raft, log } = this.#options;
    const snapshot = message.snapshot as Snapshot;
    const index = snapshot.metadata?.index ?? 0;
    if (this.#isInstalling) throw new Error('an earlier snapshot is still being loaded');
    log.info('receiving a snapshot', { from: formatId(message.from), index });
    await state.receive(index, chunks, signal);
    owner.loop.step(message);
    if (raft.isPending(snapshot)) this.#isInstalling = true;
    else await state.discard(index);
  }

  /**
   * Installs a snapshot that raft has accepted, and resolves when it may be acknowledged. Its keys
   * are loaded afterwards, while the member goes on accepting entries. The snapshot's state without
   * its keys (the "outline", see `LiveState`) is durable under its final name before the WAL gets
   * its snapshot record. After a crash in between, the next start writes that record.
   */
  async install(snapshot: Snapshot): Promise<void> {
    const { owner, state, policy } = this.#options;
    const position = await state.install(snapshot, () => this.#replaced());
    owner.updatePeers();
    await policy.installed(position);
    this.#continue();
  }

  /**
   * Watchers that are catching up read the store in every turn, so they must switch to the new
   * store before the old one is closed.
   */
  #replaced(): void {
    const { state, raft, hub } = this.#options;
    raft.setLoading(state.loading !== undefined);
    hub.followRights(state.current.auth);
    hub.restored(state.current.store);
  }

  #continue(): void {
    const { owner, state } = this.#options;
    const work = state.loading ? this.#load() : state.current.store.resumeCompaction();
    work?.catch((error: unknown) => owner.fail(error));
  }

  async #load(): Promise<void> {
    const { state, raft, clock, log } = this.#options;
    const { appliedIndex: index, appliedTerm: term } = state.current.applier;
    const startMs = clock.monotonicMs();
    this.#isInstalling = true;
    raft.setLoading(true);
    log.info('loading a snapshot; reads wait until it is done', { index, term });
    if (!(await state.load(() => this.#replaced()))) return;
    this.#isInstalling = false;
    this.#backlogBytes = 0;
    const seconds = Math.round(clock.monotonicMs() - startMs) / 1_000;
    log.info('applied snapshot', { index, term, seconds });
    this.#continue();
  }

  /**
   * Sends the current state. If that is newer than raft asked for, the receiver continues from the
   * later index.
   */
  async #open(message: Message): Promise<void> {
    const { state, peers, clock, limits, log } = this.#options;
    const failures = this.#failures.get(message.to) ?? 0;
    // Back off, because each attempt reads the whole store, and a member that lacks disk space
    // refuses every attempt.
    if (failures > 1) {
      const { min, max } = limits.snapshotRetryMs;
      await clock.after(Math.min(min * 2 ** (failures - 2), max), this.#stopping.signal);
    }
    const database = await state.openDatabase();
    const { index, term, confState } = database.position;
    const snapshot = { data: database.storeV2, metadata: { confState, index, term } };
    log.info('sending a snapshot', { to: formatId(message.to), index, bytes: database.sizeBytes });
    peers.sendSnapshot({ ...message, snapshot }, database);
  }
}
