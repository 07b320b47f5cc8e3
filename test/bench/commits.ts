/**
 * `node test/bench/commits.ts`: the processor time in which the changes of one put reach lmdb, by
 * our commit instructions and by the binding's `batch`. A put adds a record of 300 bytes to the
 * history, and rewrites one of 10,000 keys in the index.
 */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { open } from 'lmdb';
import { silentLog } from '../../src/base/log.ts';
import type { Changes } from '../../src/etcd/storage/backend/backend.ts';
import { LmdbBackend } from '../../src/etcd/storage/backend/lmdb/lmdb-backend.ts';
import { dataName } from '../../src/etcd/storage/backend/lmdb/prepare-file.ts';
import {
  ChunkPool,
  PendingWrites,
} from '../../src/etcd/storage/backend/write-behind/pending-writes.ts';
import { nodeDisk } from '../../src/etcd/storage/file-system/node-disk.ts';

const [commits, putsPerCommit] = [100, 3_000];
const record = Buffer.alloc(300, 'v');

type Store = {
  commit(changes: Changes): Promise<unknown>;
  /** Lets lmdb reuse freed pages, as a member's checkpoints do. */
  checkpoint?(): Promise<void>;
  close(): Promise<void>;
};

async function ours(dir: string): Promise<Store> {
  const store = await LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog, isSynced: false });
  return {
    commit: (changes) => store.commit([changes]),
    checkpoint: () => store.checkpoint(),
    close: () => store.close(),
  };
}

async function batched(dir: string): Promise<Store> {
  const binary = { keyEncoding: 'binary', encoding: 'binary' } as const;
  const unsynced = { noSync: true, overlappingSync: false, eventTurnBatching: false };
  const file = { path: `${dir}/${dataName}`, noSubdir: true, mapSize: 2 ** 32 };
  const root = open({ ...file, ...binary, ...unsynced, noMemInit: true });
  const [history, index] = [root.openDB('history', binary), root.openDB('index', binary)];
  const commit = (changes: Changes) =>
    root.batch(() =>
      changes.forEach(({ bucket, key, keyStart, keyLength, value, valueStart, valueLength }) => {
        void (bucket === 'history' ? history : index).put(
          key.subarray(keyStart, keyStart + keyLength),
          value?.subarray(valueStart, valueStart + valueLength),
        );
      }),
    );
  return { commit, close: () => root.close() };
}

function putsOf(commit: number): Changes {
  const writes = new PendingWrites(new ChunkPool(0));
  for (let put = commit * putsPerCommit; put < (commit + 1) * putsPerCommit; put++) {
    const revision = Buffer.alloc(12);
    revision.writeUInt32BE(put, 4);
    writes.append('history', revision, record);
    writes.set('index', Buffer.from(`/registry/key-${(put * 7_919) % 10_000}`), revision);
  }
  return writes;
}

for (const openStore of [ours, batched, ours, batched]) {
  const dir = mkdtempSync(`${tmpdir()}/etcdts-commits-`);
  const store = await openStore(dir);
  let micros = 0;
  for (let commit = 0; commit < commits; commit++) {
    const changes = putsOf(commit);
    const before = process.cpuUsage();
    await store.commit(changes);
    const { user, system } = process.cpuUsage(before);
    micros += user + system;
    await store.checkpoint?.();
  }
  const bytes = statSync(`${dir}/${dataName}`).blocks * 512;
  const [cpu, mib] = [micros / commits / putsPerCommit, bytes / 2 ** 20];
  console.log(`${openStore.name}: ${cpu.toFixed(2)} µs a put, ${mib.toFixed(0)} MiB on disk`);
  await store.close();
  rmSync(dir, { recursive: true });
}
