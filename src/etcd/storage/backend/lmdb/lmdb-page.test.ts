import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  bodyBytes,
  nodeHeadBytes,
  nodePageProblem,
  overflowProblem,
  pageFlag,
} from './lmdb-page.ts';
import { pageBytes } from './prepare-file.ts';

const number = 7;

/** `words` are the 16-bit fields that follow the flags. */
function pageWith(flags: number, ...words: readonly number[]): Buffer {
  const page = Buffer.alloc(pageBytes);
  page.writeUInt32LE(number);
  for (const [i, word] of [flags, ...words].entries()) page.writeUInt16LE(word, 18 + 2 * i);
  return page;
}

test('a leaf with impossible bounds, a misplaced element or a lost one is refused', () => {
  // The place of an element without key and value, at the end of the page.
  const last = bodyBytes - nodeHeadBytes;
  const problem = (lower: number, upper: number, place: number): string =>
    nodePageProblem(pageWith(pageFlag.leaf, lower, upper, place), number) ?? 'none';
  assert.equal(problem(2, last, last), 'none');
  for (const lower of [0, 3, last + 2]) assert.match(problem(lower, last, last), /its bounds/);
  assert.match(problem(2, bodyBytes + 2, last), /its bounds/);
  for (const place of [last - 4, last - 1, last + 2]) {
    assert.equal(problem(2, last - 2, place), `element 0 is at the impossible place ${place}`);
  }
  assert.equal(problem(2, last - nodeHeadBytes, last), 'its elements take 8 bytes of 16');
});

test('overflow pages must be as many as their leaf says, and enough for the value', () => {
  const ref = { page: number, transaction: 0, pages: 2 };
  const problem = (flags: number, pages: number, valueBytes: number): string =>
    overflowProblem(pageWith(flags, pages), ref, valueBytes) ?? 'none';
  const full = bodyBytes + pageBytes;
  for (const bytes of [1, full]) assert.equal(problem(pageFlag.overflow, 2, bytes), 'none');
  assert.match(problem(pageFlag.overflow, 2, full + 1), /needs 3 pages/);
  assert.match(problem(pageFlag.overflow, 3, full), /3 in its header, 2 in the leaf/);
  assert.match(problem(pageFlag.leaf, 2, full), /not those of an overflow page/);
});
