/**
 * A change feed is a watch of all keys that survives the failure of members, and delivers each
 * revision whole and in order. `backup stream` and replicas read it.
 *
 * A series is the unbroken sequence of revisions that one feed delivers. It ends if the cluster has
 * compacted the next revision, or has another history, that is, other changes under the same
 * revisions, as after a restore.
 */

import type { Clock } from '../base/clock.ts';
import { Code } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { WatchRequestInit, WatchResponse } from '../proto/generated/etcdserverpb.ts';
import type { HistoryChange } from '../proto/history-change.ts';
import { CallError, hasEtcdError, received } from './call-error.ts';
import { busyBytesMin, windowBytes } from './channel.ts';
import type { Connection } from './connection.ts';
import { currentRevision } from './current-revision.ts';
import { inBatches } from './in-batches.ts';
import { tellsOfCompaction } from './watch-compaction.ts';
import { messageBytesMax, WatchMode } from './watch-mode.ts';
import { slicedWatch, unsliced } from './watch-slices.ts';

export type ReceivedChange = HistoryChange & {
  readonly atMs: number;
  readonly isLate: boolean;
  readonly sinceMs?: number | undefined;
};

/** All changes of one revision. The feed delivers revisions without gaps. */
export type Revision = {
  readonly revision: number;
  readonly changes: Changes;
  readonly atMs: number;
  /** True if the revision was written before the feed made its current connection. */
  readonly isOld: boolean;
};

export type FeedNews =
  | ({ readonly kind: 'revision' } & Revision)
  /** Every change made up to this time has been delivered. */
  | { readonly kind: 'complete'; readonly atMs: number };

type Changes = readonly ReceivedChange[];
/** A change whose revision is still arriving. Its time is set once the revision is complete. */
type Arriving = { -readonly [Field in keyof ReceivedChange]: ReceivedChange[Field] };

export type Position = {
  readonly revision: number;
  /** The changes of `revision`, if they are known. */
  readonly changes: Changes | undefined;
  /** False if the consumer does not have `revision` yet, so that the feed must deliver it too. */
  readonly isStored: boolean;
  /** A time at which the cluster had no later revision; undefined if none is known. */
  readonly completeMs: number | undefined;
};

/** The feed cannot go on from its position. */
export class SeriesEnded extends Error {
  override readonly name = 'SeriesEnded';
  /** The cluster has no changes before this revision. */
  readonly compactRevision: number;
  /** True if the cluster's changes differ from the changes that the feed has delivered. */
  readonly hasDiverged: boolean;

  constructor(reason: string, { compactRevision = 0, hasDiverged = false } = {}) {
    super(reason);
    this.compactRevision = compactRevision;
    this.hasDiverged = hasDiverged;
  }
}

/** A cluster with another id serves at the endpoints, as it does after an in-place restore. */
export class ClusterReplaced extends Error {
  override readonly name = 'ClusterReplaced';
}

export type FeedOptions = {
  /**
   * Connects to a different member than last time, if there is one. The connection refuses messages
   * that are larger than `bytesMax`.
   */
  readonly connect: (bytesMax: number | undefined) => Promise<Connection>;
  /**
   * Returns the cluster's revision. Throws SeriesEnded if the cluster may have another history than
   * the feed has followed, for example after a restore.
   */
  readonly recognise: (connection: Connection, revision: number) => Promise<number>;
  readonly clock: Clock;
  readonly stop: AbortSignal;
  /** The feed switches members after this long without an answer. */
  readonly frozenMs: number;
  /** The interval between queries for the cluster's revision. */
  readonly askMs: number;
  /** Called for every failure before the retry. */
  readonly troubled: (error: Error) => void;
};

const callMsMin = 10_000;
/**
 * A change is marked as late, which means that it may have been made long before it was received,
 * if the feed has been behind for this long. Two intervals of `askMs` apply instead if that is
 * longer.
 */
const lateMsMin = 10_000;
/**
 * If the clock goes back by less than this, the feed's time stands still until the clock has caught
 * up. A larger step back ends the series.
 */
