import assert from 'node:assert/strict';
import { test } from 'node:test';
import { exceedsApplyBacklog } from './too-many-requests.ts';

const revoke = { leaseRevoke: { ID: 1n } };
const put = { put: {} };

test('requests are rejected when more than 5,000 entries wait to be applied', () => {
  const load = (commitIndex: number, prefersRevokes = false) => ({
    raft: { commitIndex },
    machine: { appliedIndex: 100 },
    prefersRevokes,
  });
  for (const request of [put, revoke, undefined]) {
    assert.equal(exceedsApplyBacklog(load(5_100), request), false);
    assert.equal(exceedsApplyBacklog(load(5_101), request), true);
  }
  assert.equal(exceedsApplyBacklog(load(5_101, true), put), true);
  assert.equal(exceedsApplyBacklog(load(5_101, true)), true);
  assert.equal(exceedsApplyBacklog(load(10_100, true), revoke), false);
  assert.equal(exceedsApplyBacklog(load(10_101, true), revoke), true);
});
