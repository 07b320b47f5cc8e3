import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { status } from '@grpc/grpc-js';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { decodeStatusResponse } from '../../proto/generated/etcdserverpb.ts';
import { decodeObserveResponse, encodeObserveResponse } from '../../proto/generated/etcdtspb.ts';
import { MemberClient } from './member-client.ts';
import { MemberConnections } from './member-connections.ts';
import { UserTokens } from './user-tokens.ts';

/** One member that answers no ping, and whose first calls each end in a timeout after `wait`. */
function connectionsTo(t: TestContext, timeouts: number, wait: 'advance' | 'standStill') {
  const clock = new ManualClock();
  const { mock } = t.mock.method(MemberClient.prototype, 'observe', () => () => {});
  const report = (term: number): void =>
    mock.calls[0]?.arguments[0]?.(decodeObserveResponse(encodeObserveResponse({ term })));
  const awaited: unknown[] = [];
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
    clock,
    tokens: new UserTokens(clock),
    onTick: () => {},
    onChange: (isAwaited) => awaited.push(isAwaited),
    expected: () => undefined,
    credentials: () => ({}),
  });
  const endpoint = 'http://127.0.0.1:1';
  connections.setTargets([{ memberName: 'm', podUid: '1', endpoint, isRunning: true }]);
  const refreshed = async () => {
    await connections.refreshViews();
    return [connections.views[0]?.kind, calls];
  };
  return { clock, connections, refreshed, report, awaited };
}

test("a timeout during the operator's own stall is not the member's", async (t) => {
  const { refreshed, report } = connectionsTo(t, 2, 'standStill');
  report(1);
  assert.deepEqual(await refreshed(), ['reported', 3]);
});

test('an operator that keeps stalling gives no verdict', async (t) => {
  const { connections, refreshed, report } = connectionsTo(t, Infinity, 'standStill');
  report(1);
  await assert.rejects(refreshed(), /too busy/);
  assert.deepEqual(connections.views, []);
});

test('only the first pass waits for a member that is silent', async (t) => {
  const { refreshed, report } = connectionsTo(t, Infinity, 'advance');
  report(1);
  assert.deepEqual(await refreshed(), ['unreachable', 1]);
  assert.deepEqual(await refreshed(), ['unreachable', 1]);
});

test('the first pass waits for the first reports, and only later ones need another', async (t) => {
  const { connections, refreshed, report, awaited } = connectionsTo(t, 0, 'advance');
  const first = refreshed();
  await turns(5);
  assert.deepEqual(connections.views, []);
  report(1);
  assert.deepEqual(await first, ['reported', 1]);
  report(2);
  assert.deepEqual(awaited, [true, false]);
});

test('a member that never reports delays only the first pass, by two seconds', async (t) => {
  const { clock, refreshed } = connectionsTo(t, 0, 'advance');
  const first = refreshed();
  clock.standStill(2_000);
  clock.advance(0);
  assert.deepEqual(await first, ['reported', 1]);
  assert.deepEqual(await refreshed(), ['reported', 2]);
});
