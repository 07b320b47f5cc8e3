import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Passes } from '../../../test/support/operator/reconcile-rows.ts';
import { BlockedBackoff } from './idle.ts';

const down = { report: false, pod: { isReady: false } } as const;

test('a cluster that stays blocked gets fewer passes, until its blocker changes', () => {
  const passes = new Passes({}, { 'main-0': {}, 'main-1': {}, 'main-2': down });
  const pace = new BlockedBackoff();
  const blocked = passes.after(0);
  assert.deepEqual(
    [0, 30_000, 600_000].map((nowMs) => pace.pauseMs(blocked, nowMs)),
    [0, 3_000, 15_000],
  );
  assert.equal(pace.pauseMs(passes.after(0, { 'main-1': down, 'main-2': {} }), 700_000), 0);
});

test('an operation that waits for its own work keeps its pace', () => {
  const learner = { listed: { isLearner: true }, report: { raftAppliedIndex: 0 } };
  const joining = new Passes({}, { 'main-0': {}, 'main-1': {}, 'main-2': learner }).after(0);
  assert.equal(joining.status.operation?.message.includes('is catching up'), true);
  const pace = new BlockedBackoff();
  assert.deepEqual([pace.pauseMs(joining, 0), pace.pauseMs(joining, 600_000)], [0, 0]);
});
