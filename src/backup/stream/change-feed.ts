import { systemClock } from '../../base/clock.ts';
import type { Connection } from '../../ctl/connection.ts';
import { range } from '../../ctl/get.ts';
import { received } from '../../ctl/received.ts';
import { type WatchStream, watchMethod } from '../../ctl/watcher.ts';
import type { WatchResponse } from '../../etcd/proto/generated/etcdserverpb.ts';
import type { Event } from '../../etcd/proto/generated/mvccpb.ts';
import { changeLine, type ReceivedChange } from './changes-file.ts';

export type FeedNews =
  /** All changes of one revision; each revision follows the one before. */
  | { readonly kind: 'revision'; readonly revision: number; readonly changes: Changes }
  /** Every change made up to this time has been delivered. */
  | { readonly kind: 'complete'; readonly atMs: number };

type Changes = readonly ReceivedChange[];

/** The last known revision. `changes` is undefined if they have yet to be delivered. */
export type Position = { readonly revision: number; readonly changes: Changes | undefined };

/** The cluster no longer has the history after the position, or never had it. */
export class HistoryLost extends Error {
  override readonly name = 'HistoryLost';
}

/** A cluster with another id serves at the endpoints, as it does after an in-place restore. */
export class ClusterReplaced extends Error {
  override readonly name = 'ClusterReplaced';
}

export type FeedOptions = {
  /** Connects to a different member than last time, if there is one. */
  readonly connect: () => Promise<Connection>;
  readonly stop: AbortSignal;
  /** The interval between queries for the cluster's revision. */
  readonly askMs: number;
  /** Called for every failure before the retry. */
  readonly troubled: (error: Error) => void;
};

const callMs = 10_000;
/** The feed switches members after this long without an answer. */
const frozenMs = 3_000;
const pauseMsFirst = 50;
const pauseMsMax = 2_000;
const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/**
 * Delivers all changes of a cluster in order, from any available member. Each connection rereads
 * the last known revision and continues only if it matches, because a restored cluster reuses
 * revision numbers for different changes.
 */
export class ChangeFeed {
  readonly #options: FeedOptions;
  #position: Position;

  constructor(position: Position, options: FeedOptions) {
    this.#position = position;
    this.#options = options;
  }

  /** The last delivered revision. */
  get revision(): number {
    return this.#position.revision;
  }

  /** Ends when it is stopped; throws HistoryLost or ClusterReplaced. */
  async *news(): AsyncGenerator<FeedNews, void> {
    const { stop, connect, troubled } = this.#options;
    let pauseMs = pauseMsFirst;
    while (!stop.aborted) {
      try {
        for await (const news of this.#follow(await connect())) {
          pauseMs = pauseMsFirst;
          yield news;
        }
      } catch (error) {
        if (stop.aborted) return;
        if (error instanceof HistoryLost || error instanceof ClusterReplaced) throw error;
        troubled(error as Error);
      }
      await systemClock.after(pauseMs, stop).catch(() => {});
      pauseMs = Math.min(2 * pauseMs, pauseMsMax);
    }
  }

  async *#follow(connection: Connection): AsyncGenerator<FeedNews, void> {
    const { revision } = this.#position;
    const current = await currentRevision(connection);
    if (current < revision) {
      throw new HistoryLost(`the cluster is at revision ${current} and was at ${revision} before`);
    }
    const stream = await connection.stream(watchMethod, Date.now() + callMs);
    const progress = new Progress(connection, stream);
    const cancel = (): void => stream.cancel();
    this.#options.stop.addEventListener('abort', cancel, { once: true });
    if (this.#options.stop.aborted) cancel(); // While it connected.
    const stopAsking = systemClock.every(this.#options.askMs, () => void progress.ask());
    try {
      const from = { ...allKeys, startRevision: revision, fragment: true, progressNotify: true };
      stream.write({ createRequest: from });
      void progress.ask();
      for await (const news of this.#read(received(stream), progress)) {
        progress.isWaiting = true;
        yield news;
        progress.isWaiting = false;
        progress.moved();
      }
    } catch (error) {
      throw progress.failure ?? error;
    } finally {
      stopAsking();
      this.#options.stop.removeEventListener('abort', cancel);
      cancel();
    }
  }

  async *#read(
    responses: AsyncIterable<WatchResponse>,
    progress: Progress,
  ): AsyncGenerator<FeedNews, void> {
    const overlap = new Overlap(this.#position);
    let lateRevision = 0;
    let events: Event[] = [];
    for await (const response of responses) {
      progress.moved();
      assertGoesOn(response);
      const told = response.header?.revision ?? 0;
      if (response.created) lateRevision = told;
      for (const event of response.events) events.push(event);
      if (response.created || response.fragment) continue;
      for (const changes of byRevision(events, lateRevision)) {
        const revision = changes[0]?.modRevision ?? 0;
        if (overlap.isOpen) yield* this.#begin(overlap.close(revision, changes));
        if (revision > this.#position.revision) yield this.#next(revision, changes);
      }
      // A response without events means that there were no changes up to its revision.
      if (events.length === 0 && overlap.isOpen && told >= this.#position.revision) {
        yield* this.#begin(overlap.close(Infinity, []));
      }
      events = [];
      const atMs = overlap.isOpen ? undefined : progress.completeAt(this.#position.revision);
      if (atMs !== undefined) yield { kind: 'complete', atMs };
    }
  }

  /** Delivers the starting revision if its changes were unknown. */
  *#begin(changes: Changes | undefined): Iterable<FeedNews> {
    if (changes === undefined) return;
    const { revision } = this.#position;
    this.#position = { revision, changes };
    yield { kind: 'revision', revision, changes };
  }

  #next(revision: number, changes: Changes): FeedNews {
    const last = this.#position.revision;
    if (revision !== last + 1) {
      throw new Error(`a member sent revision ${revision} right after ${last}`);
    }
    this.#position = { revision, changes };
    return { kind: 'revision', revision, changes };
  }
}

/** Compares the last known revision with a member's version of it. */
class Overlap {
  readonly #known: Position;
  isOpen = true;

