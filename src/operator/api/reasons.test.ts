import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cause } from './conditions.ts';
import { clusterStatus } from './etcd-cluster.ts';

test('a reason outside the table does not compile, but parses in a status of another release', () => {
  // @ts-expect-error The table has no such reason.
  const { reason, message }: Cause = { reason: 'OfAnotherRelease', message: 'why' };
  const written = {
    conditions: [{ type: 'Stalled', status: 'True', reason, message }],
    update: { reason },
  };
  const { conditions, update } = clusterStatus.parse(written);
  assert.deepEqual([conditions[0]?.reason, update?.reason], [reason, reason]);
});
