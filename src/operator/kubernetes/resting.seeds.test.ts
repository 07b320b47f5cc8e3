import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { FormedCluster } from '../../../test/support/operator/formed-cluster.ts';
import { reconcileLimits } from '../core/limits.ts';
import { Runner } from '../runner/runner.ts';

const { stableWaitMs, restMinMs, restMaxMs } = reconcileLimits;
const spec = { size: 3, fastFailover: { enabled: false }, storageSpec: { medium: 'Memory' } };

/** Resolves to the wait that the next pass asks for, once the clock has reached that pass. */
function waitsOf(t: TestContext, formed: FormedCluster): () => Promise<number> {
  const { mock } = t.mock.method(Runner.prototype, 'pass');
  return async () => {
    const count = mock.callCount();
    await formed.passUntil('a pass', () => mock.callCount() > count, 1_000);
    return (await mock.calls[count]?.result) ?? NaN;
  };
}

async function settled(t: TestContext, more: object) {
  const formed = await FormedCluster.start({ ...spec, ...more });
  t.after(() => formed[Symbol.asyncDispose]());
  await formed.passUntil('it runs', () => formed.status?.phase === 'Healthy');
  const nextWait = waitsOf(t, formed);
  for (let passes = 0; passes < 3; passes += 1) await nextWait();
  return { formed, nextWait };
}

test('a healthy cluster rests, writes nothing, and wakes at a change', async (t) => {
  const { formed, nextWait } = await settled(t, {});
  const writes = formed.server.writes.length;
  const waitMs = await nextWait();
  assert.ok(waitMs >= restMinMs && waitMs <= restMaxMs, `it waits ${waitMs} ms`);
  assert.equal(formed.server.writes.length, writes);
  formed.change({ size: 5 });
  await formed.passUntil('the change is seen', () => formed.status?.observedGeneration === 2, 0);
});

test('no rest outlasts the time at which something is due', async (t) => {
  const { formed, nextWait } = await settled(t, {
    maintenance: { defrag: { schedule: '15 0 * * *' } },
  });
  const dueMs = Date.parse(formed.status?.maintenance?.nextDefragTime ?? '');
  const waits: number[] = [];
  while (waits.at(-1) !== stableWaitMs) {
    waits.push(await nextWait());
    assert.ok(formed.clock.wallMs() < dueMs + 2_000);
  }
  assert.ok(waits.length > 1 && formed.clock.wallMs() >= dueMs - restMaxMs);
});

test('a cluster whose tokens may expire sooner does not rest', async (t) => {
  const { nextWait } = await settled(t, { etcdOptions: ['--auth-token-ttl=60'] });
  assert.equal(await nextWait(), stableWaitMs);
});
