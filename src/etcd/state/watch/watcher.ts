import { encodeWatchResponse } from '../../../proto/generated/etcdserverpb.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { EventRun, Events } from './event-run.ts';
import type { KeyRange } from './range-tree.ts';
import type { WatchedChange } from './watch-store.ts';

/** A range, or one key as Latin-1 text, which takes a fraction of a byte array's memory. */
export type WatchTarget = KeyRange | string;

export type WatcherOptions = {
  readonly prevKv: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly progressNotify: boolean;
  readonly fragment: boolean;
};

/**
 * The states of a watcher:
 *
 *     synced ──(an event comes while its stream is full)──▶ waiting
 *       ▲                                                     │ the stream drained
 *       └──(it has seen everything published)── catching-up ◀─┘
 *
 * - synced: it has got every event up to the hub's revision; new ones go to it directly. The
 *   exception is a watcher in a very large set with the same keys (large-fan-outs.ts).
 * - catching-up: it reads the events from `nextRevision` on from the store's history, the table
 *   of all versions by revision.
 * - waiting: as catching-up, but its stream cannot take more; it costs nothing meanwhile.
 * - prepared: as synced, but a log entry is being applied over several turns of the event loop,
 *   and may have events for it.
 * - at-large: `nextRevision` has too many events to encode at once, and is being encoded in steps.
 * - withheld: its user may not read its keys; `nextRevision` keeps its place (watch-rights.ts).
 */
export type WatcherState =
  | 'synced'
  | 'catching-up'
  | 'waiting'
  | 'prepared'
  | 'at-large'
  | 'withheld'
  | 'gone';

/** The stream that a watcher belongs to; see watch-stream.ts. */
interface WatcherStream {
  readonly client: Client;
  readonly isFull: boolean;
  readonly isClosed: boolean;
  readonly unreadMs: number;
  awaitMemory(bytes: number): void;
  sendEvents(watcher: Watcher, run: EventRun, endRevision: number | undefined): number | undefined;
  offer(watcher: Watcher, events: Events, revision: number): boolean;
  fail(error: Error): void;
  cancelCompacted(watcher: Watcher, compactRevision: number): void;
  wait(watcher: Watcher): void;
  stopWaiting(watcher: Watcher): void;
}

/** Every stream counts its ids up from 0, so the first ones share their encodings. */
const sharedIdFields = Array.from<Uint8Array | undefined>({ length: 1_024 });

function idFieldOf(id: bigint): Uint8Array {
  // Copied, because a long-lived view would keep the encoder's whole shared buffer alive.
  const encode = (): Uint8Array => encodeWatchResponse({ watchId: id }).slice();
  if (id < 0n || id >= sharedIdFields.length) return encode();
  return (sharedIdFields[Number(id)] ??= encode());
}

export class Watcher {
  readonly id: bigint;
  /** The encoded `watch_id` field, which follows the header in each response. */
  readonly idField: Uint8Array;
  readonly stream: WatcherStream;
  readonly target: WatchTarget;
  readonly options: WatcherOptions;
  /** The requested start, 0 for "now". Progress is not reported before it is reached. */
  readonly startRevision: number;
  state: WatcherState = 'gone';
  /**
   * The lowest revision that may still be sent. For an unsynced watcher it is also the cursor into
   * the history.
   */
  nextRevision: number;
  /** Events gathered for it in the batch that is being delivered. */
  gathered: EventRun | undefined;
  /** Whether it got events since the last progress tick. */
  wasActive = false;
  /** Whether it has ever been up to date; see compaction-hold.ts. */
  wasSynced = false;

  constructor(
    id: bigint,
    stream: WatcherStream,
    target: WatchTarget,
    startRevision: number,
    nextRevision: number,
    { prevKv, noPut, noDelete, progressNotify, fragment }: WatcherOptions,
  ) {
    this.id = id;
    this.idField = idFieldOf(id);
    this.stream = stream;
    this.target = target;
    this.startRevision = startRevision;
    this.nextRevision = nextRevision;
    // The options are copied, because the argument is the whole request and would keep its buffers
    // alive.
    this.options = { prevKv, noPut, noDelete, progressNotify, fragment };
  }

  /** Whether `nextRevision` is its place in the history. */
  get isBehind(): boolean {
    return this.state === 'catching-up' || this.state === 'waiting' || this.state === 'at-large';
  }

  /** Whether its filters let the change through. */
  wants(change: WatchedChange): boolean {
    return change.type === 0 ? !this.options.noPut : !this.options.noDelete;
  }
}
