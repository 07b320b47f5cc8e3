import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { rounds } from '../../../../../test/support/rounds.ts';
import { testSeed } from '../../../../../test/support/seed.ts';
import { emptyBytes, utf8Bytes } from '../../../../base/bytes.ts';
import { type Log, silentLog } from '../../../../base/log.ts';
import { seededRandom } from '../../../../base/random.ts';
import { messageWithCauses } from '../../../../base/text/error-text.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { unsyncedDisk } from '../../file-system/unsynced-disk.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { checkpointName, dataName, pageBytes } from './prepare-file.ts';

const root = fs.mkdtempSync(`${tmpdir()}/etcdts-verify-`);
after(() => fs.rmSync(root, { recursive: true }));
const newDir = (): string => fs.mkdtempSync(`${root}/store-`);

const open = (dir: string, log = silentLog): Promise<LmdbBackend> =>
  LmdbBackend.open({ dir, disk: unsyncedDisk(nodeDisk), log });

async function closedStore(): Promise<string> {
  const dir = newDir();
  await (await open(dir)).close();
  return dir;
}

const contentsOf = ({ latest }: LmdbBackend): Buffer =>
  Buffer.concat([...latest.range('index', emptyBytes, undefined)].flat());

test('the checkpoint of another store is refused, and the file stays as it is', async () => {
  const [own, other] = [await closedStore(), await closedStore()];
  const before = fs.readFileSync(`${own}/${dataName}`);
  fs.renameSync(`${other}/${checkpointName}`, `${own}/${checkpointName}`);
  await assert.rejects(open(own), /checkpoint belongs to another store/);
  assert.ok(before.equals(fs.readFileSync(`${own}/${dataName}`)));
});

test('no checkpoint is written beside a file that has replaced the open one', async () => {
  const [own, other] = [newDir(), await closedStore()];
  const backend = await open(own);
  for (const name of [dataName, checkpointName])
    fs.renameSync(`${other}/${name}`, `${own}/${name}`);
  await assert.rejects(backend.close(), ({ cause }: Error) => /was moved/.test(String(cause)));
  await (await open(own)).close();
});

test('only the first start of a copy reads the whole store', async () => {
  const isRead = async (dir: string): Promise<boolean> => {
    const lines: string[] = [];
    const log: Log = { ...silentLog, info: (line) => void lines.push(line) };
    await (await open(dir, log)).close();
    return lines.some((line) => line.includes('reading the whole store'));
  };
  const dir = await closedStore();
  fs.cpSync(dir, `${dir}-copy`, { recursive: true });
  fs.renameSync(dir, `${dir}-moved`);
  assert.equal(await isRead(`${dir}-moved`), false);
  assert.deepEqual([await isRead(`${dir}-copy`), await isRead(`${dir}-copy`)], [true, false]);
});

test('a copy of an open store has exactly the contents of its checkpoint, or is refused', async () => {
  const random = seededRandom(testSeed());
  const dir = newDir();
  const backend = await open(dir);
  const moments: { checkpoint: Buffer; data: Buffer; contents: Buffer }[] = [];
  for (let moment = 0; moment < 12; moment += 1) {
    for (let writes = 0; writes < 5; writes += 1) {
      const value = Buffer.alloc(random.below(2) === 0 ? 900 : random.below(20_000), moment + 1);
      backend.write((txn) => txn.put('index', utf8Bytes(`${random.below(30)}`), value));
    }
    await backend.checkpoint();
    const read = (name: string): Buffer => fs.readFileSync(`${dir}/${name}`);
    const contents = contentsOf(backend);
    moments.push({ checkpoint: read(checkpointName), data: read(dataName), contents });
  }
  await backend.close();
  const at = (moment: number) => moments[moment] as (typeof moments)[number];
  for (let round = 0; round < rounds(30); round += 1) {
    // The file is read from its start to its end, and the checkpoint at any time.
    const saved = 1 + random.below(6);
    const began = saved - 1 + random.below(4);
    const ended = began + random.below(4);
    const data = Buffer.from(at(ended).data);
    at(began).data.copy(data, 0, 0, pageBytes * (2 + random.below(data.length / pageBytes)));
    const copy = newDir();
    fs.writeFileSync(`${copy}/${checkpointName}`, at(saved).checkpoint);
    fs.writeFileSync(`${copy}/${dataName}`, data);
    const opened = await open(copy).catch((error: Error) => {
      assert.match(error.message, /does not match its checkpoint|the file is truncated/);
      assert.ok(began < saved || ended > saved + 1, 'pages are kept until the next checkpoint');
    });
    assert.ok(opened === undefined || contentsOf(opened).equals(at(saved).contents));
    await opened?.close();
    fs.rmSync(copy, { recursive: true });
  }
});

test('a checkpoint of the wrong length is refused, and the file stays as it is', async () => {
  const dir = await closedStore();
  const before = fs.readFileSync(`${dir}/${dataName}`);
  const { size } = fs.statSync(`${dir}/${checkpointName}`);
  for (const bytes of [size + 1, size - pageBytes]) {
    fs.truncateSync(`${dir}/${checkpointName}`, bytes);
    const refusal = await open(dir).then(() => 'opened', messageWithCauses);
    assert.match(refusal, new RegExp(`checkpoint has ${bytes} bytes, not ${size}`));
    assert.ok(before.equals(fs.readFileSync(`${dir}/${dataName}`)));
  }
});
