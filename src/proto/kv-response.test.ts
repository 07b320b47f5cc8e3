import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeRangeResponse, encodeTxnResponse } from './generated/etcdserverpb.ts';
import { encodeKeyValue } from './generated/mvccpb.ts';
import {
  bytesOf,
  deletedFields,
  deleteResponse,
  OpTag,
  putResponse,
  rangeBodyBytes,
  rangeResponse,
  txnResponse,
  writeRangeBody,
} from './kv-response.ts';

for (const size of [0, 1, 127, 128, 20_000]) {
  const kv = { key: Uint8Array.of(1), value: new Uint8Array(size).fill(7) };
  const isOdd = size % 2 === 1;
  const listed = { kvs: [kv], more: isOdd, count: size };
  const range = { ...listed, chunks: [encodeRangeResponse({ kvs: [kv] })] };

  test(`a range written in place matches the generated encoder, value of ${size} bytes`, () => {
    const out = new Uint8Array(rangeBodyBytes(range));
    assert.equal(writeRangeBody(out, 0, range), out.length);
    assert.deepEqual(out, encodeRangeResponse(listed));
  });

  test(`a spliced transaction matches the generated encoder, value of ${size} bytes`, () => {
    const revision = size * 2 ** 30 + 1;
    const header = { revision };
    const stored = encodeKeyValue(kv);
    const ops = [
      { tag: OpTag.range, body: rangeResponse(range, revision) },
      { tag: OpTag.put, body: putResponse(stored, revision) },
      { tag: OpTag.deleteRange, body: deleteResponse(size, [deletedFields([stored])], revision) },
      { tag: OpTag.put, body: putResponse(undefined, revision) },
    ];
    const responses = [
      { responseRange: { header, ...listed } },
      { responsePut: { header, prevKv: kv } },
      { responseDeleteRange: { header, deleted: size, prevKvs: [kv] } },
      { responsePut: { header } },
    ];
    const nested = { tag: OpTag.txn, body: txnResponse(!isOdd, ops, true) };
    const message = txnResponse(isOdd, [nested, ...ops], false);
    const responseTxn = { header: {}, succeeded: !isOdd, responses };
    const expected = encodeTxnResponse({
      succeeded: isOdd,
      responses: [{ responseTxn }, ...responses],
    });
    assert.deepEqual(new Uint8Array(bytesOf(message)), expected);
    assert.deepEqual(new Uint8Array(Buffer.concat(message.chunks())), expected);
  });
}
