import { compareBytes, concatBytes, emptyBytes, latin1Text } from '../../../base/bytes.ts';
import { DamageError, EtcdError } from '../../../proto/errors.ts';
import {
  encodeWatchResponse,
  type WatchResponseInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Job } from '../../scheduling/job.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import type { MemoryAccount } from '../../scheduling/memory-account.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import { type Endings, endedFor, type LoginEnd } from '../../telemetry/calls/endings.ts';
import type { KeyRanges } from '../auth/key-ranges.ts';
import type { EventRun, Events } from './event-run.ts';
import { hasKeysOf, WatchRights } from './watch-rights.ts';
import { Watcher, type WatcherOptions, type WatchTarget } from './watcher.ts';

/** Where a stream's responses go. */
export interface WatchSink {
  readonly client: Client;
  /**
   * Sends one response: a header with `revision`, then the short `start`, then the immutable
   * `rest`. False means that it was accepted, but further events must wait for `drained`.
   */
  send(revision: number, start: Uint8Array, rest: Uint8Array): boolean;
  drained(): Promise<void>;
  /** Ends the stream with an error. */
  fail(error: Error): void;
  /** True for good once the stream's user is deleted. It may get no more events or progress. */
  isCutOff?(): boolean;
  /** The keys that the stream's user may read now. */
  readable?(): KeyRanges;
  /**
   * Returns an error after which the client logs in and resumes on a new stream, if the client can.
   */
  reopen?(): Error | undefined;
}

/** What a stream needs of `WatchHub`, which holds all watchers of the member. */
interface StreamHub {
  readonly revision: number;
  readonly memory: MemoryAccount;
  readonly endings: Endings;
  readonly nowMs: number;
  eventsSent: number;
  admit(watcher: Watcher): void;
  dismiss(watcher: Watcher): void;
  withhold(watcher: Watcher): void;
  every(ms: number, run: () => void): () => void;
  catchUp(watcher: Watcher): void;
  isUpToDate(watcher: Watcher): boolean;
  startProgressTicks(stream: WatchStream): () => void;
  streamClosed(stream: WatchStream): void;
}

export type WatchCreate = {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly startRevision: number;
  /** 0n lets the server choose the id. */
  readonly watchId: bigint;
} & WatcherOptions;

export type WatchStreamLimits = {
  /** The size at which a response is split if the watcher set `fragment`. */
  readonly fragmentBytesMax: number;
  /** A response is closed at a revision's end once it has this many bytes. */
  readonly responseBytesSoftMax: number;
  /** Replies without events that a client may leave unread. */
  readonly unreadRepliesMax: number;
};

/** etcd's `WatchID` for "no watcher": failed creations and stream-wide progress. */
const NO_WATCH_ID = -1n;

/**
 * One client stream and its watchers. Events are written only while the sink accepts them, so a
 * stalled client costs at most one response beyond the sink's buffer. Its watchers catch up from
 * the store once it reads again.
 */
export class WatchStream {
  readonly #hub: StreamHub;
  readonly #sink: WatchSink;
  readonly #limits: WatchStreamLimits;
  readonly #watchers = new Map<bigint, Watcher>();
  /** Watchers in state `waiting`. */
  readonly #waiting = new Set<Watcher>();
  /** Ids canceled by compaction. As in etcd, they stay reserved until the client cancels them. */
  readonly #compacted = new Set<bigint>();
  readonly #rights: WatchRights;
  #nextId = 0n;
  #isFull = false;
  /** Set while the sink is full, but not while the stream only waits for the member's memory. */
  #unreadSinceMs: number | undefined;
  #unreadReplies = 0;
  #isClosed = false;
  /** Set once the stream has had to wait for memory. */
  #job: Job | undefined;
  #stopProgress: (() => void) | undefined;
  /**
   * The client that the memory of the stream's watchers is charged to. It stays the same when a
   * token expires.
   */
  #owner: Client | undefined;

  constructor(hub: StreamHub, sink: WatchSink, limits: WatchStreamLimits) {
    this.#hub = hub;
    this.#sink = sink;
    this.#limits = limits;
    this.#rights = new WatchRights(hub, (watcher) => this.#cancelDenied(watcher, 'watch-denied'));
  }

