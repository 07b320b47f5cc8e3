/**
 * `node test/bench/bulk-load.ts`: the processor time in which a million sorted records of 300 bytes
 * fill a synced store, by writing lmdb's pages and by the binding's fastest way, appending.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { open as openFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { open } from 'lmdb';
import { silentLog } from '../../src/base/log.ts';
import { NewStore } from '../../src/etcd/storage/backend/bulk-load/new-store.ts';
import { LmdbBackend } from '../../src/etcd/storage/backend/lmdb/lmdb-backend.ts';
import { nodeDisk } from '../../src/etcd/storage/file-system/node-disk.ts';

const [steps, recordsPerStep] = [100, 10_000];
const key = Buffer.alloc(12);
const record = Buffer.alloc(300, 'v');

function eachKey(step: number, add: () => void): void {
  for (let at = step * recordsPerStep; at < (step + 1) * recordsPerStep; at++) {
    key.writeUInt32BE(at, 4);
    add();
  }
}

async function pages(dir: string): Promise<void> {
  await (await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog })).close();
  const store = await NewStore.open(nodeDisk, dir);
  const tree = store.newTree('history');
  for (let step = 0; step < steps; step++) {
    eachKey(step, () => tree.add(key, 0, key.length, record, 0, record.length));
    await store.flush();
  }
  store.setRoot('history', tree.finish());
  await store.finish(true, false);
  await store.close();
}

async function appends(dir: string): Promise<void> {
  const binary = { keyEncoding: 'binary', encoding: 'binary' } as const;
  const unsynced = { noSync: true, overlappingSync: false, noMemInit: true };
  const root = open({ path: dir, mapSize: 2 ** 32, ...binary, ...unsynced });
  for (let step = 0; step < steps; step++)
    root.transactionSync(() => eachKey(step, () => root.putSync(key, record, { append: true })));
  await root.close();
  await using file = await openFile(`${dir}/data.mdb`, 'r+');
  await file.sync();
}

for (const load of [pages, appends, pages, appends]) {
  const dir = mkdtempSync(`${tmpdir()}/etcdts-bulk-load-`);
  const before = process.cpuUsage();
  await load(dir);
  const { user, system } = process.cpuUsage(before);
  console.log(`${load.name}: ${((user + system) / steps / recordsPerStep).toFixed(2)} µs a record`);
  rmSync(dir, { recursive: true });
}
