import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';
import fc from 'fast-check';
import { turns } from '../../../../test/support/manual-clock.ts';
import { concatBytes } from '../../../base/bytes.ts';
import {
  decodeRangeResponse,
  decodeTxnResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  type ResponseOpInit,
  type TxnResponseInit,
} from '../../proto/generated/etcdserverpb.ts';
import { isLong, messageJson, rangeJson, sendLong } from './long-answer.ts';
import { messageToJson } from './protojson.ts';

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
      assert.equal([...rangeJson(parts)].join(''), json);
    }),
  );
});

test('a long list takes several chunks, a short one only one', () => {
  const long = Array.from({ length: 40 }, (_, i) =>
    encodeRangeResponse({ kvs: [{ key: Uint8Array.of(i), value: new Uint8Array(50_000) }] }),
  );
  assert.ok(isLong(long) && !isLong(long.slice(0, 5)));
  const chunks = [...rangeJson(long)];
  assert.ok(chunks.length >= 5);
  assert.equal((JSON.parse(chunks.join('')) as { kvs: unknown[] }).kvs.length, 40);
  assert.equal([...rangeJson(long.slice(0, 3))].length, 1);
});

test('the JSON chunks of a transaction add up to its whole JSON', () => {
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
    fc.property(txn, (made) => {
      const whole = decodeTxnResponse(encodeTxnResponse(made));
      const type = 'etcdserverpb.TxnResponse';
      assert.equal([...messageJson(type, whole)].join(''), messageToJson(type, whole));
    }),
  );
});

test('a large transaction response takes several chunks', () => {
  const kvs = [{ key: Uint8Array.of(1), value: new Uint8Array(100_000) }];
  const made = { responses: Array.from({ length: 20 }, () => ({ responseRange: { kvs } })) };
  const whole = decodeTxnResponse(encodeTxnResponse(made));
  const chunks = [...messageJson('etcdserverpb.TxnResponse', whole)];
  assert.ok(chunks.length >= 5, `${chunks.length} chunks`);
});

class Client extends EventEmitter {
  written = 0;
  ending = '';
  reads = true;

  asResponse(): ServerResponse {
    const response = Object.assign(this, {
      write: () => {
        this.written += 1;
        return this.reads;
      },
      end: () => (this.ending = 'whole'),
      destroy: () => (this.ending = 'cut off'),
    });
    return response as unknown as ServerResponse;
  }
}

test('an aborted response stops and does not look complete', async () => {
  const client = new Client();
  const leaving = new AbortController();
  const chunks = function* (): Generator<string> {
    for (let i = 0; ; i++) {
      if (i === 3) leaving.abort();
      yield 'chunk';
    }
  };
  await sendLong(client.asResponse(), chunks(), leaving.signal);
  assert.deepEqual([client.written, client.ending], [3, 'cut off']);
});

test('one chunk is written per turn, and a slow reader is waited for', async () => {
  const client = new Client();
  client.reads = false;
  const { signal } = new AbortController();
  let turnCount = 0;
  const sent = sendLong(client.asResponse(), ['one', 'two', 'three'], signal);
  for (; client.ending === '' && turnCount < 10; turnCount++) {
    assert.equal(client.written, Math.min(turnCount + 1, 3));
    client.emit('drain');
    await turns(1);
  }
  await sent;
  assert.deepEqual([client.written, client.ending, turnCount], [3, 'whole', 3]);
});
