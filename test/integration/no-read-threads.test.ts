import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';

const all = { key: utf8Bytes('list/'), rangeEnd: utf8Bytes('list0') };
/** Together they exceed the list cache, and make a snapshot that is worth a thread. */
const [keys, value] = [200, 'v'.repeat(200_000)];

test('--read-threads=false keeps the same lists and snapshots on the event loop', async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const usual = cluster.member(0);
    for (let i = 0; i < keys; i += 1) await cluster.client(usual).put(`list/${i}`, value);
    const without = await cluster.addMember('learner', undefined, ['--read-threads=false']);
    await cluster.promote(without);
    const threadsAfterReads = async (member: typeof usual): Promise<number> => {
      const client = cluster.client(member);
      const [list] = await Promise.all([client.range(all), client.range(all), client.snapshot()]);
      assert.equal(list.kvs.length, keys);
      const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
      const found = metrics.matchAll(/^etcd_ts_read_thread(?:s|_slices_total) (\d+)/gm);
      return Array.from(found, ([, count]) => Number(count)).reduce((a, b) => a + b);
    };
    const isOneCore = availableParallelism() === 1;
    await until('a thread is used', async () => isOneCore || (await threadsAfterReads(usual)) > 0);
    assert.equal(await threadsAfterReads(without), 0);
  });
});
