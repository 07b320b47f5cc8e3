/** Go etcd cannot say whether it serves, so a damaged member asks it to confirm a read. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { changeStoredBytes } from '../../support/storage/damage.ts';
import { until } from '../../support/until.ts';

test('under default flags, a damaged member gives way to members of etcd while they serve', {
  skip: missingPeers('etcd', 'etcdctl'),
}, async (t) => {
  await withCluster(t, { size: 3, kinds: ['etcd', 'etcd', 'etcd-ts'] }, async (cluster) => {
    const ours = cluster.member(2);
    const get = (path: string) => fetch(`${ours.clientUrl}${path}`);
    await cluster.lead(cluster.member(0));
    await cluster.client(ours).put('balance', 'one thousand');
    await cluster.client(ours).put('other', 'value');
    await ours.stop();
    changeStoredBytes(ours, 'one thousand', 'ten thousand');
    ours.start(cluster.initialCluster(), 'new');

    await until('the member is unready', async () =>
      (await (await get('/readyz')).text()).includes('its store is damaged'),
    );
    assert.ok((await get('/livez')).ok);
    assert.match(await (await get('/metrics')).text(), /^etcd_ts_store_damaged 1$/m);
    const id = (await cluster.client(ours).status()).header?.memberId.toString(16) ?? '';
    // etcd may miss the short time in which the member leads, so the command's result says nothing.
    await cluster.run('etcdctl', [`--endpoints=${cluster.endpoints}`, 'move-leader', id]);
    await ours.logs(/the store is damaged; transferring leadership/);
    await until('etcd leads', async () => (await cluster.leader()) !== ours);

    for (const at of [0, 1]) await cluster.member(at).kill('SIGKILL');
    await ours.logs(/serving from a damaged store/);
    assert.equal(await cluster.client(ours).get('other', true), 'value');
  });
});
