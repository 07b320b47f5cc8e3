import type { Revision } from '../../client/change-feed.ts';
import { writeChanges } from '../format/changes-file.ts';
import type { Work } from '../work/work.ts';
import { Merger } from './merger.ts';
import { ClaimLost } from './stream-claim.ts';

/** The approximate uncompressed size of a file; a larger revision gets its own file. */
const fileBytesMax = 4 * 1024 * 1024;
/** Bounds the queue. When it is full `add` waits, and later changes stay in the cluster. */
const waitingBytesMax = 4 * fileBytesMax;
const changeBytesMin = 200;
const retryMsFirst = 250;
const retryMsMax = 15_000;

export type WriterOptions = {
  readonly work: Work;
  readonly clusterId: string;
  readonly series: string;
  /** How old a change may become before it is written. */
  readonly holdMs: number;
  readonly mergeEveryFiles: number;
  readonly ttlsOf: (leases: ReadonlySet<bigint>) => Promise<ReadonlyMap<bigint, number>>;
  /**
   * Stores the cluster's users and roles, unless they were already checked at or after this
   * revision. It never throws.
   */
  readonly recordAccess: (revision: number) => Promise<void>;
  /**
   * Called before every write. Throws ClaimLost if another `backup stream` process has taken over
   * the backups of this cluster.
   */
  readonly assertHeld: () => Promise<void>;
  readonly troubled: (error: Error) => void;
};

type Waiting = Omit<Revision, 'isOld'> & { readonly bytes: number; readonly sinceMs: number };

/**
 * Writes changes to files in order. A failed write is retried until it succeeds, and changes stay
 * in memory until then.
 */
export class ChangesWriter {
  readonly #options: WriterOptions;
  readonly #merger: Merger;
  #waiting: Waiting[] = [];
  #bytes = 0;
  #isClosing = false;
  #wake = Promise.withResolvers<void>();
  #room = Promise.withResolvers<void>();
  /** True while a failed write is being retried. */
  isFailing = false;
  /** The last revision that is stored; 0 before the first. */
  revision = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#merger = new Merger({ ...options, bytesMax: fileBytesMax });
  }

  /** Queues the changes of one revision. Resolves when the queue has room for more. */
  async add({ revision, changes, atMs, isOld }: Revision): Promise<void> {
    let bytes = 0;
    for (const { key, value } of changes) bytes += changeBytesMin + key.length + value.length;
    // A change that was made before the watch connected is late already, so it is held back only
    // for a fifth of `holdMs`.
    const waitedMs = isOld ? 0.8 * this.#options.holdMs : 0;
    const sinceMs = this.#options.work.clock.monotonicMs() - waitedMs;
    this.#waiting.push({ revision, changes, atMs, bytes, sinceMs });
    this.#bytes += bytes;
    if (this.#waiting.length === 1 || this.#bytes >= fileBytesMax) this.#wake.resolve();
    while (this.#bytes > waitingBytesMax && !this.#isClosing) await this.#room.promise;
  }

  /** How long the oldest change has been waiting. */
  get waitingMs(): number {
    const [oldest] = this.#waiting;
    return oldest === undefined ? 0 : this.#options.work.clock.monotonicMs() - oldest.sinceMs;
  }

  /** Makes `run` write the remaining changes and return. */
  close(): void {
    this.#isClosing = true;
    this.#wake.resolve();
    this.#room.resolve();
  }

  /**
   * Throws on errors that a retry cannot fix, or when `giveUp` aborts. A waiting `add` then
   * returns.
   */
  run(giveUp: AbortSignal): Promise<void> {
    return this.#writeAll(giveUp).finally(() => this.close());
  }

  async #writeAll(giveUp: AbortSignal): Promise<void> {
    for (;;) {
      const [oldest] = this.#waiting;
      if (oldest === undefined && this.#isClosing) return await this.#merger.ended();
      const leftMs = oldest === undefined ? Infinity : this.#options.holdMs - this.waitingMs;
      if (this.#isClosing || leftMs <= 0 || this.#bytes >= fileBytesMax) await this.#write(giveUp);
      else await this.#rest(leftMs, giveUp);
    }
  }

  async #rest(ms: number, giveUp: AbortSignal): Promise<void> {
    this.#wake = Promise.withResolvers();
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, giveUp]);
    const timer = this.#options.work.clock.after(ms, signal).catch(() => {});
    await Promise.race([timer, this.#wake.promise]);
    over.abort();
    giveUp.throwIfAborted();
  }

  async #write(giveUp: AbortSignal): Promise<void> {
    const taken = this.#nextFile();
    const { clusterId, series, work, ttlsOf, recordAccess, assertHeld, troubled } = this.#options;
    const changes = taken.flatMap((one) => one.changes);
    const [first, last] = [taken[0]?.revision ?? 0, taken.at(-1)?.revision ?? 0];
    const leases = new Set(changes.map(({ lease }) => lease).filter((lease) => lease !== 0n));
    // Record the users before the keys, so that a kill never leaves a key stored with older
    // permissions than it was written under.
    const [leaseTtls] = await Promise.all([ttlsOf(leases), recordAccess(last)]);
    const toMs = taken.at(-1)?.atMs ?? 0;
    const contents = { clusterId, series, first, last, leaseTtls, changes, toMs };
    for (let pauseMs = retryMsFirst; ; pauseMs = Math.min(2 * pauseMs, retryMsMax)) {
      try {
        await assertHeld();
        await writeChanges(work, contents, giveUp);
        break;
      } catch (error) {
        giveUp.throwIfAborted();
        if (error instanceof ClaimLost) throw error;
        this.isFailing = true;
        troubled(error as Error);
        await work.clock.after(pauseMs, giveUp);
      }
    }
    this.isFailing = false;
    this.revision = last;
    this.#waiting.splice(0, taken.length);
    const bytes = taken.reduce((sum, one) => sum + one.bytes, 0);
    this.#bytes -= bytes;
    if (!this.#isClosing) this.#merger.add(contents, bytes);
    this.#room.resolve();
    this.#room = Promise.withResolvers();
  }

  #nextFile(): readonly Waiting[] {
    let bytes = 0;
    const end = this.#waiting.findIndex((one) => {
      bytes += one.bytes;
      return bytes > fileBytesMax;
    });
    return end === -1 ? [...this.#waiting] : this.#waiting.slice(0, Math.max(1, end));
  }
}
