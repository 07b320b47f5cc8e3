import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { dirname } from 'node:path';
import { equalBytes } from '../../../base/bytes.ts';
import { noProgress } from '../../../base/progress.ts';
import type { Disk } from '../file-system/disk.ts';
import { SyncBehind } from '../file-system/sync-behind.ts';

/**
 * A snapshot as `etcdctl snapshot save` writes it, and as the Snapshot RPC streams it:
 *
 *     | bbolt file, a multiple of 4096 bytes | SHA-256 of it, 32 bytes |
 *
 * A file whose size is 32 more than a multiple of 512 has the trailer; a bare database does not.
 */
export const TRAILER_BYTES = 32;
const SECTOR_BYTES = 512;
const HASH_STEP_BYTES = 1024 * 1024;
const SYNC_STEP_BYTES = 4 * 1024 * 1024;

export type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** The chunks of a database, then the trailer. */
export async function* withTrailer(chunks: Chunks): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  for await (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}

/**
 * Writes chunks to a file that gets its name only once it is complete and durable. A crash leaves
 * at most `<path>.part`. `syncing` is called before the last sync, and the function that it returns
 * is called after that sync.
 */
export async function writeChunks(
  disk: Disk,
  path: string,
  chunks: Chunks,
  syncing: () => () => void = () => () => {},
): Promise<number> {
  const temporary = `${path}.part`;
  // Never write through a planted link, or inherit the permissions of an existing file.
  await disk.remove(temporary);
  const file = await disk.open(temporary, 'create');
  const writes = new SyncBehind(file, disk.share);
  const writer = new BatchWriter(writes);
  try {
    for await (const chunk of chunks) await writer.add(chunk);
    await writer.end();
    const synced = syncing();
    await file.sync();
    synced();
    await file.close();
  } catch (error) {
    // The sender died or the disk is full; a partial database is useless.
    await writes.settled();
    await file.close();
    await disk.remove(temporary);
    throw error;
  }
  try {
    await disk.rename(temporary, path);
  } catch (error) {
    await disk.remove(temporary);
    throw error;
  }
  await disk.syncDir(dirname(path));
  return writer.bytes;
}

/** Collects chunks in one buffer while the other buffer is being written. Await each call. */
class BatchWriter {
  bytes = 0;
  readonly #writes: SyncBehind;
  #filling = Buffer.alloc(0);
  #taken = Buffer.alloc(0);
  #filledBytes = 0;

  constructor(writes: SyncBehind) {
    this.#writes = writes;
  }

  /** Copies the chunk. An idle disk gets it at once. */
  async add(chunk: Uint8Array): Promise<void> {
    for (let at = 0; at < chunk.length; ) {
      // The buffers' pages are taken from the system only as they fill.
      if (this.#filling.length === 0) this.#filling = Buffer.allocUnsafeSlow(SYNC_STEP_BYTES);
      const room = SYNC_STEP_BYTES - (this.bytes % SYNC_STEP_BYTES);
      const part = chunk.subarray(at, at + room);
      this.#filling.set(part, this.#filledBytes);
      this.#filledBytes += part.length;
      this.bytes += part.length;
      at += part.length;
      if (part.length === room || !this.#writes.isWriting) await this.#send();
    }
  }

  async end(): Promise<void> {
    if (this.#filledBytes > 0) await this.#send();
    await this.#writes.end();
  }

  async #send(): Promise<void> {
    await this.#writes.ready();
    const batch = this.#filling.subarray(0, this.#filledBytes);
    [this.#filling, this.#taken, this.#filledBytes] = [this.#taken, this.#filling, 0];
    this.#writes.start(batch, this.bytes - batch.length, this.bytes % SYNC_STEP_BYTES === 0);
  }
}

export type SnapshotCheck =
  | { readonly kind: 'right'; readonly databaseBytes: number }
  | { readonly kind: 'no-trailer'; readonly databaseBytes: number }
  | { readonly kind: 'wrong'; readonly expected: string; readonly found: string };

/** Compares the trailer of a snapshot file with its contents, which `progress` counts. */
export async function checkTrailer(
  disk: Disk,
  path: string,
  progress = noProgress,
): Promise<SnapshotCheck> {
  const file = await disk.open(path, 'read');
  try {
    const size = await file.size();
    if (size % SECTOR_BYTES !== TRAILER_BYTES) return { kind: 'no-trailer', databaseBytes: size };
    const databaseBytes = size - TRAILER_BYTES;
    const hash = createHash('sha256');
    progress.begin('checking the hash', databaseBytes, 'bytes');
    // One buffer is hashed while the other is being read.
    let [ready, next] = [Buffer.alloc(HASH_STEP_BYTES), Buffer.alloc(HASH_STEP_BYTES)];
    let count = await file.read(ready.subarray(0, databaseBytes), 0);
    for (let at = count; count > 0; at += count) {
      const reading = file.read(next.subarray(0, databaseBytes - at), at);
      hash.update(ready.subarray(0, count));
      progress.advance(count);
      count = await reading;
      [ready, next] = [next, ready];
    }
    const found = hash.digest();
    const expected = Buffer.alloc(TRAILER_BYTES);
    await file.read(expected, databaseBytes);
    if (equalBytes(expected, found)) return { kind: 'right', databaseBytes };
    return { kind: 'wrong', expected: expected.toString('hex'), found: found.toString('hex') };
  } finally {
    await file.close();
  }
}

/** Runs `checkTrailer` on a thread of its own, which takes 30 ms to start and about 15 MB. */
export async function checkTrailerInWorker(path: string): Promise<SnapshotCheck> {
  const { Worker } = process.getBuiltinModule('node:worker_threads');
  // The thread's file has this file's extension: .ts in a checkout, .js in the bundle.
  const file = `./trailer-thread.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`;
  const thread = new Worker(new URL(file, import.meta.url), { workerData: path });
  const [check] = await once(thread, 'message');
  return check as SnapshotCheck;
}
