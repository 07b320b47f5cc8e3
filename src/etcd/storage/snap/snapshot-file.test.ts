import assert from 'node:assert/strict';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { nodeDisk } from '../file-system/node-disk.ts';
import { checkTrailer, withTrailer, writeChunks } from './snapshot-file.ts';

const database = [Buffer.alloc(4096, 1), Buffer.alloc(8192, 2)];

async function newDisk(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDir('/d');
  await disk.syncDir('/');
  return disk;
}

test('a written snapshot passes its hash check, even after a power cut', async () => {
  const disk = await newDisk();
  assert.equal(await writeChunks(disk, '/d/a.db', withTrailer(database)), 12_288 + 32);
  disk.crash();
  assert.deepEqual(await checkTrailer(disk, '/d/a.db'), { kind: 'right', databaseBytes: 12_288 });
  assert.deepEqual(await disk.list('/d'), ['a.db']);
});

test('a large file is synced while it is written', async (t) => {
  const disk = await newDisk();
  const open = disk.open.bind(disk);
  const syncedMib: number[] = [];
  t.mock.method(disk, 'open', async (...args: Parameters<typeof open>) => {
    const file = await open(...args);
    t.mock.method(file, 'sync', async () => void syncedMib.push((await file.size()) / 2 ** 20));
    return file;
  });
  const chunks = Array.from({ length: 9 }, () => Buffer.alloc(2 ** 20));
  await writeChunks(disk, '/d/a.db', chunks);
  assert.deepEqual(syncedMib, [4, 8, 9]);
});

test('a write or a sync that fails once fails the whole file', async (t) => {
  for (const [method, nth] of [
    ['sync', 0],
    ['sync', 1],
    ['write', 0],
    ['write', 2],
  ] as const) {
    const disk = await newDisk();
    const open = disk.open.bind(disk);
    t.mock.method(disk, 'open', async (...args: Parameters<typeof open>) => {
      const file = await open(...args);
      const fail = () => Promise.reject(new Error('bad block'));
      t.mock.method(file, method).mock.mockImplementationOnce(fail, nth);
      return file;
    });
    await assert.rejects(writeChunks(disk, '/d/a.db', [Buffer.alloc(9 * 2 ** 20)]), /bad block/);
    assert.deepEqual(await disk.list('/d'), []);
  }
});

test('a source may reuse its chunk while the disk is still writing', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'snapshot-file-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const chunk = Buffer.alloc(700_001);
  function* chunks(): Iterable<Buffer> {
    for (let i = 0; i < 20; i++) yield chunk.fill(i);
  }
  await writeChunks(nodeDisk, join(dir, 'a.db'), chunks());
  const expected = Buffer.concat(Array.from(chunks(), (one) => Buffer.from(one)));
  assert.ok(readFileSync(join(dir, 'a.db')).equals(expected));
});

test('a snapshot may be written to the current folder', async () => {
  const disk = new MemoryDisk();
  await disk.makeDir('.');
  await writeChunks(disk, 'a.db', withTrailer(database));
  assert.ok(await disk.exists('a.db'));
});

test('any changed byte is found', async () => {
  const disk = await newDisk();
  await writeChunks(disk, '/d/a.db', withTrailer(database));
  for (const at of [0, 5000, 12_287, 12_288, 12_319]) {
    const byte = disk.contents('/d/a.db')[at] as number;
    disk.contents('/d/a.db')[at] = byte ^ 1;
    assert.equal((await checkTrailer(disk, '/d/a.db')).kind, 'wrong');
    disk.contents('/d/a.db')[at] = byte;
  }
});

test('a bare database is distinguished from a snapshot by its size', async () => {
  const disk = await newDisk();
  await writeChunks(disk, '/d/db', database);
  assert.deepEqual(await checkTrailer(disk, '/d/db'), {
    kind: 'no-trailer',
    databaseBytes: 12_288,
  });
});

test('chunks that end in an error leave no file of that name', async () => {
  const disk = await newDisk();
  const broken = (async function* () {
    yield database[0] as Uint8Array;
    throw new Error('the sender is gone');
  })();
  await assert.rejects(writeChunks(disk, '/d/a.db', broken), /sender is gone/);
  assert.equal(await disk.exists('/d/a.db'), false);
});

test('an existing temporary file is neither written through nor left behind', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'snapshot-file-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const victim = join(dir, 'victim');
  writeFileSync(victim, 'mine');
  symlinkSync(victim, join(dir, 'a.db.part'));
  writeFileSync(join(dir, 'b.db.part'), 'left over', { mode: 0o644 });
  for (const name of ['a.db', 'b.db']) {
    const path = join(dir, name);
    await writeChunks(nodeDisk, path, withTrailer(database));
    assert.ok(lstatSync(path).isFile());
    assert.equal(statSync(path).mode & 0o777, 0o600);
  }
  assert.equal(readFileSync(victim, 'utf8'), 'mine');
  mkdirSync(join(dir, 'c.db'));
  await assert.rejects(writeChunks(nodeDisk, join(dir, 'c.db'), database), /EISDIR/);
  assert.deepEqual(readdirSync(dir), ['a.db', 'b.db', 'c.db', 'victim']);
});
