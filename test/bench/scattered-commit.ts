/**
 * Times commits of large values into a fresh store, and into one whose free pages are scattered:
 *
 *   node test/bench/scattered-commit.ts
 *
 * It prints one line of JSON. Every commit has 1 MiB, at which a member commits its history.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { silentLog } from '../../src/base/log.ts';
import { LmdbBackend } from '../../src/etcd/storage/backend/lmdb/lmdb-backend.ts';
import { nodeDisk } from '../../src/etcd/storage/file-system/node-disk.ts';
import { percentile } from '../support/percentile.ts';

const mib = 1024 * 1024;
const value = Buffer.alloc(20_000, 'v');
const valuesPerCommit = Math.floor(mib / value.length);
const commits = 200;
/** As often as a member that writes 10 MiB a second. */
const commitsPerCheckpoint = 10;
const scatteredPages = 60_000;

function keyOf(number: number): Buffer {
  const key = Buffer.alloc(4);
  key.writeUInt32BE(number);
  return key;
}

/** Frees every second value of one page, in steps like those of a compaction. */
async function scatter(store: LmdbBackend): Promise<void> {
  const inSteps = (count: number, write: (from: number, to: number) => void): void => {
    for (let from = 0; from < count; from += 400) write(from, from + 400);
  };
  inSteps(2 * scatteredPages, (from, to) =>
    store.write((txn) => {
      for (let i = from; i < to; i++) txn.append('history', keyOf(i), value.subarray(0, 3_000));
    }),
  );
  inSteps(scatteredPages, (from, to) =>
    store.write((txn) => {
      for (let i = from; i < to; i++) txn.delete('history', keyOf(2 * i));
    }),
  );
  await store.checkpoint();
}

/** The mean includes the work between commits, such as sorting the free list. */
async function measure(prepare: (store: LmdbBackend) => Promise<void>) {
  const dir = mkdtempSync(`${tmpdir()}/etcdts-scattered-`);
  const store = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });
  try {
    await prepare(store);
    const beforeBytes = store.sizeBytes();
    const times: number[] = [];
    let next = 2 * scatteredPages;
    for (let commit = 1; commit <= commits; commit++) {
      const startMs = performance.now();
      store.write((txn) => {
        for (let i = 0; i < valuesPerCommit; i++) txn.append('history', keyOf(next++), value);
      });
      times.push(performance.now() - startMs);
      if (commit % commitsPerCheckpoint === 0) await store.checkpoint();
    }
    return {
      meanMs: times.reduce((sum, ms) => sum + ms) / commits,
      medianMs: percentile(times, 0.5, 'upper'),
      worstMs: percentile(times, 1),
      grownMib: (store.sizeBytes() - beforeBytes) / mib,
    };
  } finally {
    await store.close();
    rmSync(dir, { recursive: true });
  }
}

const scattered = await measure(scatter);
const fresh = await measure(async () => {});
const result = { fresh, scattered, ratio: scattered.meanMs / fresh.meanMs };
console.log(
  JSON.stringify(result, (_, it: unknown) => (typeof it === 'number' ? Number(it.toFixed(2)) : it)),
);
