import { FreeBuffers } from '../../../base/buffers/free-buffers.ts';
import {
  borrowBuffer,
  endsLoan,
  lendUntil,
  lentBufferBytes,
  returnBuffer,
} from '../../../base/buffers/lent-buffers.ts';
import { Budget } from '../../../base/steps.ts';
import { limits } from '../../config/limits.ts';
import type { Task } from '../../scheduling/thread-task.ts';
import type { ThreadSlot, Threads } from '../../scheduling/threads.ts';
import type { FileCommit, PinnedRead } from '../../storage/backend/backend.ts';
import { CheckedTxn } from '../../storage/backend/checksums/checked-txn.ts';
import { noListener } from '../../storage/backend/checksums/damage.ts';
import { FileTxn } from '../../storage/backend/lmdb/file-txn.ts';
import { KeyIndex } from './key-index.ts';
import { RangeScan, type ScanPart, type ScanQuery } from './range-scan.ts';
import type { ReadBounds } from './sliced-read.ts';

type ListRequest = {
  readonly commit: FileCommit;
  readonly query: ScanQuery;
  readonly keysMax: number;
  readonly bytesMax: number;
  /** Pooled buffers that are lent to the thread to fill. */
  readonly buffers: readonly ArrayBuffer[];
};

type ListReply = {
  readonly part: ScanPart;
  /**
   * For each pooled buffer that was used, the last chunk in it. Sending that chunk frees the
   * buffer.
   */
  readonly lent: readonly Uint8Array[];
  readonly unused: readonly ArrayBuffer[];
};

const memoryOf = (bytes: Uint8Array): ArrayBuffer => bytes.buffer as ArrayBuffer;

/**
 * Runs on a worker thread, and reads parts (slices) of a long Range response from the store's file.
 * All requests of one task name the same lmdb commit.
 */
export const listTask: Task<ListRequest, ListReply> = {
  name: 'list',
  begin: () => {
    let file: FileTxn | undefined;
    let index: KeyIndex | undefined;
    return {
      slice: ({ commit, query, keysMax, bytesMax, buffers }) => {
        file ??= new FileTxn(commit);
        // Damage ends the thread. The event loop then reads the same records, and reports it.
        const txn = commit.hasChecksums ? new CheckedTxn(file, noListener) : file;
        index ??= new KeyIndex(txn);
        const free = new FreeBuffers(lentBufferBytes, buffers.length);
        for (const buffer of buffers) free.give(Buffer.from(buffer));
        const budget = new Budget(keysMax, bytesMax);
        file.beginTimedSlice(budget);
        const point = { txn, index, budget, currentRevision: query.revision, compactRevision: -1 };
        const part = new RangeScan(point, query, free).readPart();
        const lent = part.chunks.filter(endsLoan);
        const loans = new Set(lent.map(memoryOf));
        // A short chunk may lie in Node's pool, which cannot move and would be copied whole.
        const chunks = part.chunks.map((chunk) =>
          loans.has(memoryOf(chunk)) || chunk.length === chunk.buffer.byteLength
            ? chunk
            : new Uint8Array(chunk),
        );
        const unused = Array.from({ length: free.count }, () => memoryOf(free.take()));
        const moved = [...new Set(chunks.map(memoryOf)), ...unused];
        return { value: { part: { ...part, chunks }, lent, unused }, moved };
      },
      end: () => file?.close(),
    };
  },
};

type ThreadListParts = {
  readonly threads: Threads;
  readonly pin: PinnedRead;
  readonly bounds: ReadBounds;
  /**
   * Returns the store's current compacted revision, and not that of the read's pinned view (its
   * read transaction, which stays open).
   */
  readonly compactRevision: () => number;
  /** False while other long responses are read or sent. */
  readonly isAlone: () => boolean;
};

/**
 * Offloads the cache misses of one long read to a worker thread.
 *
 * A thread cannot see pending writes, so it reads a later commit than the pinned view. That commit
 * has the same versions at every revision of the view, except at revisions that have been compacted
 * meanwhile.
 */
export class ThreadList {
  readonly #parts: ThreadListParts;
  #slices = 0;
  #slot: ThreadSlot<ListRequest, ListReply> | undefined;
  #file: { readonly commit: FileCommit; readonly compactRevision: number } | undefined;

  constructor(parts: ThreadListParts) {
    this.#parts = parts;
  }

  /** The most that a slice adds, apart from the entry that crosses it. */
  get sliceBytes(): number {
    return this.#parts.bounds.bytesMax * limits.threads.sliceScale.bytes;
  }

  /** Whether the next slice of this query can go to a thread. If not, a later one may. */
  takes({ revision }: ScanQuery): boolean {
    // A thread is no faster than an event loop that has nothing else to do.
    const { alone, besideOthers } = limits.threads.listSlicesMin;
    const slicesMin = this.#parts.isAlone() ? alone : besideOthers;
    if (++this.#slices >= slicesMin && this.#slot === undefined) this.#begin();
    const file = this.#file;
    return this.#slot?.isReady === true && file !== undefined && revision >= file.compactRevision;
  }

  /** Call it after `takes` has returned true. Resolves with undefined if the thread has ended. */
  async read(query: ScanQuery): Promise<ScanPart | undefined> {
    const { commit } = this.#file as { commit: FileCommit };
    const keysMax = this.#parts.bounds.keysMax * limits.threads.sliceScale.keys;
    const length = Math.ceil(this.sliceBytes / lentBufferBytes);
    const buffers = Array.from({ length }, () => memoryOf(borrowBuffer()));
    // Entries do not fill a buffer to its end.
    const bytesMax = (this.sliceBytes * 31) / 32;
    const reply = await this.#slot?.run({ commit, query, keysMax, bytesMax, buffers }, buffers);
    if (reply === undefined) return undefined;
    for (const buffer of reply.unused) returnBuffer(Buffer.from(buffer));
    for (const chunk of reply.lent) lendUntil(chunk, Buffer.from(chunk.buffer));
    return reply.part;
  }

  /** Call it before the pin closes, with no slice under way. */
  close(): void {
    this.#slot?.leave();
  }

  #begin(): void {
    const { threads, pin, compactRevision } = this.#parts;
    this.#slot = threads.slot(listTask);
    if (this.#slot === undefined) return;
    void pin.laterCommit?.().then((commit) => {
      this.#file = commit && { commit, compactRevision: compactRevision() };
    });
  }
}
