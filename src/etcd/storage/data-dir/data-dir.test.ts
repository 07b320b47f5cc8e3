import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/support/storage/memory-disk.ts';
import { DataDir } from './data-dir.ts';

const dir = new DataDir('/data', '');

async function diskWith(...paths: readonly string[]): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await disk.makeDir(dir.snap);
  await disk.makeDir(dir.state);
  for (const path of paths) {
    if (path.startsWith(dir.state)) await disk.makeDir(path);
    else disk.place(path, new Uint8Array(1));
  }
  return disk;
}

test('the log lies below the data directory unless it has one of its own', () => {
  assert.equal(dir.wal, '/data/member/wal');
  assert.equal(new DataDir('/data', '/fast/wal').wal, '/fast/wal');
});

test('the state with the highest index counts; unfinished ones do not', async () => {
  const disk = await diskWith(dir.statePath(9), dir.statePath(255), `${dir.statePath(300)}.tmp`);
  assert.equal(await dir.currentState(disk), dir.statePath(255));
});

test('an empty directory gets a first state at index 0', async () => {
  assert.equal(await dir.currentState(new MemoryDisk()), dir.statePath(0));
});

test('crash leftovers are removed; the current state and foreign files stay', async () => {
  const disk = await diskWith(
    dir.statePath(9),
    dir.statePath(255),
    `${dir.statePath(300)}.tmp`,
    dir.receivedDatabase(300),
    `${dir.receivedDatabase(400)}.part`,
    `${dir.snap}/db`,
  );
  await dir.removeLeftovers(disk, dir.statePath(255));
  assert.deepEqual(await disk.list(dir.state), ['00000000000000ff']);
  assert.deepEqual(await disk.list(dir.snap), ['db']);
});

test('a start makes its state’s name durable, wherever the last process was killed', async () => {
  const disk = await diskWith(dir.statePath(9), `${dir.statePath(255)}.tmp`);
  await disk.syncDir('/');
  await disk.rename(`${dir.statePath(255)}.tmp`, dir.statePath(255));
  disk.kill();
  await dir.removeLeftovers(disk, await dir.currentState(disk));
  disk.crash();
  assert.equal(await dir.currentState(disk), dir.statePath(255));
});

test('an outline follows older states, keeps its database, and gives way to the whole state', async () => {
  const received = [dir.receivedDatabase(10), dir.receivedDatabase(20)];
  const disk = await diskWith(`${dir.statePath(9)}-00000001`, dir.outlinePath(20), ...received);
  assert.equal(await dir.currentState(disk), dir.outlinePath(20));
  await dir.removeLeftovers(disk, dir.outlinePath(20));
  assert.deepEqual(await disk.list(dir.snap), ['0000000000000014.snap.db']);
  for (const newer of [dir.statePath(20), `${dir.statePath(20)}-00000001`]) {
    await disk.makeDir(newer);
    assert.equal(await dir.currentState(disk), newer);
  }
});
