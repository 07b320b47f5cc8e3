import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from '../../support/until.ts';
import { caughtUp, promote, type Site, startFollower, startReplica, startSource } from './sites.ts';

/** The replica's series on the site's first member, without their common prefix. */
async function scrape(site: Site): Promise<ReadonlyMap<string, number>> {
  const text = await site.metrics();
  const lines = text.matchAll(/^etcd_ts_replica_(\S+) (\S+)$/gm);
  return new Map(Array.from(lines, ([, name = '', value]) => [name, Number(value)]));
}

test("a member's metrics follow the replica from its seed to its promotion", async (t) => {
  const source = await startSource(t);
  await source.client().put('key', 'value');
  const replica = await startReplica(t, source);
  const sites = { source, replica };
  assert.equal((await scrape(source)).size, 0);
  assert.deepEqual([...(await scrape(replica)).keys()], ['active', 'lag_seconds', 'lag_revisions']);

  const startedMs = Date.now();
  startFollower(t, sites);
  await caughtUp(sites);
  await until('the replica is verified, and complete since its follower started', async () => {
    const sinceSeconds = (Date.now() - startedMs) / 1_000;
    const series = await scrape(replica);
    assert.equal(series.get('active'), 1);
    assert.equal(series.get('verified_revision'), await source.revision());
    return (series.get('lag_seconds') ?? Infinity) < sinceSeconds;
  });

  await promote(sites);
  const series = await scrape(replica);
  assert.deepEqual([series.get('active'), series.has('lag_seconds')], [0, false]);
});
