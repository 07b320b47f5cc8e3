import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runPair } from '../../../../test/sim/operator/pairs.ts';
import {
  clusterOf,
  inputOf,
  observedOf,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { doing, formed, Passes, run } from '../../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../../api/conditions.ts';
import { windowWait } from './windows.ts';

const nightly = { schedule: '30 2 * * *', duration: '1h', timeZone: 'Europe/Berlin' };

test('a window follows its time zone, also on the day that lacks its hour', () => {
  const cluster = clusterOf({ maintenance: { windows: [nightly] } });
  for (const [now, opens] of [
    ['2027-01-10T01:29:59Z', '2027-01-10T01:30:00Z'],
    ['2027-01-10T01:30:00Z', undefined],
    ['2027-01-10T02:29:59Z', undefined],
    ['2027-01-10T02:30:00Z', '2027-01-11T01:30:00Z'],
    ['2027-07-10T00:00:00Z', '2027-07-10T00:30:00Z'],
    ['2027-03-28T00:00:00Z', '2027-03-28T01:00:00Z'],
  ] as const) {
    const wait = windowWait(inputOf(cluster, observedOf(cluster, {}), Date.parse(now)));
    assert.equal(wait?.split(' ').at(-1), opens, now);
  }
});

test('a window that cannot open is refused with the cause', () => {
  for (const [wrong, cause] of [
    [{ timeZone: 'Berlin' }, /timeZone "Berlin" is unknown/],
    [{ schedule: '0 0 30 2 *' }, /never comes/],
    [{ duration: '0s' }, /at least one minute/],
  ] as const) {
    assert.throws(() => clusterOf({ maintenance: { windows: [{ ...nightly, ...wrong }] } }), cause);
  }
});

test('a defragmentation that falls due outside a window runs in the next', () => {
  const maintenance = { windows: [nightly], defrag: { schedule: '10 0 * * *' } };
  const passes = new Passes({ size: 1, maintenance }, { 'main-0': {} });
  const done = [0, 1_800, 3_600].map((seconds) => doing(passes.after(seconds)));
  assert.deepEqual(done, ['nothing', 'nothing', 'defragment main-0']);
});

test('a window that never opens stalls the cluster only while something waits for it', () => {
  const windows = [{ ...nightly, timeZone: 'Europe/Berln' }];
  const stalled = (status: object) => {
    const cluster = clusterOf({ size: 1 }, { status: { ...formed.status, ...status } });
    const spec = { ...cluster.spec, maintenance: { nospace: 'ReportOnly', windows } } as const;
    const found = conditionIn(run({ ...cluster, spec }, { 'main-0': {} }).status, 'Stalled');
    return found?.status === 'True' && found.reason;
  };
  const storage = { volumeSizeRequest: '8Gi', otherClass: ['a'], tooLarge: [] };
  const update = { specHash: 'a', phase: 'Pending', members: [] };
  assert.deepEqual([{}, { update }, { storage }].map(stalled), [false, 'NoWindow', 'NoWindow']);
});

test('the larger quota of a full store waits for no window, and the alarm then ends', async () => {
  const { happened } = await runPair({ story: 'full store' });
  assert.ok(happened.includes('raise the store quota') && happened.includes('AlarmDisarmed'));
});