const stepBackMsMax = 1_000;
/**
 * How often the wait for a silent watch may double. With the default settings, the longest wait is
 * about ten minutes.
 */
const doublingsMax = 6;
const pauseMsFirst = 50;
const pauseMsMax = 2_000;
/** Responses are read ahead by about this much, while earlier ones are checked or stored. */
const batchBytesMax = 1024 * 1024;
const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/**
 * Delivers all changes of a cluster in order, from any available member. A restored cluster reuses
 * revision numbers for different changes. So after each new connection the feed checks that the
 * cluster still has the same history, and reads the last known revision again.
 */
export class ChangeFeed {
  readonly #options: FeedOptions;
  #position: Position;
  #lastMs: number;
  /**
   * The number of watches that were canceled for silence since the feed last caught up. Each of
   * them doubles the time that the next watch gets, because Go etcd sends nothing while it reads a
   * backlog.
   */
  #silences = 0;
  readonly #mode = new WatchMode();

  /** `fromMs` is the earliest time that the feed may report. */
  constructor(position: Position, fromMs: number, options: FeedOptions) {
    this.#position = position;
    this.#options = options;
    this.#lastMs = fromMs;
  }

  /** The last delivered revision. */
  get revision(): number {
    return this.#position.revision;
  }

  /** Ends when it is stopped; throws SeriesEnded or ClusterReplaced. */
  async *news(): AsyncGenerator<FeedNews, void> {
    const { clock, stop, connect, troubled } = this.#options;
    let pauseMs = pauseMsFirst;
    while (!stop.aborted) {
      try {
        for await (const news of this.#followAt(await connect(this.#mode.bytesMax))) {
          pauseMs = pauseMsFirst;
          yield news;
        }
      } catch (error) {
        if (stop.aborted) return;
        if (error instanceof SeriesEnded || error instanceof ClusterReplaced) throw error;
        troubled(error as Error);
      }
      await clock.after(pauseMs, stop).catch(() => {});
      pauseMs = Math.min(2 * pauseMs, pauseMsMax);
    }
  }

