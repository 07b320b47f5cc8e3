import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RpcMember } from '../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { limits } from '../config/limits.ts';
import {
  decodeDeleteRangeResponse,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeTxnRequest,
  type TxnRequestInit,
} from '../proto/generated/etcdserverpb.ts';

const keyAt = (index: number) => utf8Bytes(String(index).padStart(8, '0'));
const range = (from: number, to?: number) => ({
  key: keyAt(from),
  rangeEnd: to === undefined ? Uint8Array.of(0) : keyAt(to),
});
const deletion = (from: number, to?: number) => ({ requestDeleteRange: range(from, to) });
const refused = /^8 etcdserver: no memory to delete more than 1500 .* nothing was changed$/;

/** A member with 3,000 keys and memory to delete half of them. */
function setUp() {
  const { bytesPerKey, keyCopies, otherBytes } = limits.deletionMemory;
  const memoryLimitBytes = otherBytes + 1_500 * (bytesPerKey + 8 * keyCopies) + 1;
  const member = new RpcMember({ memoryLimitBytes });
  const success = Array.from({ length: 3_000 }, (_, i) => ({ requestPut: { key: keyAt(i) } }));
  member.machine.apply({ txn: { success } });
  const remove = (from: number, to?: number) =>
    member.call(
      '/etcdserverpb.KV/DeleteRange',
      encodeDeleteRangeRequest(range(from, to)),
      (bytes) => String(decodeDeleteRangeResponse(bytes).deleted),
    );
  const txn = (request: TxnRequestInit) =>
    member.call('/etcdserverpb.KV/Txn', encodeTxnRequest(request), () => 'done');
  return { member, remove, txn };
}

test('a deletion of one key too many stays out of the log, and works in parts', async () => {
  const { member, remove } = setUp();
  assert.match(await remove(0), refused);
  assert.match(await remove(0, 1_501), refused);
  assert.deepEqual(member.consensus.proposed, []);
  assert.equal(await remove(0, 1_500), '1500');
  assert.equal(await remove(0), '1500', 'deleted keys do not count');
});

test('the deletions of a transaction count together, each key once', async () => {
  const { txn } = setUp();
  const nested = { requestTxn: { failure: [deletion(0, 800)] } };
  assert.match(await txn({ success: [deletion(2_200), nested] }), refused);
  const overlapping = [deletion(500, 1_400), deletion(0, 1_200), deletion(5, 9), deletion(9, 5)];
  assert.match(await txn({ success: [...overlapping, deletion(2_899)] }), refused);
  assert.equal(await txn({ success: [...overlapping, deletion(2_900), deletion(2_950)] }), 'done');
});

test('a small deletion waits for no read barrier', async () => {
  const { member, remove } = setUp();
  assert.equal(await remove(0, 100), '100');
  assert.equal(member.consensus.barriers, 0);
});

test('a client without permission does not learn that a range is large', async () => {
  const { member, remove } = setUp();
  member.machine.apply({ authUserAdd: { name: 'root', options: { noPassword: true } } });
  member.machine.apply({ authUserGrantRole: { user: 'root', role: 'root' } });
  member.machine.apply({ authEnable: {} });
  assert.equal(await remove(0), '3 etcdserver: user name is empty');
});

test('a lease takes keys until its end would not fit, and again once some have gone', async () => {
  const { member, remove, txn } = setUp();
  for (const ID of [7n, 8n]) member.machine.apply({ leaseGrant: { ID, TTL: 600 } });
  const put = (index: number, lease: bigint) =>
    member.call('/etcdserverpb.KV/Put', encodePutRequest({ key: keyAt(index), lease }), () => 'ok');
  let attached = 0;
  while (attached < 3_000 && (await put(attached, 7n)) === 'ok') attached += 1;
  assert.ok(attached >= 600 && attached < 660, `${attached} keys were attached`);
  const full = /^8 .* lease 0{15}7 is full: it takes about 600 such keys, .* was changed$/;
  const further = await Promise.all([2_000, 2_001, 2_002, 9_000].map((index) => put(index, 7n)));
  for (const answer of further) assert.match(answer, full);
  const nested = { failure: [{ requestPut: { key: keyAt(2_003), lease: 7n } }] };
  assert.match(await txn({ success: [{ requestTxn: nested }] }), full);
  assert.equal(member.consensus.proposed.length, attached);
  const others = [await put(0, 7n), await put(2_000, 8n), await put(2_001, 0n)];
  assert.deepEqual(others, ['ok', 'ok', 'ok']);
  assert.equal(await remove(0, 200), '200');
  assert.equal(await put(2_002, 7n), 'ok');
});
