/**
 * Finds out whether clients still write to the source, the cluster that a replica copies. That
 * matters when the replica is promoted to an ordinary cluster. Deletions by expiring leases do not
 * count as writes.
 */
import { deadlineOf } from '../backup/source/source.ts';
import { utf8Text } from '../base/bytes.ts';
import { printable } from '../base/text/printable.ts';
import { hasEtcdError, received } from '../client/call-error.ts';
import { busyBytesMin } from '../client/channel.ts';
import type { Connection } from '../client/connection.ts';
import { tellsOfCompaction } from '../client/watch-compaction.ts';
import type { WatchStream } from '../client/watcher.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { WatchResponse } from '../proto/generated/etcdserverpb.ts';
import type { Event } from '../proto/generated/mvccpb.ts';
import { reachSource, type Sides } from './sides.ts';

/**
 * A put, or the deletion of a key without a lease. In a watch, the deletion of a key with a lease
 * looks like an expiry.
 */
export type Write = {
  readonly revision: number;
  readonly key: string;
  readonly isDeletion: boolean;
};

type Watch = { readonly stream: WatchStream; readonly responses: AsyncGenerator<WatchResponse> };

const writesMax = 10;
const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** Watches the source from its construction until `close`. */
export class SourceWrites {
  /** The source has been read up to here. */
  revision: number;
  /** The first `writesMax` writes. */
  readonly writes: Write[] = [];
  /** The source has compacted changes that were never read. */
  isUnknown = false;
  /** The leases that have lost a key, with the last revision at which they did. */
  readonly expiries = new Map<bigint, number>();
  readonly #sides: Sides;
  readonly #connection: Connection;
  #watch: Promise<Watch>;
  /** The revision of the last event, which may go on in the next fragment. */
  #newest: number;

  /** Reads the changes after the revision `from`. */
  constructor(sides: Sides, connection: Connection, from: number) {
    this.#sides = sides;
    this.#connection = connection;
    this.revision = from;
    this.#newest = from;
    this.#watch = this.#open();
  }

  /** Returns early once it has `enough` writes. Throws if the source does not answer. */
  async readTo(revision: number, enough = writesMax): Promise<void> {
    while (this.revision < revision && this.writes.length < enough) {
      const response = await this.#next();
      if (response === undefined) {
        // A compaction may have removed all events of the revisions that are left.
        await this.#requireCompacted();
        this.isUnknown = true;
        this.revision = revision;
      } else if (tellsOfCompaction(response)) {
        this.close();
        this.isUnknown = true;
        this.revision = response.compactRevision - 1;
        this.#watch = this.#open();
      } else if (response.canceled) throw new Error(response.cancelReason || 'its watch has ended');
      else this.#take(response);
    }
  }

  close(): void {
    this.#watch.then(({ stream }) => stream.cancel()).catch(() => {});
  }

  #open(): Promise<Watch> {
    const createRequest = { ...allKeys, startRevision: this.revision + 1, prevKv: true };
    const opening = this.#connection.stream(methods.Watch.Watch, deadlineOf(this.#sides.source));
    const watch = opening.then((stream) => {
      // The stream may fail before it is read. Its reader then gets the error.
      stream.on('error', () => {});
      stream.write({ createRequest: { ...createRequest, fragment: true } });
      return { stream, responses: received(stream) };
    });
    watch.catch(() => {});
    return watch;
  }

  /** Returns the next response, or undefined if nothing comes in time. */
  async #next(): Promise<WatchResponse | undefined> {
    const { responses } = await this.#watch;
    const answered = new AbortController();
    const silence = this.#silence(AbortSignal.any([this.#sides.stop, answered.signal]));
    const next = await Promise.race([responses.next(), silence]).finally(() => answered.abort());
    if (next?.done) throw new Error('its watch has ended');
    return next?.value;
  }

  /**
   * Resolves after a timeout in which hardly any bytes arrived. A large response may take longer
   * than one timeout.
   */
  async #silence(stop: AbortSignal): Promise<void> {
    const { source, clock } = this.#sides;
    let seenBytes: number;
    do {
      seenBytes = this.#connection.receivedBytes;
      await clock.after(source.answerMs, stop);
    } while (this.#connection.receivedBytes >= seenBytes + busyBytesMin);
  }

  async #requireCompacted(): Promise<void> {
    const request = { key: allKeys.key, revision: this.revision, serializable: true };
    try {
      await this.#connection.call(methods.KV.Range, request, deadlineOf(this.#sides.source));
    } catch (error) {
      if (hasEtcdError(error, 'Compacted')) return;
      throw error;
    }
    throw new Error(`it sends no changes after revision ${this.revision}`);
  }

  #take({ events, fragment }: WatchResponse): void {
    for (const event of events) {
      const revision = event.kv?.modRevision ?? 0;
      // Before 3.5.18, a watch that is behind misses the deletions at the compacted revision.
      this.isUnknown ||= revision > this.#newest + 1;
      this.#newest = revision;
      this.#judge(event, revision);
    }
    if (events.length > 0) this.revision = fragment ? this.#newest - 1 : this.#newest;
  }

  #judge({ type, kv, prevKv }: Event, revision: number): void {
    const isDeletion = type === 1;
    if (isDeletion && prevKv === undefined) this.isUnknown = true;
    else if (isDeletion && prevKv?.lease) this.expiries.set(prevKv.lease, revision);
    else if (kv !== undefined && this.writes.length < writesMax)
      this.writes.push({ revision, key: printable(utf8Text(kv.key)), isDeletion });
  }
}

export type FoundWrites = Pick<SourceWrites, 'revision' | 'writes' | 'isUnknown'>;

/** Reads the source's changes after the revision `from`. Throws if it does not answer. */
export async function findWrites(
  sides: Sides,
  from: number,
  enough?: number,
  answered?: (revision: number) => void,
) {
  const { connection, revision } = await reachSource(sides);
  answered?.(revision);
  const found = new SourceWrites(sides, connection, from);
  try {
    await found.readTo(revision, enough);
    return found as FoundWrites;
  } finally {
    found.close();
    connection.close();
  }
}

export function writesText(writes: readonly Write[]): string {
  const listed = writes.map(({ key, revision, isDeletion }) => {
    return `${key} ${isDeletion ? 'deleted ' : ''}at revision ${revision}`;
  });
  return `${listed.join(', ')}${writes.length === writesMax ? ', and perhaps more' : ''}`;
}

/**
 * The warning about writes after a promotion, which does not stop the source. Undefined if there
 * were none. After a forced promotion, the writes may also be earlier ones that the promotion gave
 * up.
 */
export function lateWritesText({ revision, writes, isUnknown }: FoundWrites, isForced = false) {
  const when = `${isForced ? 'before or ' : ''}after the promotion`;
  const advice = `Stop the source, and find ${isForced ? 'any' : 'the'} clients that still use it`;
  if (writes.length > 0)
    return `the source took writes ${when}, which this cluster lacks: ${writesText(writes)}. ${advice}`;
  if (!isUnknown) return undefined;
  return `the source went on to revision ${revision} and has compacted, so it may have taken writes ${when}. ${advice}`;
}
