import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { rounds } from '../../../test/support/rounds.ts';
import { testSeed } from '../../../test/support/seed.ts';
import { MemoryBackend } from '../../../test/support/storage/memory-backend.ts';
import { makeSampleState, openState } from '../../../test/support/storage/sample-state.ts';
import { emptyBytes, utf8Bytes } from '../../base/bytes.ts';
import { yieldToLoop } from '../../base/end-of-turn.ts';
import { silentLog } from '../../base/log.ts';
import { seededRandom } from '../../base/random.ts';
import { encodeKeyValue } from '../../proto/generated/mvccpb.ts';
import { checkDir } from '../db/damage/check.ts';
import { Findings } from '../db/damage/findings.ts';
import { LmdbFile } from '../db/damage/lmdb-file.ts';
import { checkStructure } from '../db/damage/lmdb-structure.ts';
import {
  type Backend,
  backendKeyBytesMax,
  buckets,
  type Entry,
} from '../storage/backend/backend.ts';
import { BulkLoad } from '../storage/backend/bulk-load/bulk-load.ts';
import { withChecksums } from '../storage/backend/checksums/checked-backend.ts';
import { indexRoom, keyCrcOf, seal } from '../storage/backend/checksums/record-checksum.ts';
import { dataName } from '../storage/backend/lmdb/prepare-file.ts';
import { ValueRef } from '../storage/backend/value-ref.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { type BucketImport, importBuckets } from './apply/state-import.ts';
import { exportBuckets } from './apply/state-transfer.ts';
import { fillState } from './fill-state.ts';
import { etcdRevisionKey } from './mvcc/revision.ts';

const seed = testSeed();
const root = mkdtempSync(`${tmpdir()}/fill-state-`);
after(() => rmSync(root, { recursive: true }));
const newDir = (): string => mkdtempSync(`${root}/`);
const common = { disk: nodeDisk, log: silentLog };

function contents(backend: Backend): string[] {
  return backend.read((txn) =>
    buckets
      .filter((bucket) => bucket !== 'local' && bucket !== 'checksums')
      .flatMap((bucket) =>
        Array.from(txn.range(bucket, emptyBytes, undefined), (entry) =>
          [bucket, ...entry.map((bytes) => hash('sha1', bytes))].join(),
        ),
      ),
  );
}

function newMemoryStore(): Backend {
  return withChecksums(Object.assign(new MemoryBackend(), { hasChecksums: true }));
}

function sourceOf(entries: Readonly<Record<string, readonly Entry[]>>): BucketImport {
  return { buckets: () => Object.keys(entries), entries: (name) => entries[name] ?? [] };
}

function puts(count: number, valueBytes: number): Entry[] {
  const value = new Uint8Array(valueBytes);
  return Array.from({ length: count }, (_, i) => [
    etcdRevisionKey(i + 2, 0, false),
    encodeKeyValue({ key: utf8Bytes(`${i % 7}`), value, createRevision: 2, version: 1 }),
  ]);
}

function assertSoundTrees(dir: string): void {
  const file = new LmdbFile(`${dir}/${dataName}`);
  const findings = new Findings();
  checkStructure(file, file.metas[0] ?? assert.fail('no meta page'), findings);
  file.close();
  assert.deepEqual(findings.described, [], `seed ${seed}`);
}

async function assertLikeImported(source: BucketImport, heldBytesMax: number): Promise<string> {
  const expected = newMemoryStore();
  await importBuckets(expected, source, yieldToLoop);
  const path = newDir();
  const found = await fillState({ ...common, path, heldBytesMax }, source, contents);
  assert.deepEqual(found, contents(expected), `seed ${seed}, ${heldBytesMax} bytes`);
  return path;
}

test('a store is the same wherever the bulk load runs out of memory', async () => {
  const dir = newDir();
  await makeSampleState(dir, seed);
  const sample = await openState(dir);
  const exported = exportBuckets(sample.latest).buckets;
  const source = sourceOf(Object.fromEntries(exported.map((b) => [b.name, [...b.entries()]])));
  await sample.close();
  for (const heldBytesMax of [0, 1, 20_000, 2 ** 26]) {
    const { findings } = await checkDir(await assertLikeImported(source, heldBytesMax), '');
    assert.deepEqual(findings.described, [], `seed ${seed}`);
  }
  assertSoundTrees(await assertLikeImported(sourceOf({ key: puts(1_200, 10) }), 1));
});

