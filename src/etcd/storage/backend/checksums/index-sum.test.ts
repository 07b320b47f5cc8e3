/** The sum of an index that has a damaged record. Seed 7100698 had a lost write beside one. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { encodeSums, keyCrcOf, noSums, seal, sumsKey, withRoom } from './record-checksum.ts';
import { Tally } from './tally.ts';

type Stored = { readonly key: Buffer; readonly value: Buffer };

/** Returns the tables whose sums are wrong after `damage` has changed an index of two records. */
function mismatchesAfter(damage: (records: Stored[], first: Stored) => void): string[] {
  const sums = noSums();
  const records = ['a', 'b'].map((name) => {
    const [key, value] = [Buffer.from(name), withRoom('index', Uint8Array.of(0, 1, 2))];
    sums.index = (sums.index + seal('index', keyCrcOf(key), value, 0, value.length)) | 0;
    return { key, value };
  });
  damage(records, records[0] as Stored);
  const tally = new Tally();
  for (const { key, value } of records) tally.add('index', key, 0, 1, value, 0, value.length);
  const stored = encodeSums(sums);
  tally.add('checksums', sumsKey, 0, 1, stored, 0, stored.length);
  return tally.mismatches();
}

const flip = (bytes: Buffer, at: number) => bytes.writeUInt8(bytes.readUInt8(at) ^ 32, at);
const flips: Record<string, (record: Stored) => void> = {
  key: ({ key }) => flip(key, 0),
  value: ({ value }) => flip(value, 1),
  checksum: ({ value }) => flip(value, value.length - 1),
};

for (const [part, change] of Object.entries(flips)) {
  test(`a damaged ${part} alone leaves the rest of the index readable`, () => {
    const found = mismatchesAfter((_, first) => change(first));
    assert.deepEqual(found, []);
  });

  test(`a damaged ${part} does not hide that another record is lost`, () => {
    const found = mismatchesAfter((records, first) => {
      change(first);
      records.pop();
    });
    assert.deepEqual(found, ['index']);
  });
}
