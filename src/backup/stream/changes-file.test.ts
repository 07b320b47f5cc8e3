import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { testSeed } from '../../../test/support/seed.ts';
import { seededRandom } from '../../base/random.ts';
import { DamagedBackup } from '../backups.ts';
import {
  type ChangesContents,
  decodeChanges,
  decodeChangesNow,
  encodeChanges,
  type ReceivedChange,
} from './changes-file.ts';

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
    put,
    { ...put, ...nothing, key: Buffer.of(0xff, 0xfe), isDeleted: true, isLate: false },
    { ...put, value: Buffer.alloc(0), lease: 0n, modRevision: 10, isLate: false },
  ],
};

test('changes are read as they were written', async () => {
  const bytes = await encodeChanges(contents);
  assert.deepEqual(await decodeChanges(bytes), contents);
  assert.deepEqual(decodeChangesNow(bytes), contents);
  assert.match(gunzipSync(bytes).toString(), /"key":"grüße\u2028\\n\\"","valueBase64":"AP8K"/);
});

test('damage is either detected or harmless', async () => {
  const seed = testSeed();
  const random = seededRandom(seed);
  const bytes = await encodeChanges(contents);
  for (let round = 0; round < 300; round += 1) {
    const damaged = Buffer.from(bytes.subarray(0, random.below(4) === 0 ? round : bytes.length));
    const at = random.below(bytes.length);
    if (damaged.length === bytes.length) damaged[at] = (bytes[at] ?? 0) ^ (1 << random.below(8));
    const found = await decodeChanges(damaged).catch((error: unknown) => error);
    if (!(found instanceof DamagedBackup)) assert.deepEqual(found, contents, `seed ${seed}`);
  }
});
