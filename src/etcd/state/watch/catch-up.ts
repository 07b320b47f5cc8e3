import { DamageError } from '../../../proto/errors.ts';
import type { Job } from '../../scheduling/job.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import type { Scheduler } from '../../scheduling/scheduler.ts';
import { EventRun } from './event-run.ts';
import { SharedEvent } from './shared-event.ts';
import type { WatchedChange, WatchStore } from './watch-store.ts';
import type { Watcher } from './watcher.ts';
import { WatcherGroup } from './watcher-group.ts';

export type CatchUpLimits = {
  /**
   * The most changes that are read at once from the history (the store's table of all versions). So
   * a response covers at most this many revisions.
   */
  readonly changesMax: number;
  /** The target size of one history read; large values reduce the number of changes read. */
  readonly bytesTarget: number;
  /** Watchers that share one read. */
  readonly watchersMax: number;
};

export type CatchUpHost = {
  readonly store: () => WatchStore;
  /** The last published revision. Later history must not be delivered yet. */
  readonly revision: () => number;
  /** The watcher has seen everything published. */
  readonly synced: (watcher: Watcher) => void;
  /**
   * Called if the watcher's stream is full, or its next revision is too large to send in one step.
   */
  readonly stopped: (watcher: Watcher) => void;
  readonly scheduler: Scheduler;
};

/** The lagging watchers of one connection, in the order in which they are served. */
type Line = { readonly job: Job; readonly watchers: Set<Watcher>; isScheduled: boolean };

/**
 * Catches up lagging watchers from the store's history. Each step reads one bounded batch at the
 * next watcher's position, serves all watchers positioned within it, and yields to the event loop.
 * Connections get their steps from the scheduler and their watchers take turns, so one that is far
 * behind does not starve the others, and writes never wait for a watcher.
 */
export class CatchUp {
  readonly #host: CatchUpHost;
  readonly #limits: CatchUpLimits;
  /** The lagging watchers, in the order in which they are served. */
  readonly #behind = new Set<Watcher>();
  readonly #lines = new Map<string, Line>();
  /** The average change size in the last read, used to size the next. */
  #bytesPerChange = 0;

  constructor(host: CatchUpHost, limits: CatchUpLimits) {
    this.#host = host;
    this.#limits = limits;
  }

  get size(): number {
    return this.#behind.size;
  }

  get watchers(): Iterable<Watcher> {
    return this.#behind;
  }

  add(watcher: Watcher): void {
    watcher.state = 'catching-up';
    this.#behind.add(watcher);
    const { client } = watcher.stream;
    const line = this.#lines.get(client.address) ?? {
      job: unrefusableJob('the catch-up of watchers', client),
      watchers: new Set(),
      isScheduled: false,
    };
    if (line.watchers.size === 0) this.#lines.set(client.address, line);
    line.watchers.add(watcher);
    this.#schedule(line);
  }

  remove(watcher: Watcher): void {
    this.#behind.delete(watcher);
    this.#lines.get(watcher.stream.client.address)?.watchers.delete(watcher);
  }

  wake(): void {
    for (const line of this.#lines.values()) this.#schedule(line);
  }

  #schedule(line: Line): void {
    if (line.isScheduled) return;
    const [first] = line.watchers;
    if (first === undefined) return void this.#lines.delete(line.job.client.address);
    if (this.#host.store().isLoading === true) return;
    line.isScheduled = true;
    const step = (limit: number): void =>
      this.#host.scheduler.later(line.job, () => {
        this.#step(line, limit);
        line.isScheduled = false;
        this.#schedule(line);
      });
    const loading = this.#host.store().changesAhead?.(first.nextRevision);
    if (loading === undefined) step(this.#limits.changesMax);
    else void loading.then(step);
  }

  #step(line: Line, limit: number): void {
    const store = this.#host.store();
    if (store.isLoading === true) return;
    const taken = new Set<Watcher>();
    this.#takeTurn(line.watchers, store, taken);
    const [head] = taken;
    if (head === undefined) return;
    this.#takeTurn(this.#behind, store, taken);
    const turn = [...taken].filter(({ state }) => state === 'catching-up');
    const from = head.nextRevision;
    const read = this.#read(store, head, limit);
    if (read === undefined) return;
    if (read.nextRevision === from) {
      for (const watcher of turn.filter(({ nextRevision }) => nextRevision === from)) {
        this.remove(watcher);
        this.#host.stopped(watcher);
      }
      return;
    }
    const end = Math.min(Math.max(read.nextRevision, from), this.#host.revision() + 1);
    const sharers = turn.filter(
      (watcher) => watcher.nextRevision >= from && watcher.nextRevision < end,
    );
    const group = new WatcherGroup();
    for (const watcher of sharers) group.add(watcher);
    let bytes = 0;
    let change: WatchedChange;
    let event: SharedEvent<EventRun> | undefined;
    const gather = (watcher: Watcher): void => {
      if (change.main < watcher.nextRevision || !watcher.wants(change)) return;
      event ??= new SharedEvent(change, store);
      watcher.gathered = EventRun.extend(watcher.gathered, event);
    };
    for (change of read.changes) {
      bytes += change.keyValue.length;
      if (change.main >= end) continue;
      event = undefined;
      group.visitCovering(change.key, gather);
    }
    if (read.changes.length > 0) this.#bytesPerChange = bytes / read.changes.length;
    for (const watcher of sharers) this.#deliver(watcher, end);
  }

  /** A watcher cannot skip a damaged revision, because that revision may have changed any key. */
  #read(store: WatchStore, head: Watcher, limit: number) {
    const { bytesTarget, changesMax } = this.#limits;
    const count = Math.min(limit, this.#readLimit());
    try {
      return store.changes(head.nextRevision, count, bytesTarget, changesMax);
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      head.stream.fail(error);
      return undefined;
    }
  }

  #readLimit(): number {
    const { changesMax, bytesTarget } = this.#limits;
    const fitting = Math.floor(bytesTarget / Math.max(1, this.#bytesPerChange));
    return Math.max(1, Math.min(changesMax, fitting));
  }

  /**
   * Adds watchers to those of this step, except watchers whose history is compacted or whose stream
   * is full.
   */
  #takeTurn(watchers: Iterable<Watcher>, store: WatchStore, turn: Set<Watcher>): void {
    const { compactRevision, keptRevision } = store;
    let left = this.#limits.watchersMax - turn.size;
    for (const watcher of watchers) {
      if (left-- === 0) return;
      if (watcher.nextRevision > this.#host.revision()) {
        this.remove(watcher);
        this.#host.synced(watcher);
      } else if (watcher.nextRevision < (watcher.wasSynced ? keptRevision : compactRevision)) {
        this.remove(watcher);
        watcher.stream.cancelCompacted(watcher, compactRevision);
      } else if (watcher.stream.isFull) {
        this.remove(watcher);
        watcher.stream.wait(watcher);
      } else {
        turn.add(watcher);
      }
    }
  }

  #deliver(watcher: Watcher, end: number): void {
    const run = watcher.gathered;
    watcher.gathered = undefined;
    if (watcher.state === 'gone') return;
    this.remove(watcher);
    const unsentFrom = run && watcher.stream.sendEvents(watcher, run, end - 1);
    if (watcher.stream.isClosed) return;
    watcher.nextRevision = unsentFrom ?? end;
    if (unsentFrom !== undefined) this.#host.stopped(watcher);
    else if (end > this.#host.revision()) this.#host.synced(watcher);
    else this.add(watcher);
  }
}
