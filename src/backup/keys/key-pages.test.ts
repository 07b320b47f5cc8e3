import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { CallError } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { Code } from '../../proto/errors.ts';
import { exportLines, type KeyPage, pageBytes, pagesOf } from './key-pages.ts';

/** The limits that are asked for. Each call receives `bytes`, and the fourth is late. */
async function limitsAsked(bytes: number): Promise<readonly number[]> {
  const limits: number[] = [];
  const call = async (_: unknown, { limit }: { limit: number }) => {
    connection.receivedBytes += bytes;
    if (limits.push(limit) === 4) throw new CallError(Code.deadlineExceeded, 'late');
    return { kvs: [{ key: Buffer.of(1), value: Buffer.of() }], more: limits.length < 5 };
  };
  const connection = { call: call as Connection['call'], receivedBytes: 0 };
  await Readable.from(pagesOf(connection, Buffer.of(), 0)).toArray();
  return limits;
}

test('a page has few values, and fewer after one that a slow link did not deliver', async () => {
  assert.deepEqual(await limitsAsked(2 * pageBytes), [100, 400, 500, 500, 63]);
  await assert.rejects(limitsAsked(100), { code: Code.deadlineExceeded });
});

test('a page of large values is exported in parts, because a string has a longest length', async () => {
  const value = Buffer.alloc(pageBytes / 4, 'x');
  const numbers = { createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  const kvs = Array.from({ length: 12 }, (_, i) => ({ key: Buffer.of(65 + i), value, ...numbers }));
  const pages = async function* (): AsyncGenerator<KeyPage> {
    yield { header: { clusterId: '1', revision: 2, prefix: Buffer.of() }, kvs, ttls: new Map() };
  };
  const parts: Uint8Array[] = await Readable.from(exportLines(pages(), () => {})).toArray();
  assert.ok(parts.every(({ length }) => length < 1.5 * pageBytes));
  assert.equal(Buffer.concat(parts).toString().split('\n').length, 1 + kvs.length + 2);
});
