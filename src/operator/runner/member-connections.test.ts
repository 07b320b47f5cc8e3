import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { status } from '@grpc/grpc-js';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { decodeStatusResponse } from '../../etcd/proto/generated/etcdserverpb.ts';
import { MemberClient } from '../member-client/member-client.ts';
import { UserTokens } from '../member-client/user-tokens.ts';
import { MemberConnections } from './member-connections.ts';

/** One member that answers no ping, and whose first calls each end in a timeout after `wait`. */
function connectionsTo(t: TestContext, timeouts: number, wait: 'advance' | 'standStill') {
  const clock = new ManualClock();
  t.mock.method(MemberClient.prototype, 'observe', () => () => {});
  t.mock.method(MemberClient.prototype, 'ping', () => new Promise(() => {}));
  t.mock.method(MemberClient.prototype, 'memberList', () => Promise.resolve([]));
  let calls = 0;
  t.mock.method(MemberClient.prototype, 'status', async () => {
    calls += 1;
    if (calls > timeouts) return decodeStatusResponse(new Uint8Array(0));
    await turns(1);
    clock[wait](2_000);
    await turns(3);
    throw Object.assign(new Error('too late'), { code: status.DEADLINE_EXCEEDED });
  });
  const connections = new MemberConnections({
    ...{ clock, tokens: new UserTokens(clock), onChange: () => {}, onTick: () => {} },
    ...{ expected: () => undefined, credentials: () => ({}) },
  });
  const endpoint = 'http://127.0.0.1:1';
  connections.setTargets([{ memberName: 'm', instanceUid: '1', endpoint, isRunning: true }]);
  const refreshed = async () => {
    await connections.refreshViews();
    return [connections.views[0]?.kind, calls];
  };
  return { connections, refreshed };
}

test("a timeout during the operator's own stall is not the member's", async (t) => {
  const { refreshed } = connectionsTo(t, 2, 'standStill');
  assert.deepEqual(await refreshed(), ['reported', 3]);
});

test('an operator that keeps stalling gives no verdict', async (t) => {
  const { connections, refreshed } = connectionsTo(t, Infinity, 'standStill');
  await assert.rejects(refreshed(), /too busy/);
  assert.deepEqual(connections.views, []);
});

test('only the first pass waits for a member that is silent', async (t) => {
  const { refreshed } = connectionsTo(t, Infinity, 'advance');
  assert.deepEqual(await refreshed(), ['unreachable', 1]);
  assert.deepEqual(await refreshed(), ['unreachable', 1]);
});
