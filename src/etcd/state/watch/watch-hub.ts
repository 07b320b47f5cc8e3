import { assert } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Random } from '../../../base/random.ts';
import type { MemoryAccount } from '../../scheduling/memory-account.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Endings } from '../../telemetry/calls/endings.ts';
import { CatchUp, type CatchUpLimits } from './catch-up.ts';
import { CompactionHold } from './compaction-hold.ts';
import { EventRun } from './event-run.ts';
import { LargeFanOuts } from './large-fan-outs.ts';
import { LargeRevisions } from './large-revisions.ts';
import { SharedEvent } from './shared-event.ts';
import type { WatchedChange, WatchStore } from './watch-store.ts';
import { type WatchSink, WatchStream, type WatchStreamLimits } from './watch-stream.ts';
import type { Watcher } from './watcher.ts';
import { WatcherGroup } from './watcher-group.ts';

/** etcd spreads the progress ticks of streams by up to a tenth of the interval. */
const PROGRESS_JITTER = 0.1;
/** Matching this many events to a watcher takes as long as sending it a response. */
const MATCHES_PER_RESPONSE = 250;

export type WatchHubOptions = {
  readonly store: WatchStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly sharing: Sharing;
  /** The number of watchers that get a batch of changes as it is applied. Others must catch up. */
  readonly fanOutMax: number;
  readonly progressIntervalMs: number;
  readonly streamLimits: WatchStreamLimits;
  readonly catchUpLimits: CatchUpLimits;
};

/**
 * All watchers of this member. The apply pipeline publishes every change exactly once, in revision
 * order; a watcher that has seen all published changes gets new ones directly, the others read the
 * store's history (its table of all versions, by revision). So each watcher sees each event once,
 * in order, without a gap, and nothing is buffered for a slow client.
 */
export class WatchHub {
  #store: WatchStore;
  #revision: number;
  readonly #options: WatchHubOptions;
  readonly #synced = new WatcherGroup();
  readonly #fanOuts: LargeFanOuts;
  readonly #catchUp: CatchUp;
  readonly #large: LargeRevisions;
  readonly #owed: CompactionHold;
  /** Defined from `prepare` until `publishPrepared`. */
  #prepared: Set<Watcher> | undefined;
  readonly #streams = new Set<WatchStream>();
  /** The auth revision that the watchers were checked against; 0 without authentication. */
  #rights = 0;
  /** For metrics: events handed to streams. */
  eventsSent = 0;

