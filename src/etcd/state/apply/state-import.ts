import { assert } from '../../../base/assert.ts';
import { emptyBytes } from '../../../base/bytes.ts';
import { CopyingCursor, type PlacedCursor } from '../../../base/cursor.ts';
import { limits } from '../../config/limits.ts';
import type { Backend, Bucket } from '../../storage/backend/backend.ts';
import { attachKey, detachKey } from '../../storage/backend/lease-keys.ts';
import { authRecordKey } from '../auth/auth-record.ts';
import { historyHeaderBytesMax, writeHistoryHeader } from '../mvcc/history-record.ts';
import { IndexUpdate } from '../mvcc/index-record.ts';
import { KeyIndex } from '../mvcc/key-index.ts';
import { KeyValueOffsets } from '../mvcc/key-value.ts';
import { historyKey, parseEtcdRevisionKey, writeHistoryKey } from '../mvcc/revision.ts';
import { type ImportTarget, SeenKeys, TxnTarget } from './import-target.ts';
import { isKeyedByName, verbatimBuckets } from './state-transfer.ts';

/** etcd's buckets, read from a bbolt file. */
export interface BucketImport {
  buckets(): readonly string[];
  /** In ascending key order. */
  entries(bucket: string): Iterable<readonly [Uint8Array, Uint8Array]>;
  /** Yields the same entries as `entries`, but faster. */
  placed?(bucket: string): PlacedCursor;
}

export function placedEntries(source: BucketImport, bucket: string): PlacedCursor {
  return source.placed?.(bucket) ?? new CopyingCursor(source.entries(bucket));
}

/** The size of one import transaction. */
type ImportStep = { readonly records: number; readonly bytes: number };

/**
 * Fills an empty backend from etcd's buckets and makes it durable. This takes many transactions and
 * a crash leaves the backend unusable, so fill a second backend and then swap it in.
 */
export async function importBuckets(
  backend: Backend,
  source: BucketImport,
  yieldToLoop: () => Promise<void>,
): Promise<void> {
  const isEmpty = backend.read((txn) => txn.count('history', emptyBytes, undefined) === 0);
  assert(isEmpty, 'buckets are imported into an empty backend');
  const importer = new Importer(source);
  const seen = new SeenKeys();
  while (!importer.isDone) {
    backend.write((txn) =>
      importer.step(new TxnTarget(txn, importer.index, seen), limits.importStep),
    );
    // lmdb reuses freed pages only after a checkpoint (a sync of the store). Each step rewrites the
    // same pages, so the file would grow without one.
    await backend.checkpoint();
    await yieldToLoop();
  }
}

/** Reads etcd's buckets step by step into a store that was empty. */
export class Importer {
  readonly index = new KeyIndex(undefined);
  readonly #source: BucketImport;
  /** The buckets that are left, the current one first. Unknown buckets are skipped. */
  readonly #names: string[];
  #entries: PlacedCursor | undefined;
  /** The last record's revision; `#main` is −1 before the first. */
  #main = -1;
  #sub = 0;
  readonly #keyValue = new KeyValueOffsets();
  readonly #state = new IndexUpdate();
  readonly #historyKey = historyKey(0, 0);
  readonly #header = Buffer.alloc(historyHeaderBytesMax);

  constructor(source: BucketImport) {
    this.#source = source;
    this.#names = source.buckets().filter((name) => ['key', ...verbatimBuckets].includes(name));
  }

  get isDone(): boolean {
    return this.#names.length === 0;
  }

  step(target: ImportTarget, size: ImportStep): void {
    this.index.gathering(target.txn, () => this.#step(target, size));
  }

  #step(target: ImportTarget, size: ImportStep): void {
    const name = this.#names[0] as Bucket | 'key';
    this.#entries ??= placedEntries(this.#source, name);
    const entry = this.#entries;
    for (let i = 0, bytes = 0; i < size.records && bytes < size.bytes; i++) {
      if (!entry.next()) {
        this.#names.shift();
        this.#entries = undefined;
        return;
      }
      this.#put(target, name, entry);
      bytes += entry.end - entry.keyStart;
    }
  }

  /** Adds the bucket and key to an error, so that the damaged entry can be found in the file. */
  #put(target: ImportTarget, bucket: Bucket | 'key', entry: PlacedCursor): void {
    try {
      if (bucket === 'key') this.#putRecord(target, entry);
      else putPlain(target, bucket, entry);
    } catch (cause) {
      const name = Buffer.from(entry.bytes.subarray(entry.keyStart, entry.valueStart));
      throw new Error(`bucket ${bucket}, entry ${name.toString('hex', 0, 64)}`, { cause });
    }
  }

  /** Records come in revision order, so a key's index entry always has its newest one so far. */
  #putRecord(target: ImportTarget, { bytes, keyStart, valueStart, end }: PlacedCursor): void {
    const { main, sub, tombstone } = parseEtcdRevisionKey(bytes, keyStart, valueStart);
    if (main < this.#main || (main === this.#main && sub <= this.#sub)) {
      throw new Error('the revisions do not ascend');
    }
    this.#main = main;
    this.#sub = sub;
    const found = this.#keyValue;
    found.read(bytes, valueStart, end);
    // `etcdutl snapshot restore --bump-revision` writes a keyless record, which is not indexed.
    const hasKey = found.keyEnd > found.keyStart;
    const state = this.#state;
    if (hasKey) target.readIndex(bytes, found.keyStart, found.keyEnd, state);
    else state.read(undefined);
    const { main: oldMain, sub: oldSub, tombstone: wasTombstone, lease: oldLease } = state;
    state.addVersion(main, sub, -1);
    const headerBytes = writeHistoryHeader(
      this.#header,
      0,
      main,
      tombstone,
      oldMain,
      oldSub,
      wasTombstone,
      state.jumpMain,
      state.jumpSub,
    );
    writeHistoryKey(this.#historyKey, main, sub);
    target.appendHistory(this.#historyKey, this.#header, headerBytes, bytes, valueStart, end);
    if (!hasKey) return;
    const newLease = tombstone ? 0n : found.lease;
    state.tombstone = tombstone;
    state.createRevision = tombstone ? 0 : found.createRevision;
    state.version = tombstone ? 0 : found.version;
    state.lease = newLease;
    target.putIndex(bytes, found.keyStart, found.keyEnd, state.encode(), wasTombstone);
    if (oldLease === newLease) return;
    const key = bytes.subarray(found.keyStart, found.keyEnd);
    if (oldLease !== 0n) detachKey(target.txn, oldLease, key);
    if (newLease !== 0n) attachKey(target.txn, newLease, key);
  }
}

function putPlain({ txn }: ImportTarget, bucket: Bucket, entry: PlacedCursor): void {
  const key = entry.bytes.subarray(entry.keyStart, entry.valueStart);
  const value = entry.bytes.subarray(entry.valueStart, entry.end);
  txn.put(bucket, isKeyedByName(bucket) ? authRecordKey(key) : key, value);
}
