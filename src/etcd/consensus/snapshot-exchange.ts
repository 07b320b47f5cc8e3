import type { Log } from '../../base/log.ts';
import type { PeerTransport } from '../peer/transport.ts';
import type { Message, Snapshot } from '../proto/generated/raftpb.ts';
import { formatId } from '../proto/ids.ts';
import type { LiveState } from '../state/live-state.ts';
import type { WatchHub } from '../watch/watch-hub.ts';
import type { SnapshotPolicy } from './snapshot-policy.ts';

/** The exchange's way back to raft and to the peer list; `ReplicatedLog` in a member. */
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
  readonly state: Pick<LiveState, 'current' | 'openDatabase' | 'receive' | 'install'>;
  readonly peers: Pick<PeerTransport, 'sendSnapshot'>;
  readonly hub: Pick<WatchHub, 'restored'>;
  readonly policy: Pick<
    SnapshotPolicy,
    'saveMarker' | 'installed' | 'transferStarted' | 'transferEnded'
  >;
  readonly log: Log;
};

/** Sends and receives snapshots, for members that need entries the log no longer has. */
export class SnapshotExchange {
  readonly #options: ExchangeOptions;
  readonly #sendingTo = new Set<bigint>();
  /** Indexes of the databases being received. Each index has a single file. */
  readonly #receiving = new Set<number>();

  constructor(options: ExchangeOptions) {
    this.#options = options;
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
      log.error('failed to open a snapshot for a member', { to: formatId(message.to), error });
      this.delivered(message.to, false);
    });
  }

  /** The transport is done with the snapshot for this member. */
  delivered(member: bigint, ok: boolean): void {
    if (this.#sendingTo.delete(member)) this.#options.policy.transferEnded();
    this.#options.log.info(ok ? 'delivered a snapshot' : 'failed to deliver a snapshot', {
      to: formatId(member),
    });
    this.#options.owner.loop.reportSnapshot(member, ok);
  }

  /** Stores a leader's snapshot, and only then passes its message to raft. */
  async receive(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const index = message.snapshot?.metadata?.index ?? 0;
    const from = formatId(message.from);
    if (this.#receiving.has(index)) {
      throw new Error(`a snapshot of index ${index} is being received already`);
    }
    this.#receiving.add(index);
    this.#options.log.info('receiving a snapshot', { from, index });
    try {
      await this.#options.state.receive(index, chunks);
    } finally {
      this.#receiving.delete(index);
    }
    this.#options.owner.loop.step(message);
  }

  /**
   * Installs a snapshot that raft accepted. The new state is durable under its final name before
   * the WAL mentions it. After a crash in between, the next start writes the marker.
   */
  async install(snapshot: Snapshot): Promise<void> {
    const index = snapshot.metadata?.index ?? 0;
    const { owner, state, hub, policy, log } = this.#options;
    // Watchers that are catching up read the store in every turn: move them before it is closed.
    const position = await state.install(index, () => hub.restored(state.current.store), snapshot);
    // The leader may have been compacting. The next compaction starts where that one is to end, so
    // without this the old versions would outlive their tombstones, and deleted keys would return.
    state.current.store.resumeCompaction()?.catch((error: unknown) => owner.fail(error));
    owner.updatePeers();
    await policy.saveMarker(position);
    policy.installed(position.index);
    log.info('applied snapshot', { index: position.index, term: position.term });
  }

  /** Sends the current state. If that is newer than raft asked for, the receiver starts later. */
  async #open(message: Message): Promise<void> {
    const database = await this.#options.state.openDatabase();
    const { index, term, confState } = database.position;
    const snapshot = { data: database.storeV2, metadata: { confState, index, term } };
    this.#options.log.info('sending a snapshot', {
      to: formatId(message.to),
      index,
      bytes: database.sizeBytes,
    });
    this.#options.peers.sendSnapshot({ ...message, snapshot }, database);
  }
}