  constructor(options: WatchHubOptions) {
    this.#options = options;
    this.#store = options.store;
    this.#revision = options.store.currentRevision;
    const host = {
      store: () => this.#store,
      revision: () => this.#revision,
      synced: (watcher: Watcher) => this.#sync(watcher),
      stopped: (watcher: Watcher) => this.#stopped(watcher),
      admit: (watcher: Watcher) => this.admit(watcher),
      scheduler: options.sharing.scheduler,
    };
    this.#fanOuts = new LargeFanOuts({
      scheduler: host.scheduler,
      sliceSize: options.fanOutMax,
      isPaused: () => this.#prepared !== undefined,
      behind: (watcher, revision) => this.#fellBehind(watcher, revision),
    });
    this.#catchUp = new CatchUp(host, options.catchUpLimits);
    this.#large = new LargeRevisions({ ...options, ...options.streamLimits, ...host });
    this.#owed = new CompactionHold({
      clock: options.clock,
      behind: () => this.#behind(),
      fanOutRevision: () => this.#fanOuts.revision,
    });
    this.#use(options.store);
  }

  /** Everything up to this revision has been published. */
  get revision(): number {
    return this.#revision;
  }

  /** For metrics. `catchingUp` includes the watchers that wait for a client that does not read. */
  get counts(): { readonly streams: number; readonly synced: number; readonly catchingUp: number } {
    let catchingUp = this.#fanOuts.size + this.#catchUp.size + this.#large.size;
    for (const stream of this.#streams) catchingUp += stream.waiting.size;
    const synced = this.#synced.size + (this.#prepared?.size ?? 0);
    return { streams: this.#streams.size, synced, catchingUp };
  }

  get streams(): readonly WatchStream[] {
    return [...this.#streams];
  }

  openStream(sink: WatchSink): WatchStream {
    const stream = new WatchStream(this, sink, this.#options.streamLimits);
    this.#streams.add(stream);
    return stream;
  }

  /**
   * Checks the watchers against the current users and roles. Call it before publishing the changes
   * that were applied under those users and roles.
   */
  followRights(auth: { readonly isEnabled: boolean; readonly revision: number }): void {
    const before = this.#rights;
    this.#rights = auth.isEnabled ? auth.revision : 0;
    if (this.#rights !== before)
      for (const stream of this.#streams) stream.followRights(before === 0);
  }

  /**
   * Publishes newly applied changes, in (main, sub) order, and the revision after them. Call it
   * before anything else reads the store, so that no history read gets ahead of it.
   */
  publish(changes: readonly WatchedChange[], revision: number): void {
    assert(revision >= this.#revision, `published revision went back to ${revision}`);
    const first = this.#revision + 1;
    this.#revision = revision;
    if (this.#synced.size === 0) return;
    const { fanOutMax } = this.#options;
    let matchesLeft = fanOutMax * MATCHES_PER_RESPONSE;
    const postponed: Watcher[] = [];
    const touched: Watcher[] = [];
    let change: WatchedChange;
    let event: SharedEvent<EventRun> | undefined;
    const gather = (watcher: Watcher): void => {
      if (change.main < watcher.nextRevision || !watcher.wants(change)) return;
      const isTooMany = watcher.gathered === undefined && touched.length === fanOutMax;
      if (isTooMany || matchesLeft-- <= 0) return void postponed.push(watcher);
      event ??= new SharedEvent(change, this.#store);
      if (watcher.gathered === undefined) touched.push(watcher);
      watcher.gathered = EventRun.extend(watcher.gathered, event);
    };
    const claim = (watchers: Set<Watcher>): boolean => this.#fanOuts.claim(watchers, first);
    for (change of changes) {
      event = undefined;
      this.#synced.visitCovering(change.key, gather, claim);
      if (postponed.length > 0) for (const one of postponed.splice(0)) this.#postpone(one, first);
    }
    for (const watcher of touched) this.#deliver(watcher);
  }

  /**
   * A long entry is applied over several turns of the event loop. This notes which watchers are
   * affected by one part of its changes. Nothing is sent yet.
   */
  prepare(changes: readonly WatchedChange[]): void {
    this.#prepared ??= new Set();
    const found: Watcher[] = [];
    const claim = (fanOut: Set<Watcher>): boolean =>
      this.#fanOuts.claim(fanOut, this.#revision + 1);
    for (const change of changes) {
      if (this.#synced.size === 0) return;
      this.#synced.visitCovering(change.key, (watcher) => found.push(watcher), claim);
      for (const watcher of found.splice(0)) {
        this.#synced.remove(watcher);
        this.#sync(watcher);
      }
    }
  }

  /** Replaces `publish` once `prepare` has seen all changes of the revision. */
  publishPrepared(revision: number): void {
    const watchers = this.#prepared ?? [];
    this.#prepared = undefined;
    this.#revision = revision;
    for (const watcher of watchers) {
      watcher.nextRevision = Math.max(watcher.nextRevision, revision);
      if (watcher.nextRevision > revision) this.#sync(watcher);
      else this.#stopped(watcher);
    }
    this.#fanOuts.wake();
  }

  /**
   * Switches to a store that was restored from a snapshot, or whose revision has jumped ahead.
   * Watchers resume from their positions.
   */
  restored(store: WatchStore): void {
    const publishedBefore = this.#revision;
    this.#use(store);
    this.#revision = store.currentRevision;
    this.#fanOuts.passOn(Number.POSITIVE_INFINITY);
    for (const stream of this.#streams) {
      for (const watcher of stream.watchers) {
        if (watcher.state !== 'synced') continue;
        watcher.nextRevision = Math.max(watcher.nextRevision, publishedBefore + 1);
        if (watcher.nextRevision > this.#revision) continue;
        this.#synced.remove(watcher);
        this.#catchUp.add(watcher);
      }
    }
    this.#catchUp.wake();
  }

  notifyLastProgress(): void {
    for (const stream of this.#streams) stream.notifyLastProgress();
  }

  /** Ends all streams with the error. */
  close(error: Error): void {
    for (const stream of Array.from(this.#streams)) stream.fail(error);
  }

  // The methods below are for WatchStream only.

  get memory(): MemoryAccount {
    return this.#options.sharing.memory;
  }

  get endings(): Endings {
    return this.#options.sharing.endings;
  }

  get nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  admit(watcher: Watcher): void {
    if (watcher.nextRevision > this.#revision) this.#sync(watcher);
    else this.catchUp(watcher);
  }

  catchUp(watcher: Watcher): void {
    this.#catchUp.add(watcher);
  }

  /** True if the watcher is synced, and does not start at a future revision (etcd issue 20221). */
  isUpToDate(watcher: Watcher): boolean {
    const isSynced = watcher.state === 'synced' || watcher.state === 'prepared';
    return isSynced && watcher.startRevision <= this.#revision && !this.#fanOuts.has(watcher);
  }

  dismiss(watcher: Watcher): void {
    if (watcher.state === 'synced' && !this.#fanOuts.remove(watcher)) this.#synced.remove(watcher);
    else if (watcher.state === 'catching-up') this.#catchUp.remove(watcher);
    else if (watcher.state === 'waiting') watcher.stream.stopWaiting(watcher);
    else if (watcher.state === 'prepared') this.#prepared?.delete(watcher);
    else if (watcher.state === 'at-large') this.#large.remove(watcher);
    watcher.state = 'gone';
  }

  withhold(watcher: Watcher): void {
    // A large fan-out (a very large set of watchers of one key or range) tracks the position of its
    // watchers, and updates their `nextRevision` only when it passes them on.
    if (this.#fanOuts.has(watcher)) this.#fanOuts.passOn(Number.POSITIVE_INFINITY);
    if (!watcher.isBehind)
      watcher.nextRevision = Math.max(watcher.nextRevision, this.#revision + 1);
    this.dismiss(watcher);
    watcher.state = 'withheld';
  }

  every(ms: number, run: () => void): () => void {
    return this.#options.clock.every(ms, run);
  }

  startProgressTicks(stream: WatchStream): () => void {
    const { progressIntervalMs, clock, random } = this.#options;
    const jitterMs = random.below(Math.max(1, Math.floor(progressIntervalMs * PROGRESS_JITTER)));
    return clock.every(progressIntervalMs + jitterMs, () => stream.progressTick());
  }

  streamClosed(stream: WatchStream): void {
    this.#streams.delete(stream);
  }

  #use(store: WatchStore): void {
    this.#store = store;
    store.eventsSent = (revision, signal) => this.#owed.sent(revision, signal);
  }

  #behind(): readonly Watcher[] {
    const waiting = this.streams.flatMap((stream) => [...stream.waiting]);
    return [...this.#large.watchers, ...this.#catchUp.watchers, ...waiting];
  }

  #deliver(watcher: Watcher): void {
    const run = watcher.gathered;
    watcher.gathered = undefined;
    if (run === undefined || watcher.state === 'gone') return;
    const unsentFrom = watcher.stream.sendEvents(watcher, run, undefined);
    if (unsentFrom === undefined || watcher.state !== 'synced') return;
    this.#synced.remove(watcher);
    watcher.nextRevision = unsentFrom;
    this.#stopped(watcher);
  }

  /**
   * Hands the watcher to `CatchUp`, which sends events from the store over several turns of the
   * event loop, for the batch that begins at `revision`.
   */
  #postpone(watcher: Watcher, revision: number): void {
    watcher.gathered = undefined;
    this.#synced.remove(watcher);
    this.#fellBehind(watcher, revision);
  }

  #fellBehind(watcher: Watcher, revision: number): void {
    watcher.nextRevision = Math.max(watcher.nextRevision, revision);
    this.#catchUp.add(watcher);
  }

  /** The watcher's next revision was not sent: its stream is full, or the revision is large. */
  #stopped(watcher: Watcher): void {
    if (watcher.stream.isFull) watcher.stream.wait(watcher);
    else this.#large.add(watcher);
  }

  /**
   * A watcher that is added during a long entry may have missed changes of that entry. So it counts
   * as affected, and reads the revision from the history.
   */
  #sync(watcher: Watcher): void {
    watcher.wasSynced = true;
    watcher.state = this.#prepared === undefined ? 'synced' : 'prepared';
    (this.#prepared ?? this.#synced).add(watcher);
  }
}
