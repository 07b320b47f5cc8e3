import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import {
  decodeHealthCheckResponse,
  decodeHealthListResponse,
  encodeHealthCheckRequest,
  HealthCheckResponse_ServingStatus as Status,
} from '../../../proto/generated/healthpb.ts';

const health = '/grpc.health.v1.Health';
const wholeServer = encodeHealthCheckRequest({});

test('a health watcher is notified when serving is suspended and resumed', async () => {
  const member = new RpcMember();
  const stream = member.open(`${health}/Watch`);
  const unknown = member.open(`${health}/Watch`);
  stream.onMessage(wholeServer);
  unknown.onMessage(encodeHealthCheckRequest({ service: 'etcdserverpb.KV' }));
  const resume = member.services.serving.suspend();
  const checked = await member.call(`${health}/Check`, wholeServer, decodeHealthCheckResponse);
  assert.deepEqual(checked, { status: Status.NOT_SERVING });
  const listed = await member.call(`${health}/List`, new Uint8Array(0), decodeHealthListResponse);
  assert.ok(typeof listed !== 'string');
  assert.equal(listed.statuses[0]?.value?.status, Status.NOT_SERVING);
  resume();
  const told = stream.written.map((bytes) => decodeHealthCheckResponse(bytes).status);
  assert.deepEqual(told, [Status.SERVING, Status.NOT_SERVING, Status.SERVING]);
  const toldUnknown = unknown.written.map((bytes) => decodeHealthCheckResponse(bytes).status);
  assert.deepEqual(toldUnknown, [Status.SERVICE_UNKNOWN]);
});

test('a health watcher that has disconnected gets no more updates', () => {
  const member = new RpcMember();
  const stream = member.open(`${health}/Watch`);
  stream.onMessage(wholeServer);
  stream.controller.abort();
  member.services.serving.suspend();
  assert.equal(stream.written.length, 1);
});

test('defragmentation suspends serving only with StopGRPCServiceOnDefrag, even if it fails', async () => {
  for (const isOn of [false, true]) {
    const member = new RpcMember({ flags: [`--feature-gates=StopGRPCServiceOnDefrag=${isOn}`] });
    const changes: boolean[] = [];
    member.services.serving.onChange((isServing) => changes.push(isServing));
    member.defragmentFailure = new Error('No space left on device');
    await member.call('/etcdserverpb.Maintenance/Defragment', new Uint8Array(0), () => 'done');
    assert.deepEqual(changes, isOn ? [false, true] : []);
  }
});