  constructor(known: Position) {
    this.#known = known;
  }

  /** Takes the first changes received. Returns the known revision's changes if they are new. */
  close(revision: number, changes: Changes): Changes | undefined {
    this.isOpen = false;
    const found = revision === this.#known.revision ? changes : [];
    if (this.#known.changes === undefined) return found;
    const known = new Set(this.#known.changes.map(changeLine));
    if (known.size === 0 && found.length === 0) return undefined;
    // Deletions are missing when just this revision was compacted.
    if (found.length > 0 && found.every((one) => known.has(changeLine(one)))) return undefined;
    const which = `revision ${this.#known.revision}`;
    const words = found.length === 0 ? 'was compacted' : 'is another one than before';
    throw new HistoryLost(`${which} ${words}`);
  }
}

/** Tracks the cluster's linearizable revision, and whether the watch keeps up with it. */
class Progress {
  readonly #connection: Connection;
  readonly #stream: WatchStream;
  #asked: { readonly revision: number; readonly atMs: number } | undefined;
  #movedMs = systemClock.monotonicMs();
  #isAsking = false;
  /** True while the feed waits for its consumer rather than for the member. */
  isWaiting = false;
  failure: Error | undefined;

  constructor(connection: Connection, stream: WatchStream) {
    this.#connection = connection;
    this.#stream = stream;
  }

  moved(): void {
    this.#movedMs = systemClock.monotonicMs();
  }

  /** Cancels the watch if the member does not answer or has stalled. */
  async ask(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    try {
      const atMs = systemClock.wallMs();
      const revision = await currentRevision(this.#connection, frozenMs);
      const isSilent = !this.isWaiting && systemClock.monotonicMs() - this.#movedMs > callMs;
      if (this.#asked !== undefined && isSilent)
        throw new Error('the member has stopped sending changes');
      this.#asked ??= { revision, atMs };
      this.#stream.write({ progressRequest: {} });
    } catch (error) {
      this.failure = error as Error;
      this.#stream.cancel();
    } finally {
      this.#isAsking = false;
    }
  }

  /** Returns the time up to which the feed is complete, once per query. */
  completeAt(revision: number): number | undefined {
    if (this.#asked === undefined || revision < this.#asked.revision) return undefined;
    const { atMs } = this.#asked;
    this.#asked = undefined;
    return atMs;
  }
}

/** Gets the revision with a linearizable read. */
export async function currentRevision(connection: Connection, answerMs = callMs): Promise<number> {
  const request = { key: allKeys.key, countOnly: true };
  const { header } = await connection.call(range, request, Date.now() + answerMs);
  return header?.revision ?? 0;
}

function assertGoesOn({ canceled, compactRevision, cancelReason }: WatchResponse): void {
  if (compactRevision !== 0) {
    throw new HistoryLost(
      `the cluster has compacted its history up to revision ${compactRevision}`,
    );
  }
  if (canceled) throw new Error(cancelReason || 'the watch was canceled');
}

/** Groups events by revision. A member splits a revision only across fragments. */
function* byRevision(events: readonly Event[], lateRevision: number): Iterable<Changes> {
  const atMs = systemClock.wallMs();
  let changes: ReceivedChange[] = [];
  for (const { type, kv } of events) {
    if (kv === undefined) continue;
    const last = changes.at(-1);
    if (last !== undefined && last.modRevision !== kv.modRevision) {
      yield changes;
      changes = [];
    }
    changes.push({ ...kv, isDeleted: type === 1, atMs, isLate: kv.modRevision <= lateRevision });
  }
  if (changes.length > 0) yield changes;
}
