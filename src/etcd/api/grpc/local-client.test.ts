import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { encodeRangeRequest } from '../../../proto/generated/etcdserverpb.ts';
import type { Call } from '../../transport/rpc.ts';
import { innerCall } from './local-client.ts';

test('a streamed range counts as one request, however many pages it has', async () => {
  const member = new RpcMember();
  const stream = member.open('/etcdserverpb.KV/RangeStream');
  stream.onMessage(encodeRangeRequest({ key: utf8Bytes('\0'), rangeEnd: utf8Bytes('\0') }));
  await turns();
  assert.equal(stream.ending, 'ended');
  assert.deepEqual(member.counted, ['unknown']);
});

test('an inner call is canceled with its outer call', () => {
  const caller = new AbortController();
  const outer: Call = {
    metadata: (name) => `value of ${name}`,
    viaGateway: true,
    deadlineMs: 5,
    signal: caller.signal,
  };
  const inner = innerCall(outer);
  assert.deepEqual(
    [inner.metadata('token'), inner.viaGateway, inner.deadlineMs, inner.isInner],
    ['value of token', true, 5, true],
  );
  let isCanceled = false;
  inner.underWay = { cancel: () => (isCanceled = true) };
  caller.abort();
  assert.ok(isCanceled);
});

test('a lock goes on waiting when a compaction overtakes its watch', async () => {
  const member = new RpcMember();
  const lock = async () => {
    const { ID } = await member.ask(methods.Lease.LeaseGrant, { TTL: 60 });
    return await member.ask(methods.Lock.Lock, { name: utf8Bytes('l'), lease: ID });
  };
  const { key } = await lock();
  const { hub, consensus } = member;
  const openStream = hub.openStream.bind(hub);
  hub.openStream = (sink) => {
    hub.openStream = openStream;
    void consensus.propose({ put: { key: utf8Bytes('other') } });
    void consensus.propose({ compaction: { revision: member.revision } });
    return openStream(sink);
  };
  const second = lock();
  assert.equal(await Promise.race([second, turns()]), undefined);
  await member.ask(methods.Lock.Unlock, { key });
  await second;
});