  get client(): Client {
    return this.#sink.client;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** For how long the stream has been waiting for its client to read. */
  get unreadMs(): number {
    return this.#unreadSinceMs === undefined ? 0 : this.#hub.nowMs - this.#unreadSinceMs;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get watchers(): Iterable<Watcher> {
    return this.#watchers.values();
  }

  /**
   * Creates a watcher and replies `created` before any event. On failure the reply is also
   * `canceled`, with a reason. `refusal` is set when the client lacks permission.
   */
  create(request: WatchCreate, refusal?: string): void {
    if (this.#isClosed) return;
    if (request.startRevision < 0) return this.#refuse(new EtcdError('Compacted').message);
    // grpc-proxy would drop a refusal. So the watcher is created, gets no events, and is then ended
    // by `cancelProxied`.
    const isDoomed = mayBeProxied(request) && this.#sink.isCutOff?.() === true;
    if (refusal !== undefined && !isDoomed) return this.#refuse(refusal);
    const target = watchTarget(request.key, request.rangeEnd);
    if (target === undefined) return this.#refuse('mvcc: watcher range is empty');
    if (request.watchId !== 0n && this.#isTaken(request.watchId)) {
      return this.#refuse('mvcc: duplicate watch ID provided on the WatchStream');
    }
    this.#owner ??= this.client;
    if (!this.#hub.memory.open(this.#owner, watcherBytes(target))) {
      this.#hub.endings.report('too-much-open', { remote: this.#owner.address });
      return this.#refuse(new EtcdError('RequestTooManyRequests').message);
    }
    const id = request.watchId === 0n ? this.#takeId() : request.watchId;
    const current = this.#hub.revision;
    const start = request.startRevision;
    const watcher = new Watcher(
      id,
      this,
      target,
      start,
      start === 0 ? current + 1 : start,
      request,
    );
    this.#watchers.set(id, watcher);
    this.#reply(current, { watchId: id, created: true });
    if (this.#isClosed) return;
    this.#hub.admit(watcher);
    if (request.progressNotify) this.#stopProgress ??= this.#hub.startProgressTicks(this);
    if (this.#rights.add(watcher)) this.followRights(false);
  }

  /**
   * Withholds events that the user may not read. A stream that was opened before authentication was
   * enabled has no token, so it is ended instead, and its client opens a new stream.
   */
  followRights(isJustEnabled: boolean): void {
    const readable = this.#sink.readable?.();
    if (readable === undefined || this.#sink.isCutOff?.() === true) return;
    const error = isJustEnabled ? this.#sink.reopen?.() : undefined;
    if (error !== undefined && [...this.watchers].some((one) => !hasKeysOf(readable, one))) {
      this.notifyLastProgress();
      return this.fail(error);
    }
    this.#rights.follow(readable, this.watchers);
  }

  /** An unknown id is ignored, as etcd does. */
  cancel(watchId: bigint): void {
    const watcher = this.#watchers.get(watchId);
    if (watcher !== undefined) this.#forget(watcher);
    else if (!this.#compacted.delete(watchId)) return;
    this.#reply(this.#hub.revision, { watchId, canceled: true });
  }

  /**
   * Sends one progress report for the stream if all its watchers are up to date; otherwise the
   * client has to ask again. A report never overtakes undelivered events (etcd issue 15220).
   */
  requestProgress(): void {
    if (!this.#takesMore() || this.#watchers.size === 0) return;
    for (const watcher of this.#watchers.values()) if (!this.#hub.isUpToDate(watcher)) return;
    this.#send(this.#hub.revision, emptyBytes, encodeWatchResponse({ watchId: NO_WATCH_ID }));
  }

  /** Sends the periodic report to each watcher that asked for it, is up to date and was idle. */
  progressTick(): void {
    for (const watcher of this.#watchers.values()) {
      if (!watcher.options.progressNotify) continue;
      const wasActive = watcher.wasActive;
      watcher.wasActive = false;
      if (!wasActive) this.#notifyProgress(watcher);
    }
  }

  /**
   * Called before the member ends the stream. Its client resumes after the last revision that it
   * was told, which for a quiet watch may be compacted. Only watchers that asked for progress get
   * this report, because many programs fail on a response without events.
   */
  notifyLastProgress(): void {
    for (const watcher of this.#watchers.values()) {
      if (watcher.options.progressNotify) this.#notifyProgress(watcher);
    }
  }

  #notifyProgress(watcher: Watcher): void {
    if (!this.#takesMore() || !this.#hub.isUpToDate(watcher)) return;
    this.#send(this.#hub.revision, emptyBytes, encodeWatchResponse({ watchId: watcher.id }));
  }

  /** Cancels a watcher whose history was compacted. etcd sends revision 0 in this header. */
  cancelCompacted(watcher: Watcher, compactRevision: number): void {
    this.#hub.endings.report('watch-compacted', {
      remote: this.client.address,
      revision: watcher.nextRevision,
      'compact-revision': compactRevision,
    });
    this.#forget(watcher);
    this.#compacted.add(watcher.id);
    this.#reply(0, { watchId: watcher.id, canceled: true, compactRevision });
  }

  /**
   * Ends the watches of clients behind etcd's grpc-proxy once this stream's login has ended. The
   * proxy serves all of its clients from one stream, with the first client's token, and passes on
   * no cancellation except that for a compaction. Returns false if no watcher may belong to a
   * proxy.
   */
  cancelProxied(reason: LoginEnd): boolean {
    const proxied = [...this.#watchers.values()].filter(({ options }) => mayBeProxied(options));
    for (const watcher of proxied) this.#cancelDenied(watcher, reason);
    return proxied.length > 0;
  }

  /**
   * The reply also looks like a compaction, because Python's etcd3 and etcd3gw ignore any other
   * cancellation and would wait forever. Its compact revision is the first revision that was not
   * sent, so a client that resumes there loses nothing.
   */
  #cancelDenied(watcher: Watcher, reason: LoginEnd | 'watch-denied'): void {
    const { id: watchId, nextRevision } = watcher;
    const unsent = this.#hub.isUpToDate(watcher) ? this.#hub.revision + 1 : nextRevision;
    this.#hub.endings.report(reason, { remote: this.client.address, revision: unsent });
    this.#forget(watcher);
    const cancelReason = new EtcdError('PermissionDenied').message;
    const reply = { watchId, canceled: true, compactRevision: unsent, cancelReason };
    this.#send(0, emptyBytes, encodeWatchResponse(reply));
  }

  /**
   * Sends a watcher's events in whole revisions. Returns the first revision that did not fit, or
   * undefined if all were sent. If the stream is not full afterwards, the returned revision was too
   * large to encode at once. The run has all events up to `endRevision`, which defaults to its last
   * one.
   */
  sendEvents(watcher: Watcher, run: EventRun, endRevision: number | undefined): number | undefined {
    const parts = run.parts(watcher.options.prevKv, this.#limits.responseBytesSoftMax);
    for (let at = 0; ; at += 1) {
      const first = parts.revisionAt(at);
      const part = first === undefined || this.#isFull ? undefined : this.#partOf(parts, at);
      if (!part) return first;
      const end = parts.revisionAt(at + 1) === undefined ? endRevision : undefined;
      if (!this.offer(watcher, part, end ?? part.lastRevision)) return first;
    }
  }

  /**
   * Sends one response, or its fragments. Returns false if the stream is full or closed. Some
   * clients resume after the header's `revision`, so no event up to it may be left to send. All
   * fragments carry it, because Go's client gives the joined response the header of the first.
   */
  offer(watcher: Watcher, events: Events, revision: number): boolean {
    if (!this.#takesMore()) return false;
    const { memory } = this.#hub;
    const { joined } = events;
    if (
      memory.isTight &&
      !memory.shared.has(joined) &&
      !memory.admits(this.client, joined.length)
    ) {
      this.awaitMemory(joined.length);
      return false;
    }
    watcher.wasActive = true;
    this.#hub.eventsSent += events.count;
    let from = 0;
    if (watcher.options.fragment) {
      for (const to of events.cuts(this.#limits.fragmentBytesMax)) {
        this.#send(
          revision,
          concatBytes([watcher.idField, fragmentMark]),
          joined.subarray(from, to),
        );
        from = to;
      }
    }
    this.#send(revision, watcher.idField, from === 0 ? joined : joined.subarray(from));
    return true;
  }

  /**
   * A damaged previous value ends only this stream. The error must not reach the code that applies
   * the entry whose events are being sent.
   */
  #partOf<Part>(parts: { at(position: number): Part }, position: number): Part | undefined {
    try {
      return parts.at(position);
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      this.fail(error);
      return undefined;
    }
  }

  /** Counts as full until the member has room for a response of `bytes`. */
  awaitMemory(bytes: number): void {
    if (this.#isFull || this.#isClosed) return;
    this.#job ??= unrefusableJob('events', this.client);
    this.#fullUntil(this.#hub.memory.room(this.#job, bytes).then(() => this.#sinkDrained()));
  }

  /** Puts a watcher aside until the sink drains. */
  wait(watcher: Watcher): void {
    watcher.state = 'waiting';
    this.#waiting.add(watcher);
  }

  get waiting(): ReadonlySet<Watcher> {
    return this.#waiting;
  }

  stopWaiting(watcher: Watcher): void {
    this.#waiting.delete(watcher);
  }

  /** Removes all watchers and stops sending. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stopProgress?.();
    this.#job?.cancel();
    for (const watcher of this.#watchers.values()) this.#forget(watcher);
    this.#waiting.clear();
    this.#hub.streamClosed(this);
  }

  fail(error: Error): void {
    if (this.#isClosed) return;
    this.close();
    this.#sink.fail(error);
  }

  /** A stream that is cut off counts as full, so that its watchers keep their places. */
  #takesMore(): boolean {
    if (this.#sink.isCutOff?.() === true) this.#isFull = true;
    return !this.#isFull && !this.#isClosed;
  }

  #takeId(): bigint {
    while (this.#isTaken(this.#nextId)) this.#nextId += 1n;
    this.#nextId += 1n;
    return this.#nextId - 1n;
  }

  #isTaken(id: bigint): boolean {
    return this.#watchers.has(id) || this.#compacted.has(id);
  }

  #refuse(cancelReason: string): void {
    const reply = { watchId: NO_WATCH_ID, created: true, canceled: true, cancelReason };
    this.#reply(this.#hub.revision, reply);
  }

  #forget(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher.id)) return;
    this.#hub.memory.close(this.#owner as Client, watcherBytes(watcher.target));
    this.#hub.dismiss(watcher);
    this.#rights.remove(watcher);
  }

  /** Replies keep their order, so they are sent even when the sink is full, up to a limit. */
  #reply(revision: number, reply: WatchResponseInit): void {
    if (this.#isFull) {
      this.#unreadReplies += 1;
      if (this.#unreadReplies > this.#limits.unreadRepliesMax) {
        this.fail(endedFor('watch-replies-unread', new EtcdError('RequestTooManyRequests')));
        return;
      }
    }
    this.#send(revision, emptyBytes, encodeWatchResponse(reply));
  }

  #send(revision: number, start: Uint8Array, rest: Uint8Array): void {
    if (this.#isClosed) return;
    if (this.#sink.send(revision, start, rest) || this.#isFull) return;
    this.#fullUntil(this.#sinkDrained());
  }

  #sinkDrained(): Promise<void> {
    this.#unreadSinceMs = this.#hub.nowMs;
    return this.#sink.drained();
  }

  #fullUntil(room: Promise<void>): void {
    this.#isFull = true;
    room.then(
      () => this.#drained(),
      () => this.close(),
    );
  }

  #drained(): void {
    if (this.#isClosed) return;
    this.#isFull = false;
    this.#unreadSinceMs = undefined;
    this.#unreadReplies = 0;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const watcher of waiting) this.#hub.catchUp(watcher);
  }
}

/**
 * etcd's range rules for watches: an empty key means the smallest key, `\0` as end means no end.
 */
function watchTarget(key: Uint8Array, rangeEnd: Uint8Array): WatchTarget | undefined {
  const from = key.length === 0 ? Uint8Array.of(0) : key;
  if (rangeEnd.length === 0) return latin1Text(from);
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { from, to: undefined };
  return compareBytes(from, rangeEnd) < 0 ? { from, to: rangeEnd } : undefined;
}

/** grpc-proxy asks for exactly these options, whatever its own clients ask for. */
function mayBeProxied(options: WatcherOptions): boolean {
  const { prevKv, progressNotify, noPut, noDelete, fragment } = options;
  return prevKv && progressNotify && !noPut && !noDelete && !fragment;
}

function watcherBytes(target: WatchTarget): number {
  const { keyWatcher, rangeWatcher } = limits.openBytes;
  if (typeof target === 'string') return keyWatcher + target.length;
  return rangeWatcher + target.from.length + (target.to?.length ?? 0);
}

/** Follows the watch id in every fragment but the last. */
const fragmentMark: Uint8Array = encodeWatchResponse({ fragment: true });
