import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { AnchoredDisk } from './anchored-disk.ts';

/** An anchored folder with one file, and a function that puts another such folder in its place. */
async function anchored(t: TestContext, descriptorsDir?: string) {
  const root = fs.mkdtempSync(`${tmpdir()}/etcdts-anchored-`);
  const [dir, disk] = [`${root}/data`, new AnchoredDisk(descriptorsDir)];
  t.after(() => disk.close().then(() => fs.rmSync(root, { recursive: true })));
  const make = (text: string): void => {
    fs.mkdirSync(dir);
    fs.writeFileSync(`${dir}/file`, text);
  };
  make('own');
  await disk.anchor(dir);
  const swap = (): void => {
    fs.renameSync(dir, `${dir}.old`);
    make('other');
  };
  return { dir, disk, swap };
}

test('no call reaches a folder that has replaced the anchored one, with or without /proc', async (t) => {
  for (const descriptorsDir of [undefined, '/no/proc']) {
    const { dir, disk, swap } = await anchored(t, descriptorsDir);
    const [file, other] = [`${dir}/file`, `${dir}/other`];
    assert.deepEqual(await disk.list(dir), ['file']);
    swap();
    for (const call of [
      () => disk.open(file, 'create'),
      () => disk.rename(file, other),
      () => disk.remove(file),
      () => disk.removeDir(file),
      () => disk.makeDir(other),
      () => disk.lock(other),
      () => disk.syncDir(dir),
    ]) {
      await assert.rejects(call, /data was moved, replaced or removed/);
    }
    assert.deepEqual([fs.readdirSync(dir), fs.readFileSync(file, 'utf8')], [['file'], 'other']);
  }
});

test('a call stays in its folder if that is swapped after the check', {
  skip: process.platform !== 'linux' && 'needs Linux',
}, async (t) => {
  const { dir, disk, swap } = await anchored(t);
  await disk.withPath(`${dir}/file`, (path) => {
    swap();
    fs.rmSync(path);
  });
  assert.deepEqual([fs.readdirSync(dir), fs.readdirSync(`${dir}.old`)], [['file'], []]);
});

test('errors name the path that was asked for', async (t) => {
  const { dir, disk } = await anchored(t);
  const path = `${dir}/missing`;
  const message = `ENOENT: no such file or directory, open '${path}'`;
  await assert.rejects(disk.open(path, 'read'), { path, message });
});
