import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { testSeed } from '../../../test/support/seed.ts';
import { seededRandom } from '../../base/random.ts';
import type { ReceivedChange } from '../../client/change-feed.ts';
import { DamagedBackup } from '../destination/backups.ts';
import { encryptionWith } from '../destination/encryption.ts';
import type { Store } from '../destination/store.ts';
import { type ChangesContents, decodeChanges, writeChanges } from './changes-file.ts';

const put: ReceivedChange = {
  key: Buffer.from('grüße\u2028\n"'),
  value: Buffer.of(0, 0xff, 0x0a),
  createRevision: 7,
  modRevision: 9,
  version: 3,
  lease: -2n,
  isDeleted: false,
  atMs: 1_798_029_816_227,
  isLate: true,
};
const nothing = { value: Buffer.alloc(0), createRevision: 0, version: 0, lease: 0n };
const contents: ChangesContents = {
  clusterId: '8e9e05c52164694d',
  series: '2026-12-23T130000Z',
  first: 9,
  last: 10,
  leaseTtls: new Map([[-2n, 60]]),
  changes: [
    { ...put, sinceMs: 1_798_029_800_000 },
    { ...put, ...nothing, key: Buffer.of(0xff, 0xfe), isDeleted: true, isLate: false },
    { ...put, value: Buffer.alloc(0), lease: 0n, modRevision: 10, isLate: false },
  ],
};

const file = { ...contents, name: 'f' };

async function written(): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  const write: Store['write'] = async (_name, chunks) => {
    bytes = await buffer(chunks);
  };
  const work = { store: { write } as Store, encryption: encryptionWith([], []) };
  await writeChanges(work, { ...contents, toMs: put.atMs }, new AbortController().signal);
  return bytes;
}

test('changes are read as they were written', async () => {
  const bytes = await written();
  assert.deepEqual(decodeChanges(bytes, file, ''), contents);
  assert.throws(() => decodeChanges(bytes, { ...file, last: 11 }, ''), /than its name says/);
  assert.match(gunzipSync(bytes).toString(), /"key":"grüße\u2028\\n\\"","valueBase64":"AP8K"/);
});

test('damage is either detected or harmless', async () => {
  const seed = testSeed();
  const random = seededRandom(seed);
  const bytes = await written();
  for (let round = 0; round < 300; round += 1) {
    const damaged = Buffer.from(bytes.subarray(0, random.below(4) === 0 ? round : bytes.length));
    const at = random.below(bytes.length);
    if (damaged.length === bytes.length) damaged[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
    const found = await Promise.resolve()
      .then(() => decodeChanges(damaged, file, ''))
      .catch((error: unknown) => error);
    if (!(found instanceof DamagedBackup)) assert.deepEqual(found, contents, `seed ${seed}`);
  }
});

test('a file that was edited and compressed again is damaged from its first revision', async () => {
  const text = gunzipSync(await written()).toString();
  assert.throws(() => decodeChanges(gzipSync(text.replace('AP8K', 'AP8L')), file, ''), {
    message: 'f is damaged: its checksum is not the one that it was written with',
    soundRevision: 8,
  });
});

test('a header without its cluster or series is refused despite a right checksum', async () => {
  const [header = ''] = gunzipSync(await written())
    .toString()
    .split('\n');
  for (const field of ['clusterId', 'series']) {
    const text = `${header.replace(`"${field}"`, '"other"')}\n`;
    const bytes = gzipSync(`${text}{"sha256":"${hash('sha256', text)}"}\n`);
    assert.throws(() => decodeChanges(bytes, file, ''), /f is damaged: its header is incomplete/);
  }
});
