import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes as b, compareBytes, utf8Text } from '../base/bytes.ts';
import type { Revision } from '../client/change-feed.ts';
import { shortestStep } from './revision-step.ts';
import type { Replica } from './sides.ts';

type Range = { readonly key: Uint8Array; readonly rangeEnd: Uint8Array };

/** Each change is `-key` or `+key`. Returns the step in the same words, with a range as `a..c`. */
async function stepOf(live: string, changes: string, keyBytes = 9_000_000): Promise<string> {
  const keyOf = (name: string) => b(name.padEnd(keyBytes));
  const nameOf = (key: Uint8Array = Uint8Array.of()) => utf8Text(key.subarray(0, 1));
  const keys = live.split(' ').map(keyOf);
  const call = (_: unknown, { key, rangeEnd }: Range) => {
    const within = (one: Uint8Array) =>
      compareBytes(key, one) <= 0 && compareBytes(one, rangeEnd) < 0;
    return Promise.resolve({ count: keys.filter(within).length, kvs: [] });
  };
  const listed = changes.split(' ').map((word) => {
    return { key: keyOf(word.slice(1)), value: Uint8Array.of(), isDeleted: word.startsWith('-') };
  });
  const { deletedRange: range, changes: rest } = await shortestStep(
    { connection: { call } } as unknown as Replica,
    { revision: 9, changes: listed } as unknown as Revision,
  );
  const words = rest.map(({ key, isDeleted }) => (isDeleted ? '-' : '+') + nameOf(key));
  return [...(range ? [`${nameOf(range.key)}..${nameOf(range.rangeEnd)}`] : []), ...words].join(
    ' ',
  );
}

test('a long revision names the deletions that it begins with as a range', async () => {
  assert.equal(await stepOf('a b c', '-a -b -c +m'), 'a..c +m');
  assert.equal(await stepOf('a b c', '-b -c -a'), 'b..c -a');
});

test('that range has no key that stays, and none that is put again', async () => {
  assert.equal(await stepOf('a b c d e', '-a -b -d -e +m'), 'a..b -d -e +m');
  assert.equal(await stepOf('a b c', '-a -b -c +b'), 'a..a -b -c +b');
});

test('deletions after a put are listed, and so is a short revision that also has a put', async () => {
  assert.equal(await stepOf('a b', '+m -a -b'), '+m -a -b');
  assert.equal(await stepOf('a b', '-a -b +m', 1), '-a -b +m');
});
