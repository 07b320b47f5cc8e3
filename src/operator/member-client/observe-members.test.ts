import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stableErrorText } from './observe-members.ts';

const unconnected = '14 UNAVAILABLE: No connection established. Last error:';

test("a silent member's reason has neither times nor gRPC's own words", () => {
  for (const [code, text, expected] of [
    [
      4,
      '4 DEADLINE_EXCEEDED: Deadline exceeded after 2.001s,LB pick: 0.001s',
      'does not answer in time',
    ],
    [14, `${unconnected} null. Resolution note: `, 'cannot be reached'],
    [14, `${unconnected} Error: connect ECONNREFUSED 10.0.0.1:2379`, 'refuses connections'],
    [
      14,
      `${unconnected} Error: certificate has expired (2026-12-27T20:55:23.000Z). Resolution note: `,
      'cannot be reached: certificate has expired',
    ],
  ] as const) {
    assert.equal(stableErrorText(Object.assign(new Error(text), { code })), expected);
  }
});