  /**
   * Follows the cluster on one connection. Returns when the feed needs a connection with another
   * limit on the size of a message.
   */
  async *#followAt(connection: Connection): AsyncGenerator<FeedNews, void> {
    const { bytesMax } = this.#mode;
    // The feed always asks etcd-ts for fragments, because they cost that server nothing.
    const isOurs = await isEtcdTs(connection, Math.max(callMsMin, this.#options.frozenMs));
    for (let isDue = true; isDue && bytesMax === this.#mode.bytesMax; )
      isDue = yield* this.#follow(connection, isOurs);
  }

  /** Runs one watch. Returns true if the watch mode has changed, so that a new watch must start. */
  async *#follow(connection: Connection, isOurs: boolean): AsyncGenerator<FeedNews, boolean> {
    const { revision } = this.#position;
    const { clock, askMs, frozenMs } = this.#options;
    const answerMs = Math.max(callMsMin, frozenMs);
    const fragment = isOurs || this.#mode.cause !== undefined;
    // Go etcd may need minutes to produce one fragment, and a new watch would start that work
    // again.
    const isSlow = !isOurs && this.#mode.cause === 'size';
    const doublings = isSlow ? doublingsMax : Math.min(this.#silences, doublingsMax);
    const stream = await connection.stream(slicedWatch, Date.now() + answerMs);
    const progress = new Progress(connection, stream, {
      clock,
      frozenMs,
      silentMsMax: answerMs * 2 ** doublings,
      nowMs: () => this.#nowMs(),
    });
    const cancel = (): void => stream.cancel();
    this.#options.stop.addEventListener('abort', cancel, { once: true });
    if (this.#options.stop.aborted) cancel(); // While it connected.
    const stopAsking = clock.every(askMs, () => void progress.ask());
    try {
      const from = { ...allKeys, startRevision: revision, fragment, progressNotify: true };
      stream.write({ createRequest: from });
      void progress.ask();
      for await (const news of this.#read(connection, unsliced(received(stream)), progress)) {
        progress.isWaiting = true;
        yield news;
        progress.isWaiting = false;
        progress.moved();
        const isCurrent = news.kind === 'complete' && this.#lastMs - news.atMs <= askMs;
        if (isCurrent && !isOurs && this.#mode.caughtUp()) return true;
      }
      return false;
    } catch (error) {
      if (this.#mode.failed(error, progress.unfinishedBytes, progress.isSilent)) return true;
      throw progress.failure ?? error;
    } finally {
      if (progress.isSilent) this.#silences += 1;
      stopAsking();
      this.#options.stop.removeEventListener('abort', cancel);
      cancel();
    }
  }

  async *#read(
    connection: Connection,
    responses: AsyncIterable<WatchResponse>,
    progress: Progress,
  ): AsyncGenerator<FeedNews, void> {
    let isOverlapOpen = true;
    const revisions = new RevisionJoiner();
    for await (const { response, met } of this.#verified(connection, responses)) {
      progress.moved();
      assertGoesOn(response);
      if (response.created) continue;
      this.#mode.passed(response);
      const atMs = this.#nowMs();
      for (const changes of revisions.completedBy(response)) {
        const revision = changes[0]?.modRevision ?? 0;
        if (isOverlapOpen) yield* this.#overlap(revision === this.revision ? changes : [], atMs);
        isOverlapOpen = false;
        if (revision > this.revision) yield this.#next(revision, changes, atMs, met);
      }
      // A response without events means that there were no changes up to its revision.
      const isEmpty = response.events.length === 0 && !response.fragment;
      if (isEmpty && isOverlapOpen && (response.header?.revision ?? 0) >= this.revision) {
        yield* this.#overlap([], atMs);
        isOverlapOpen = false;
      }
      const completeMs = isOverlapOpen ? undefined : progress.completeAt(this.revision);
      if (completeMs === undefined) continue;
      this.#position = { ...this.#position, completeMs };
      this.#silences = 0;
      yield { kind: 'complete', atMs: completeMs };
    }
  }

  /**
   * Passes responses on once it is known that they belong to the feed's history, and that a
   * compaction has removed no deletions from them.
   */
  async *#verified(
    connection: Connection,
    responses: AsyncIterable<WatchResponse>,
  ): AsyncGenerator<{ response: WatchResponse; met: Meeting }, void> {
    let met: Meeting | undefined;
    let isInside = false;
    for await (const batch of inBatches(responses, bytesOf, batchBytesMax)) {
      // The cluster is checked only after the first response. Before that, the member could restart
      // with other data between the check and the watch.
      met ??= {
        atMs: this.#nowMs(),
        revision: await this.#options.recognise(connection, this.revision),
        dropsDeletions: await dropsDeletions(connection),
      };
      // The check for a compaction costs a round trip, so only the oldest response is checked,
      // which covers the later ones. A fragment that continues a response needs no check, because
      // the member read it together with the first fragment.
      const first = batch
        .filter((_, i) => !(batch[i - 1]?.fragment ?? isInside))
        .map(firstRevisionOf)
        .find((revision) => revision > this.revision);
      isInside = batch.at(-1)?.fragment === true;
      if (met.dropsDeletions && first !== undefined) await assertWhole(connection, first);
      for (const response of batch) yield { response, met };
    }
  }

  /**
   * A new watch begins with the last known revision. This compares the member's version of that
   * revision with the feed's, and delivers the revision if the consumer has not stored it. The
   * member's version may lack deletions, because a compaction at exactly that revision may have
   * removed them.
   */
  *#overlap(found: Changes, atMs: number): Iterable<FeedNews> {
    const { revision, changes, isStored } = this.#position;
    const known = new Set(changes?.map(fingerprintOf));
    if (known.size > 0 && !found.every((one) => known.has(fingerprintOf(one)))) {
      throw new SeriesEnded(`revision ${revision} is another one than before`, {
        hasDiverged: true,
      });
    }
    this.#position = { ...this.#position, changes: changes ?? found, isStored: true };
    if (isStored) return;
    const late = found.map((one) => ({ ...one, atMs, isLate: true }));
    yield { kind: 'revision', revision, changes: late, atMs, isOld: true };
  }

  #next(revision: number, changes: Arriving[], atMs: number, met: Meeting): FeedNews {
    const { revision: last, completeMs } = this.#position;
    if (revision !== last + 1) {
      throw new Error(`a member sent revision ${revision} right after ${last}`);
    }
    const isOld = revision <= met.revision;
    const sinceMs = isOld ? completeMs : Math.max(completeMs ?? 0, met.atMs);
    const isLate = atMs - (sinceMs ?? -Infinity) > Math.max(lateMsMin, 2 * this.#options.askMs);
    for (const change of changes)
      Object.assign(change, isLate ? { atMs, isLate, sinceMs } : { atMs });
    this.#position = { ...this.#position, revision, changes };
    return { kind: 'revision', revision, changes, atMs, isOld };
  }

  /** The feed's time never goes back within a series, so a time always selects one revision. */
  #nowMs(): number {
    const backMs = this.#lastMs - this.#options.clock.wallMs();
    if (backMs > stepBackMsMax) {
      throw new SeriesEnded(`the clock went back by ${Math.round(backMs / 1_000)} s`);
    }
    this.#lastMs -= Math.min(0, backMs);
    return this.#lastMs;
  }
}

/** The cluster's revision when the feed connected. Later revisions were written after `atMs`. */
type Meeting = {
  readonly revision: number;
  readonly atMs: number;
  readonly dropsDeletions: boolean;
};

/**
 * Only etcd-ts implements `Data.Origin`. The caller need not be root, so a refusal for lack of
 * rights also shows that the server is etcd-ts.
 */
async function isEtcdTs(connection: Connection, answerMs: number): Promise<boolean> {
  try {
    await connection.call(methods.Data.Origin, {}, Date.now() + answerMs);
    return true;
  } catch (error) {
    if (!(error instanceof CallError) || error.isUnanswered) throw error;
    return error.code !== Code.unimplemented;
  }
}

function firstRevisionOf({ events }: WatchResponse): number {
  return events[0]?.kv?.modRevision ?? 0;
}

/** Estimates the memory that a response takes. */
function bytesOf({ events }: WatchResponse): number {
  const objectBytes = 200;
  let bytes = objectBytes;
  for (const { kv } of events)
    bytes += objectBytes + (kv?.key.length ?? 0) + (kv?.value.length ?? 0);
  return bytes;
}

/** In Go etcd before 3.5.18, a watch that is behind misses deletions at the compacted revision. */
async function dropsDeletions(connection: Connection): Promise<boolean> {
  const { version } = await connection.call(methods.Maintenance.Status, {}, Date.now() + callMsMin);
  return version.localeCompare('3.5.18', 'en', { numeric: true }) < 0;
}

/** Throws if a compaction has reached the revision, which may then have lost its deletions. */
async function assertWhole(connection: Connection, revision: number): Promise<void> {
  const before = { key: Uint8Array.of(0), serializable: true, revision: revision - 1 };
  await connection.call(methods.KV.Range, before, Date.now() + callMsMin).catch((error) => {
    if (!hasEtcdError(error, 'Compacted')) throw error;
    const reason = `the cluster compacted revision ${revision} while it was read`;
    throw new SeriesEnded(reason, { compactRevision: revision });
  });
}

type WatchStream = { write(request: WatchRequestInit): void; cancel(): void };

type Times = Pick<FeedOptions, 'clock' | 'frozenMs'> & {
  readonly silentMsMax: number;
  readonly nowMs: () => number;
};

/** Tracks the cluster's linearizable revision, and whether the watch keeps up with it. */
class Progress {
  readonly #connection: Connection;
  readonly #stream: WatchStream;
  #asked: { readonly revision: number; readonly atMs: number } | undefined;
  readonly #times: Times;
  #movedMs = 0;
  /**
   * How many bytes the connection had received at the last watch response (`atResponse`), and at
   * the last sign that the watch is alive (`atLife`).
   */
  #bytes = { atResponse: 0, atLife: 0 };
  #isAsking = false;
  /** True while the feed waits for its consumer rather than for the member. */
  isWaiting = false;
  /** True once the watch has been given up because nothing came. */
  isSilent = false;
  failure: Error | undefined;

