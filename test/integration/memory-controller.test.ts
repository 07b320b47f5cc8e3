/** The off switch of the memory controller, seen from inside a real member's process. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCluster } from '../support/processes/process-cluster.ts';

/** Runs before the member, and reports at its exit. The tag is a hash of V8's flags. */
const observer = `
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { cachedDataVersionTag } from 'node:v8';
const tag = cachedDataVersionTag();
const forced =
  constants.NODE_PERFORMANCE_GC_FLAGS_FORCED |
  constants.NODE_PERFORMANCE_GC_FLAGS_ALL_AVAILABLE_GARBAGE;
let hasForced = false;
new PerformanceObserver((list) => {
  hasForced ||= list.getEntries().some(({ detail }) => (detail.flags & forced) !== 0);
}).observe({ type: 'gc' });
process.on('exit', () => {
  console.log('flags changed:', tag !== cachedDataVersionTag(), 'collection forced:', hasForced);
});`;
const runBy = [
  'env',
  `NODE_OPTIONS=--import=data:text/javascript;base64,${btoa(observer)}`,
] as const;

for (const [isOn, claim] of [
  [true, "sets V8's flags and forces a collection"],
  [false, "leaves V8's flags and collections alone"],
] as const) {
  const flag = `--memory-controller=${isOn}`;
  test(`with ${flag} a member ${claim}`, (t) =>
    withCluster(t, { size: 1, kind: 'etcd-ts', flags: [flag], runBy }, async (cluster) => {
      const member = cluster.member(0);
      for (let i = 0; i < 10; i += 1) await cluster.client(member).put('k', 'v'.repeat(1e6));
      await member.logs(new RegExp(`"memory-controller":${isOn}`));
      assert.equal(await member.stop(), 'code 0');
      assert.match(
        member.logTail(),
        new RegExp(`flags changed: ${isOn} collection forced: ${isOn}`),
      );
    }));
}
