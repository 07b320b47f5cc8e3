import assert from 'node:assert/strict';
import { test } from 'node:test';
import { passiveReachesMore, type Views } from './passive-reachability.ts';

const nowMs = 100_000;

function views(namespace: string, unseenMs: number, silenceMs = 0, leader = 1n): Views {
  const verdict = unseenMs
    ? { status: 'Unknown', reason: 'MembersUnreachable' }
    : { status: 'True' };
  const lastTransitionTime = new Date(nowMs - unseenMs).toISOString();
  const conditions = [{ type: 'Available', ...verdict, lastTransitionTime }];
  const last = { leader, receivedMs: nowMs - silenceMs, millisSinceLeaderHeard: 0 };
  return {
    cluster: { metadata: { namespace }, status: { conditions } },
    streams: [{ last }],
  } as unknown as Views;
}

for (const [when, all, expected] of [
  ['it alone sees most namespaces', [views('a', 30_000), views('b', 30_000), views('c', 0)], true],
  ['there is no cluster', [], false],
  ['the other has just lost sight', [views('a', 5_000)], false],
  ['neither sees', [views('a', 30_000, 30_000)], false],
  ['it sees only a member without a leader', [views('a', 30_000, 0, 0n)], false],
  [
    'one tenant hides many clusters',
    [views('a', 30_000), views('a', 30_000), views('b', 0)],
    false,
  ],
] as const) {
  test(`a passive pod ${expected ? 'asks' : 'does not ask'} for the lease if ${when}`, () => {
    assert.equal(passiveReachesMore(all, nowMs), expected);
  });
}
