import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stringifyBigJson } from '../../proto/ids.ts';
import { goJson, goJsonChunks } from './go-json.ts';

test('a list is printed in chunks that do not grow with it, as the same line', () => {
  const type = 'etcdserverpb.RangeResponse';
  const kv = { key: Buffer.from('a'), value: Buffer.alloc(10_000), version: 1, lease: -5n };
  for (const count of [0, 1, 200]) {
    const message = { header: { clusterId: 2n ** 63n }, kvs: Array(count).fill(kv), count };
    const chunks = [...goJsonChunks(type, message)];
    assert.equal(chunks.join(''), `${stringifyBigJson(goJson(type, message))}\n`);
    assert.ok(chunks.every(({ length }) => length < 300_000));
  }
  assert.deepEqual([...goJsonChunks(type, {})], ['{}\n']);
});
