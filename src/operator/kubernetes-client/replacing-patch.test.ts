import assert from 'node:assert/strict';
import { test } from 'node:test';
import { replacingPatch } from './replacing-patch.ts';

test('fields that the new object lacks are set to null, at every depth', () => {
  const before = { a: 1, b: { c: 2, d: { e: 3 } }, f: { g: 4 }, list: [{ h: 5 }] };
  const next = { a: 1, b: { c: 9, d: {} }, f: undefined, list: [{}] };
  const patch = { a: 1, b: { c: 9, d: { e: null } }, f: null, list: [{}] };
  assert.deepEqual(replacingPatch(before, next), patch);
});

test('without a previous value the patch is the new object', () => {
  assert.deepEqual(replacingPatch(undefined, { a: { b: 1 } }), { a: { b: 1 } });
  assert.deepEqual(replacingPatch({ a: null }, { a: { b: 1 } }), { a: { b: 1 } });
});
