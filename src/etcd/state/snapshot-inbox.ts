import { equalBytes } from '../../base/bytes.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import type { BboltFile } from '../storage/snap/bbolt-reader.ts';
import { writeChunks } from '../storage/snap/snapshot-file.ts';
import { readApplied } from './apply/applied-index.ts';
import type { Machine } from './machine.ts';
import { finishedCompactKey } from './mvcc/compaction.ts';
import { parseEtcdRevisionKey } from './mvcc/revision.ts';
import type { StateMeter } from './state-meter.ts';
import { estimateStoreBytes } from './store-size.ts';

type InboxOptions = Machine & { readonly dir: DataDir; readonly meter?: StateMeter };

/**
 * The free space that a refused snapshot needed. Until `untilMs`, the next snapshot is assumed to
 * need as much.
 */
type Shortage = { readonly neededBytes: number; readonly untilMs: number };

/**
 * Stores the databases that a leader sends. It keeps a database only if it is intact and the volume
 * has room to load it, because a member that has acknowledged a snapshot cannot go back.
 */
export class SnapshotInbox {
  readonly #options: InboxOptions;
  #shortage: Shortage | undefined;

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the database is durable and checked; otherwise it leaves no file. The present
   * state's `stateBytes` count as room for the load, because that state is removed first. Returns
   * the room that the load leaves.
   */
  async store(
    index: number,
    chunks: AsyncIterable<Uint8Array>,
    stateBytes: number,
    signal: AbortSignal,
  ): Promise<number> {
    const { dir, disk, stores, clock, meter } = this.#options;
    const path = dir.receivedDatabase(index);
    const freeBytes = await stores.freeBytes(dir.snap);
    // The leader retries again and again, so refuse before it has sent the whole database.
    const shortage = this.#shortage;
    if (shortage && clock.monotonicMs() < shortage.untilMs && freeBytes < shortage.neededBytes) {
      throw this.#noRoom(shortage.neededBytes, freeBytes);
    }
    const fitting = this.#whileRoom(chunks, signal);
    if (meter === undefined) await writeChunks(disk, path, fitting);
    else await meter.received((syncing) => writeChunks(disk, path, fitting, syncing));
    try {
      const { neededBytes, roomBytes } = await this.measure(index, stateBytes, signal);
      if (roomBytes < neededBytes) throw this.#refuse(neededBytes, roomBytes);
      return roomBytes - neededBytes;
    } catch (error) {
      await disk.remove(path);
      throw error;
    }
  }

  /** A sender does not announce the size, so the room is checked as the bytes come. */
  async *#whileRoom(
    chunks: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const { dir, stores, limits } = this.#options;
    const { spareBytes, stepBytes } = limits.snapshotRoom;
    let writtenBytes = 0;
    let checkedBytes = 0;
    for await (const chunk of untilAborted(chunks, signal)) {
      if (writtenBytes + chunk.length > checkedBytes) {
        const leftBytes = await stores.freeBytes(dir.snap);
        const neededBytes = chunk.length + spareBytes;
        if (leftBytes < neededBytes) {
          throw this.#refuse(writtenBytes + neededBytes, writtenBytes + leftBytes);
        }
        checkedBytes = writtenBytes + stepBytes;
      }
      writtenBytes += chunk.length;
      yield chunk;
    }
  }

  /**
   * Reads all of a stored database, and throws if it is unusable. Both of the returned sizes
   * include the database's own file.
   */
  async measure(
    index: number,
    stateBytes: number,
    signal: AbortSignal,
  ): Promise<{ neededBytes: number; roomBytes: number }> {
    const { dir, stores, turns, limits } = this.#options;
    const file = stores.openBbolt(dir.receivedDatabase(index));
    try {
      const { appliedIndex, compactRevision } = marksOf(file);
      // Raft continues from the snapshot's index, and the state from the database's, so they must
      // match.
      if (appliedIndex !== index) {
        throw new Error(`the snapshot of index ${index} has a database of index ${appliedIndex}`);
      }
      const storeBytes = await estimateStoreBytes(file, compactRevision, async () => {
        await turns.yieldToLoop();
        signal.throwIfAborted();
      });
      return {
        neededBytes: file.sizeBytes + storeBytes - stateBytes + limits.snapshotRoom.spareBytes,
        roomBytes: file.sizeBytes + (await stores.freeBytes(dir.snap)),
      };
    } finally {
      file.close();
    }
  }

  #refuse(neededBytes: number, freeBytes: number): Error {
    const { clock, limits } = this.#options;
    this.#shortage = { neededBytes, untilMs: clock.monotonicMs() + limits.snapshotRoom.refusedMs };
    return this.#noRoom(neededBytes, freeBytes);
  }

  #noRoom(neededBytes: number, freeBytes: number): Error {
    return new Error(
      `the leader's snapshot needs at least ${humanBytes(neededBytes)} on the volume of ` +
        `${this.#options.dir.root}, and ${humanBytes(freeBytes)} are free: enlarge the volume, ` +
        'or compact the cluster',
    );
  }
}

function marksOf(file: BboltFile): { appliedIndex: number; compactRevision: number } {
  const meta = [...file.entries('meta')];
  const get = (_bucket: string, key: Uint8Array): Uint8Array | undefined =>
    meta.find(([name]) => equalBytes(name, key))?.[1];
  const finished = get('meta', finishedCompactKey);
  return {
    appliedIndex: readApplied({ get }).index,
    compactRevision: finished === undefined ? -1 : parseEtcdRevisionKey(finished).main,
  };
}

/** Throws as soon as the signal aborts, also while the sender is silent. */
async function* untilAborted<T>(items: AsyncIterable<T>, signal: AbortSignal): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]();
  for (;;) {
    signal.throwIfAborted();
    const next = Promise.withResolvers<IteratorResult<T>>();
    const abort = (): void => next.reject(signal.reason);
    signal.addEventListener('abort', abort);
    iterator.next().then(next.resolve, next.reject);
    const step = await next.promise.finally(() => signal.removeEventListener('abort', abort));
    if (step.done === true) return;
    yield step.value;
  }
}
