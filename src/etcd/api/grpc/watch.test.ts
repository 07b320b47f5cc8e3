import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { put, RpcMember, withHistory } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import * as pb from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';

const a = utf8Bytes('a');

test('a watch stream delivers past and new events, and survives a half-close', async () => {
  const member = await withHistory();
  const stream = member.open('/etcdserverpb.Watch/Watch');
  const createRequest = { key: a, startRevision: 3, prevKv: true };
  stream.onMessage(pb.encodeWatchRequest({ createRequest }));
  stream.onMessage(pb.encodeWatchRequest({}));
  stream.onHalfClose();
  await turns();
  await put(member, 'a', '4');
  const responses = stream.written.map(pb.decodeWatchResponse);
  assert.deepEqual(
    responses.map(({ header, created, events }) => [
      header?.revision,
      created,
      events.map(({ kv: now, prevKv }) => [now?.modRevision, prevKv?.modRevision]),
    ]),
    [
      [4, true, []],
      [
        4,
        false,
        [
          [3, undefined],
          [4, 3],
        ],
      ],
      [5, false, [[5, 4]]],
    ],
  );
  assert.equal(responses[0]?.header?.raftTerm, 7);
});

test('a watch client that does not read is not read from either', async () => {
  const member = await withHistory();
  const stream = member.open('/etcdserverpb.Watch/Watch');
  stream.onMessage(pb.encodeWatchRequest({ createRequest: { key: a } }));
  stream.hasRoom = false;
  await put(member, 'a', '4');
  assert.equal(stream.isPaused, true);
  await put(member, 'a', '5');
  assert.equal(stream.written.length, 2);
  stream.makeRoom();
  await turns();
  assert.equal(stream.isPaused, false);
  assert.equal(stream.written.length, 3);
});

test('a malformed watch request ends the stream', () => {
  const stream = new RpcMember().open('/etcdserverpb.Watch/Watch');
  stream.onMessage(Uint8Array.of(0x0a, 5, 1));
  assert.match(stream.ending ?? '', /^13 grpc: failed to unmarshal the received message: /);
});

test("a burst of a user's new watchers pauses the stream, and all are created", async () => {
  const member = new RpcMember();
  await member.enableUsers('pw');
  const { token } = await member.ask(methods.Auth.Authenticate, { name: 'root', password: 'pw' });
  const stream = member.open('/etcdserverpb.Watch/Watch', { token });
  const count = limits.watchRequestsWaitingMax + 10;
  const create = pb.encodeWatchRequest({ createRequest: { key: a } });
  for (let i = 0; i < count; i += 1) stream.onMessage(create);
  assert.ok(stream.isPaused);
  await turns();
  assert.deepEqual([member.hub.counts.synced, stream.isPaused], [count, false]);
});
