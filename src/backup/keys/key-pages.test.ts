import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exportLines, type KeyPage, pageBytes } from './key-pages.ts';

test('a page of large values is exported in parts, because a string has a longest length', async () => {
  const value = Buffer.alloc(pageBytes / 4, 'x');
  const numbers = { createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  const kvs = Array.from({ length: 12 }, (_, i) => ({ key: Buffer.of(65 + i), value, ...numbers }));
  const pages = async function* (): AsyncGenerator<KeyPage> {
    yield { header: { clusterId: '1', revision: 2, prefix: Buffer.of() }, kvs, ttls: new Map() };
  };
  const parts = await Array.fromAsync(exportLines(pages(), () => {}));
  assert.ok(parts.every(({ length }) => length < 1.5 * pageBytes));
  assert.equal(Buffer.concat(parts).toString().split('\n').length, 1 + kvs.length + 2);
});