  constructor(connection: Connection, stream: WatchStream, times: Times) {
    this.#times = times;
    this.#connection = connection;
    this.#stream = stream;
    this.moved();
  }

  /**
   * The bytes that have arrived since the last watch response, including answers to other calls.
   */
  get unfinishedBytes(): number {
    return this.#connection.receivedBytes - this.#bytes.atResponse;
  }

  moved(): void {
    const { receivedBytes } = this.#connection;
    this.#movedMs = this.#times.clock.monotonicMs();
    this.#bytes = { atResponse: receivedBytes, atLife: receivedBytes };
  }

  /**
   * Returns how long the watch has been silent. The time while a large message arrives does not
   * count. If more bytes have arrived than a message can have, they belong to other calls.
   */
  #silentMs(): number {
    const nowMs = this.#times.clock.monotonicMs();
    const { receivedBytes } = this.#connection;
    const isArriving = receivedBytes >= this.#bytes.atLife + busyBytesMin;
    if (isArriving && this.unfinishedBytes <= messageBytesMax + windowBytes) {
      this.#movedMs = nowMs;
      this.#bytes.atLife = receivedBytes;
    }
    return this.isWaiting ? 0 : nowMs - this.#movedMs;
  }

  /**
   * Asks for the cluster's revision, and for a progress notification. Cancels the watch if the
   * member does not answer, or if the watch has stalled.
   */
  async ask(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    try {
      const { frozenMs, silentMsMax, nowMs } = this.#times;
      const atMs = nowMs();
      const revision = await currentRevision(this.#connection, frozenMs);
      const silentMs = this.#silentMs();
      this.isSilent = this.#asked !== undefined && silentMs > silentMsMax;
      if (this.isSilent) throw new Error('the member has stopped sending changes');
      this.#asked ??= { revision, atMs };
      this.#stream.write({ progressRequest: {} });
    } catch (error) {
      this.failure = error as Error;
      this.#stream.cancel();
    } finally {
      this.#isAsking = false;
    }
  }

  /**
   * If the watch has reached the revision that `ask` got, returns the time of that query: all
   * changes up to then have arrived. Each query's time is returned only once.
   */
  completeAt(revision: number): number | undefined {
    if (this.#asked === undefined || revision < this.#asked.revision) return undefined;
    const { atMs } = this.#asked;
    this.#asked = undefined;
    return atMs;
  }
}

function assertGoesOn(response: WatchResponse): void {
  const { canceled, compactRevision, cancelReason } = response;
  if (tellsOfCompaction(response)) {
    const reason = `the cluster has compacted its history up to revision ${compactRevision}`;
    throw new SeriesEnded(reason, { compactRevision });
  }
  if (canceled) throw new Error(cancelReason || 'the watch was canceled');
}

/** Groups events by revision. A member splits a revision only across fragments. */
class RevisionJoiner {
  #open: Arriving[] = [];

  /** A revision is complete when the next one begins, or its response ends. */
  *completedBy({ events, fragment }: WatchResponse): Iterable<Arriving[]> {
    for (const { type, kv } of events) {
      if (kv === undefined) continue;
      if (kv.modRevision !== this.#open[0]?.modRevision) yield* this.#take();
      this.#open.push({ ...kv, isDeleted: type === 1, atMs: 0, isLate: false });
    }
    if (!fragment) yield* this.#take();
  }

  #take(): Arriving[][] {
    const changes = this.#open;
    this.#open = [];
    return changes.length === 0 ? [] : [changes];
  }
}

/** Equal changes give equal texts, whenever they were received. */
function fingerprintOf(change: HistoryChange): string {
  const { key, value, modRevision, createRevision, version, lease, isDeleted } = change;
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
  const put = isDeleted ? [] : [text(value), createRevision, version, lease];
  return [text(key), modRevision, ...put].join();
}
