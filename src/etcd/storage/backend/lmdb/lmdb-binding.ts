/** Loads the npm package `lmdb`, and opens a file and its tables with it. */
import { createRequire } from 'node:module';
import type { open, RootDatabase, RootDatabaseOptionsWithPath } from 'lmdb';
import { assert } from '../../../../base/assert.ts';
import { limits } from '../../../config/limits.ts';
import { type Bucket, buckets } from '../backend.ts';
import { bucketNumber } from '../write-behind/pending-writes.ts';
import { loadedSlotsMax } from './free-list.ts';
import type { WriterThread } from './lmdb-commit.ts';
import { type OpenNeeds, prepareOpen } from './lmdb-open.ts';
import { type Db, type Dbs, pooledCopy } from './lmdb-txn.ts';
import { fileMode, pageBytes } from './prepare-file.ts';
import type { SharedReader } from './shared-reader.ts';

const requireHere = createRequire(import.meta.url);
/** The package's CommonJS build is one file, and loads in half the time of its modules. */
export const {
  open: openLmdb,
  ABORT,
  nativeAddon,
} = requireHere('lmdb') as {
  open: typeof open;
  ABORT: object;
  nativeAddon: { getAddress(memory: ArrayBufferLike): number; lmdbError(status: number): void };
};
export const bindingEntry = requireHere.resolve('lmdb');

/** Parts of the package `lmdb` (the binding) that its type declarations leave out. */
export type Internals = SharedReader & {
  env: {
    info(): { lastPageNumber: number; mapSize: number };
    startWriting(address: number, ended: (status: number) => void): void;
  };
  db: {
    dbi: number;
    stat(): { treeBranchPageCount: number; treeLeafPageCount: number; overflowPages: number };
  };
};

export function openRoot(path: string, needs: OpenNeeds): RootDatabase<Uint8Array, Uint8Array> {
  return openLmdb<Uint8Array, Uint8Array>({
    readOnly: needs.readOnly === true,
    path,
    noSubdir: true,
    noSync: true,
    overlappingSync: false,
    // Unused parts of pages would otherwise carry freed memory, such as passwords, into the file.
    noMemInit: false,
    maxFreeSpaceToLoad: loadedSlotsMax,
    eventTurnBatching: false,
    maxDbs: buckets.length + 2,
    maxReaders: limits.storeReadersMax,
    pageSize: pageBytes,
    mapSize: prepareOpen(path, needs),
    permissionsMode: fileMode,
    keyEncoding: 'binary',
    encoding: 'binary',
  } as RootDatabaseOptionsWithPath);
}

/**
 * Returns the transaction id of the oldest pin or cursor. Each row of lmdb's reader list is
 * `process thread transaction`.
 */
export function oldestReader(root: RootDatabase<Uint8Array, Uint8Array>): number {
  const rows = [...root.readerList().matchAll(/^ *\d+ [0-9a-f]+ (\d+)$/gm)];
  assert(rows.length > 0, "lmdb lists the checkpoint's reader");
  return Math.min(...rows.map(([, transaction]) => Number(transaction)));
}

export function openBuckets(root: RootDatabase<Uint8Array, Uint8Array>): Dbs {
  const opened: Partial<Record<Bucket, Db>> = {};
  for (const name of buckets) {
    opened[name] = root.openDB(name, {
      keyEncoding: 'binary',
      encoding: 'binary',
    }) as unknown as Db;
  }
  Object.assign(opened.history as Db, { decoderCopies: true, decoder: { decode: pooledCopy } });
  return opened as Dbs;
}

export function writingThread(root: RootDatabase<Uint8Array, Uint8Array>, dbs: Dbs): WriterThread {
  const numbers = buckets.map((name) => (dbs[name] as unknown as Internals).db.dbi);
  return {
    addressOf: (memory) => nativeAddon.getAddress(memory),
    start: (address, ended) => (root as unknown as Internals).env.startWriting(address, ended),
    databaseOf: (bucket) => numbers[bucketNumber(bucket)] as number,
  };
}
