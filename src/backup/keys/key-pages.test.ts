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
  const serverStream = () => Promise.reject(new CallError(Code.unimplemented, 'no stream'));
  const connection = { call: call as Connection['call'], serverStream, receivedBytes: 0 };
  await Readable.from(pagesOf(connection, Buffer.of(), 0)).toArray();
  return limits;
}

test('a page has few values, and fewer after one that a slow link did not deliver', async () => {
  assert.deepEqual(await limitsAsked(2 * pageBytes), [100, 400, 500, 500, 63]);
  await assert.rejects(limitsAsked(100), { code: Code.deadlineExceeded });
});

/** Reads 1,000 keys from a server whose streams break after `pagesPerStream` pages of 50. */
async function readWithStreams(pagesPerStream: number): Promise<readonly string[]> {
  type Request = { key: Uint8Array; revision: number; limit: number };
  const all = Array.from({ length: 1_000 }, (_, i) => ({
    key: Buffer.from(`${1_000 + i}`),
    value: Buffer.of(),
  }));
  const asked: string[] = [];
  const restFor = (name: string, { key, revision }: Request) => {
    assert.equal(revision, asked.push(name) === 1 ? 0 : 7);
    return all.filter((kv) => kv.key.compare(key) >= 0);
  };
  const call = async (_: unknown, request: Request) => {
    const rest = restFor('range', request);
    const more = rest.length > request.limit;
    return { header: { revision: 7 }, kvs: rest.slice(0, request.limit), more };
  };
  function* messages(rest: typeof all) {
    for (let page = 0; rest.length > 0; page++) {
      if (page === pagesPerStream) throw new CallError(Code.unavailable, 'broken');
      yield { rangeResponse: { kvs: rest.splice(0, 50) } };
    }
  }
  const serverStream = async (_: unknown, request: Request) =>
    Object.assign(messages(restFor('stream', request)), { cancel: () => {} });
  const connection = { call, serverStream, receivedBytes: 0 } as unknown as Connection;
  const read = [];
  for await (const { kvs } of pagesOf(connection, Buffer.of(), 0)) read.push(...kvs);
  assert.deepEqual(read, all);
  return asked;
}

test('the keys after the first page come in one stream, at the revision of that page', async () => {
  assert.deepEqual(await readWithStreams(Infinity), ['range', 'stream']);
});

test('a broken stream goes on after its last key, and one that brought none is not repeated', async () => {
  assert.deepEqual(await readWithStreams(8), ['range', 'stream', 'range', 'stream']);
  assert.deepEqual(await readWithStreams(0), ['range', 'stream', 'range', 'range']);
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
