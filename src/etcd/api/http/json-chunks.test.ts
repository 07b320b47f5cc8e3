import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { concatBytes } from '../../../base/bytes.ts';
import { services } from '../../../proto/generated/descriptors.ts';
import {
  decodeRangeResponse,
  decodeTxnResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  type ResponseOpInit,
  type TxnResponseInit,
} from '../../../proto/generated/etcdserverpb.ts';
import { jsonChunks } from './json-chunks.ts';
import { descriptorOf, messageToJson } from './protojson.ts';

const bytes = fc.uint8Array({ maxLength: 40 });
const kv = fc.record({
  key: bytes,
  value: bytes,
  createRevision: fc.nat(),
  modRevision: fc.nat(),
  version: fc.nat(5),
  lease: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
});
const header = fc.option(
  fc.record({ clusterId: fc.bigInt(0n, 2n ** 64n - 1n), revision: fc.nat(), raftTerm: fc.nat(9) }),
  { nil: undefined },
);

test('the JSON chunks of a list add up to its whole JSON', () => {
  const list = fc.record({ header, kvs: fc.array(kv), more: fc.boolean(), count: fc.nat(99) });
  fc.assert(
    fc.property(list, fc.array(fc.nat(50)), ({ header: head, kvs, more, count }, cuts) => {
      const parts = [encodeRangeResponse(head === undefined ? {} : { header: head })];
      for (let at = 0; at < kvs.length; ) {
        const end = at + 1 + (cuts.pop() ?? 0);
        parts.push(encodeRangeResponse({ kvs: kvs.slice(at, end) }));
        at = end;
      }
      parts.push(encodeRangeResponse({ more }), encodeRangeResponse({ count }));
      const whole = decodeRangeResponse(concatBytes(parts));
      const json = messageToJson('etcdserverpb.RangeResponse', whole);
      assert.equal([...jsonChunks('etcdserverpb.RangeResponse', parts)].join(''), json);
    }),
  );
});

test('a long list takes several chunks, a short one only one', () => {
  const long = Array.from({ length: 40 }, (_, i) =>
    encodeRangeResponse({ kvs: [{ key: Uint8Array.of(i), value: new Uint8Array(50_000) }] }),
  );
  const chunks = [...jsonChunks('etcdserverpb.RangeResponse', long)];
  assert.ok(chunks.length >= 5);
  assert.equal((JSON.parse(chunks.join('')) as { kvs: unknown[] }).kvs.length, 40);
  assert.equal(
    [...jsonChunks('etcdserverpb.RangeResponse', [encodeRangeResponse({ count: 3 })])].length,
    1,
  );
});

test('the JSON chunks of a transaction add up to its whole JSON, wherever its parts end', () => {
  const range = fc.record({ header, kvs: fc.array(kv), more: fc.boolean(), count: fc.nat(99) });
  const put = fc.record({ header, prevKv: fc.option(kv, { nil: undefined }) });
  const { txn } = fc.letrec<{ txn: TxnResponseInit; op: ResponseOpInit }>((tie) => ({
    op: fc.oneof(
      { maxDepth: 3 },
      fc.record({ responseRange: range }),
      fc.record({ responsePut: put }),
      fc.record({ responseTxn: tie('txn') }),
      fc.constant({}),
    ) as fc.Arbitrary<ResponseOpInit>,
    txn: fc.record({
      header,
      succeeded: fc.boolean(),
      responses: fc.array(tie('op'), { maxLength: 4 }),
    }) as fc.Arbitrary<TxnResponseInit>,
  }));
  fc.assert(
    fc.property(txn, fc.integer({ min: 1, max: 40 }), (made, size) => {
      const encoded = encodeTxnResponse(made);
      const parts = Array.from({ length: encoded.length / size + 1 }, (_, i) =>
        encoded.subarray(i * size, (i + 1) * size),
      );
      const whole = decodeTxnResponse(encodeTxnResponse(made));
      const type = 'etcdserverpb.TxnResponse';
      assert.equal([...jsonChunks(type, parts)].join(''), messageToJson(type, whole));
    }),
  );
});

test('a large transaction response takes several chunks', () => {
  const kvs = [{ key: Uint8Array.of(1), value: new Uint8Array(100_000) }];
  const made = { responses: Array.from({ length: 20 }, () => ({ responseRange: { kvs } })) };
  const chunks = [...jsonChunks('etcdserverpb.TxnResponse', [encodeTxnResponse(made)])];
  assert.ok(chunks.length >= 5, `${chunks.length} chunks`);
});

test('no response of the gateway has a list of numbers, which the chunks could not read', () => {
  const served = services
    .flatMap(({ methods }) => methods)
    .filter(({ routes }) => routes.length > 0);
  const types = new Set(served.map(({ response }) => response));
  for (const type of types) {
    for (const field of descriptorOf(type)) {
      if (field.type === 'message') types.add(field.typeName ?? '');
      else assert.ok(!field.repeated || ['bytes', 'string'].includes(field.type), field.name);
    }
  }
});
