/** `npm run sim:pairs -- 0.3.0` upgrades the operator at every phase of every operation. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { World } from '../../test/sim/operator/cluster-model.ts';
import { runPair } from '../../test/sim/operator/pairs.ts';
import { upgradeEvent as event } from '../../test/sim/operator/released-status.ts';
import { runTakeoverPair } from '../../test/sim/operator/takeover-pairs.ts';

const disturbances = ['MemberStarted', 'RollOutMember', 'MemberRemoved', 'RestoreStarted'];
const disturbancesIn = ({ events }: World) => events.filter((one) => disturbances.includes(one));

for (const [story, point] of [
  ['update', 'Update Verifying wait'],
  ['bad update', 'Update Starting wait'],
  ['move', 'Move Leaving act'],
  ['restore', 'Restore Starting act'],
  ['takeover', 'Retiring Stopping mixed'],
  ['takeover', 'GivingBack Joining mixed'],
] as const) {
  test(`an operator upgraded from 0.3.0 at ${point} finishes the ${story}, and does nothing twice`, async () => {
    const run = story === 'takeover' ? runTakeoverPair : runPair;
    const [plain, upgraded] = [await run({ story }), await run({ story, point, event })];
    assert.ok(upgraded.hasMet, `the points are ${plain.points.join(', ')}`);
    assert.deepEqual(disturbancesIn(upgraded.world), disturbancesIn(plain.world));
  });
}
