/** Where the binding would crash, the open is an error. A crash would end this test's process. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { silentLog } from '../../../../base/log.ts';
import { messageWithCauses } from '../../../../base/text/error-text.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { LmdbBackend, openLmdbToRead } from './lmdb-backend.ts';
import { bindingVersion, checkBindingVersion, prepareOpen } from './lmdb-open.ts';
import { dataName } from './prepare-file.ts';

const gib = 1024 ** 3;
const skip = process.platform !== 'linux' && "needs Linux's /proc";

function folder(t: TestContext): string {
  const dir = fs.mkdtempSync(`${tmpdir()}/etcdts-lmdb-open-`);
  t.after(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

const openAt = (dir: string) => LmdbBackend.open({ dir, disk: nodeDisk, log: silentLog });
const saying = (text: RegExp) => (error: unknown) => text.test(messageWithCauses(error));

/** Runs `body` in a process whose address space is limited, and returns what it prints. */
function withAddressSpace(limitGib: number, dir: string, body: string): string {
  const script = `
    import fs from 'node:fs';
    import { messageWithCauses } from '../../../../base/text/error-text.ts';
    import { silentLog as log } from '../../../../base/log.ts';
    import { nodeDisk as disk } from '../../file-system/node-disk.ts';
    import { LmdbBackend } from './lmdb-backend.ts';
    import { newestMeta, writeLastPage } from './lmdb-page.ts';
    const dir = process.argv[1];
    const open = (name, quotaBytes) => LmdbBackend.open({ dir: dir + name, disk, log, quotaBytes });
    try { ${body} } catch (error) { console.log(messageWithCauses(error)); }
    process.exit();`;
  const limited = `ulimit -c 0 && ulimit -v ${limitGib * 1024 * 1024} && exec "$@"`;
  const node = [process.execPath, '--input-type=module', '-e', script, dir];
  const options = { cwd: import.meta.dirname, encoding: 'utf8' } as const;
  const { status, signal, stdout, stderr } = spawnSync(
    'sh',
    ['-c', limited, 'sh', ...node],
    options,
  );
  assert.deepEqual({ status, signal }, { status: 0, signal: null }, stderr);
  return stdout;
}

test('the map is twice the quota, within bounds', (t) => {
  const path = `${folder(t)}/${dataName}`;
  const mapGib = (quotaBytes?: number): number => prepareOpen(path, { quotaBytes }) / gib;
  assert.deepEqual([undefined, 1, 2 * gib, 8 * gib, Infinity].map(mapGib), [4, 4, 4, 19, 131.5]);
});

test('under a limit on its address space a store opens, or says what it lacks', { skip }, (t) => {
  const printed = withAddressSpace(
    64,
    folder(t),
    `await open('/live', 2 * ${gib});
     await open('/copy', 2 * ${gib});
     console.log('two are open');
     await open('/large', 32 * ${gib});`,
  );
  assert.match(printed, /^two are open\ncannot open .*large.* needs \d+ GB of address .*ulimit -v/);
});

/** A hole at the file's end stands for gigabytes of data. The map has 4 GiB. */
const outgrowing = (moreStores: number): string => `
  const store = await open('/store', 1);
  globalThis.kept = [];
  for (let i = 0; i < ${moreStores}; i++) kept.push(await open('/' + i, 1).catch(() => {}));
  const put = (n) => store.write((txn) => txn.put('index', Buffer.of(n), Buffer.alloc(1e6, n)));
  put(1);
  const pin = store.pin();
  const fd = fs.openSync(dir + '/store/${dataName}', 'r+');
  const metaPages = Buffer.alloc(8192);
  fs.readSync(fd, metaPages);
  writeLastPage(metaPages, newestMeta(metaPages).slot, ${gib} / 1024 - 1000);
  fs.writeSync(fd, metaPages, 0, 8192, 0);
  for (let n = 2; n < 10; n++) put(n);
  const last = (txn, n) => txn.get('index', Buffer.of(n)).at(-1);
  console.log(store.sizeBytes() > 4 * ${gib}, last(pin, 1), store.read((txn) => last(txn, 9)));`;

test('a store may outgrow its quota and its map, or says what it lacks', { skip }, (t) => {
  assert.equal(withAddressSpace(64, folder(t), outgrowing(0)), 'true 1 9\n');
  assert.match(
    withAddressSpace(64, folder(t), outgrowing(16)),
    /^the store needs .* address space/,
  );
});

test('a lock file that cannot be opened is named', async (t) => {
  const dir = folder(t);
  fs.mkdirSync(`${dir}/${dataName}-lock`);
  await assert.rejects(openAt(dir), saying(/^cannot open .*EISDIR.*state\.lmdb-lock/));
});

test('a file system that cannot map files is named', { skip }, async (t) => {
  const dir = folder(t);
  fs.symlinkSync('/dev/null', `${dir}/${dataName}-lock`);
  await assert.rejects(openAt(dir), saying(/cannot map files into memory/));
});

test('a file that is missing, empty or no store is not opened to be read', (t) => {
  const dir = folder(t);
  assert.throws(() => openLmdbToRead(dir), saying(/ENOENT/));
  for (const bytes of [0, 20_000]) {
    fs.writeFileSync(`${dir}/${dataName}`, Buffer.alloc(bytes, 'x'));
    assert.throws(() => openLmdbToRead(dir), saying(/^cannot open .*meta page 0/));
  }
});

test('another version of the binding is refused', (t) => {
  const dir = folder(t);
  const check = (version: string): void => {
    fs.writeFileSync(`${dir}/package.json`, JSON.stringify({ version }));
    checkBindingVersion(`${dir}/dist/index.cjs`);
  };
  check(bindingVersion);
  assert.throws(() => check('9.0.0'), /works only with lmdb .* has version 9\.0\.0/);
});