test('keys that are updated, leased and deleted across many spills end as in an import', async () => {
  const random = seededRandom(seed);
  const versions = new Map<string, number>();
  const records = Array.from({ length: 6_000 }, (_, i): Entry => {
    const name = `k${random.below(1_500)}`.padEnd(random.below(200) === 0 ? 2_500 : 1, '.');
    const [key, version] = [utf8Bytes(name), (versions.get(name) ?? 0) + 1];
    const isDeleted = version > 1 && random.below(4) === 0;
    versions.set(name, isDeleted ? 0 : version);
    const lease = BigInt(random.below(3));
    const fields = isDeleted ? { key } : { key, value: key, createRevision: 2, version, lease };
    return [etcdRevisionKey(i + 2, 0, isDeleted), encodeKeyValue(fields)];
  });
  assertSoundTrees(await assertLikeImported(sourceOf({ key: records }), 1));
});

test('pages are not overwritten while a slow disk still reads them', async () => {
  const source = sourceOf({ key: puts(60, 300_000) });
  const disk = beforeWrites(async () => {
    for (let turn = 0; turn < 20; turn++) await yieldToLoop();
  });
  const expected = newMemoryStore();
  await importBuckets(expected, source, yieldToLoop);
  const found = await fillState({ ...common, disk, path: newDir() }, source, contents);
  assert.deepEqual(found, contents(expected));
});

test('any write that fails ends the load with its error', async () => {
  const source = sourceOf({ key: puts(40, 300_000) });
  for (const failing of [1, 2, 3]) {
    let writes = 0;
    const disk = beforeWrites(async () => {
      if (++writes === failing) throw new Error('no space left');
    });
    const filling = fillState({ ...common, disk, path: newDir() }, source, contents);
    await assert.rejects(filling, /no space left/);
  }
});

test('a revision that occurs twice is refused by name', async () => {
  const source = sourceOf({ key: [...puts(1, 1), ...puts(1, 1)] });
  const filling = fillState({ ...common, path: newDir() }, source, contents);
  await assert.rejects(filling, /bucket key, entry 00000000000000025f/);
});

test('lmdb finds, changes and deletes the entries of loaded trees of any shape', async (t) => {
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  for (let round = 0; round < 2 + rounds(8); round++) {
    // The longest keys make the deepest trees; values straddle the limits of a node and a page.
    const keyBytes = (): number => (round % 2 === 0 ? 0 : random.below(backendKeyBytesMax - 8));
    const entries = Array.from({ length: 1 + random.below(round % 3 === 2 ? 9 : 300) }, (_, i) => {
      const key = Buffer.from(`${random.below(99)}/${i}`.padEnd(backendKeyBytesMax - keyBytes()));
      const edge = [5, 2_023 - key.length, 4_069][random.below(3)] as number;
      const value = Buffer.alloc(edge + random.below(8), i).fill(indexRoom.flag, 0, 1);
      seal('index', keyCrcOf(key), value, 0, value.length);
      return [key, value] as const;
    });
    const dir = newDir();
    await (await openState(dir)).close();
    const load = await BulkLoad.open(nodeDisk, dir, 2 ** 22);
    for (const [key, value] of entries) {
      load.index.find(key, 0, key.length, new ValueRef());
      load.index.set(key, 0, key.length, value);
    }
    await load.finish(yieldToLoop);
    await load.close();
    assertSoundTrees(dir);
    const backend = await openState(dir);
    for (const [key, value] of entries) {
      assert.ok(value.equals(backend.latest.get('index', key) ?? key), `seed ${seed}`);
      const other = Buffer.alloc(random.below(2) === 0 ? value.length : random.below(5_000));
      const isDeleted = random.below(3) > 0;
      backend.write((txn) => (isDeleted ? txn.delete('index', key) : txn.put('index', key, other)));
    }
    await backend.close();
    assertSoundTrees(dir);
    rmSync(dir, { recursive: true });
  }
});

function beforeWrites(hook: () => Promise<void>): Disk {
  const open: Disk['open'] = async (path, mode) => {
    const file = await nodeDisk.open(path, mode);
    const write = file.write.bind(file);
    file.write = async (bytes, position) => {
      // Only the load's batches of pages are so large.
      if (bytes.length > 2 ** 20) await hook();
      await write(bytes, position);
    };
    return file;
  };
  return { ...nodeDisk, open };
}
