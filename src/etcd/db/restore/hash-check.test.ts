import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { type Log, silentLog } from '../../../base/log.ts';
import { noProgress } from '../../../base/progress.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { type HashedFile, withHashCheck } from './hash-check.ts';

const root = mkdtempSync(`${tmpdir()}/hash-check-`);
after(() => rmSync(root, { recursive: true }));

/** Large enough to be hashed on a thread. */
const database = Buffer.alloc(32 * 1024 * 1024);

function fileWith(name: string, trailer: Uint8Array): HashedFile {
  writeFileSync(`${root}/${name}`, Buffer.concat([database, trailer]));
  return { path: `${root}/${name}`, skipsHashCheck: false, log: silentLog, progress: noProgress };
}

test('with a right hash, the reader decides the result', async () => {
  const file = fileWith('right', hash('sha256', database, 'buffer'));
  assert.equal(await withHashCheck(file, async (signal) => signal?.aborted), false);
  await assert.rejects(
    withHashCheck(file, () => Promise.reject(new Error('full'))),
    /full/,
  );
});

test('a wrong hash is reported whether the reader ends before it, fails or goes on', async () => {
  const file = fileWith('wrong', Buffer.alloc(32));
  const readers = [
    async () => {},
    () => Promise.reject(new Error('page 7 is out of bounds')),
    async (signal?: AbortSignal) => void (await once(signal ?? assert.fail('no thread'), 'abort')),
  ];
  await Promise.all(
    readers.map((read) => assert.rejects(withHashCheck(file, read), /expected sha256 \[0 0 /)),
  );
});

test('a large file without a hash is refused', async () => {
  const reading = withHashCheck(fileWith('bare', Buffer.alloc(0)), async () => {});
  await assert.rejects(reading, /snapshot missing hash/);
});

test('a skipped check warns of a wrong hash only, and never stops the reader', async () => {
  for (const [trailer, warningCount] of [
    [Buffer.alloc(32), 1],
    [Buffer.alloc(0), 0],
    [hash('sha256', database, 'buffer'), 0],
  ] as const) {
    const warnings: string[] = [];
    const log = { ...silentLog, warn: (message: string) => void warnings.push(message) };
    const file = { ...fileWith('skipped', trailer), skipsHashCheck: true, log };
    const signal = await withHashCheck(file, async (given) => given);
    assert.equal(signal?.aborted, false);
    assert.equal(warnings.length, warningCount);
  }
});

test('a skipped check that cannot read the file warns, and the reader goes on', async (t) => {
  const path = `${root}/unreadable`;
  writeFileSync(path, Buffer.alloc(4096 + 32));
  t.mock.method(nodeDisk, 'open', () => Promise.reject(new Error('EIO')));
  const warn = t.mock.fn<Log['warn']>();
  const file = { path, skipsHashCheck: true, log: { ...silentLog, warn }, progress: noProgress };
  assert.equal(await withHashCheck(file, async () => 'read'), 'read');
  assert.match(warn.mock.calls[0]?.arguments[0] ?? '', /could not be checked: EIO/);
});
