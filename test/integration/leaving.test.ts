/** How a cluster without an operator takes the end of a member. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { test } from 'node:test';
import { EtcdClient } from '../support/etcd-client.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';

const get = async (url: string): Promise<string> => await (await fetch(url)).text();

test('a leader hands over, is unready and serves during its delay; a dead one is forgotten', async (t) => {
  const flags = ['--shutdown-delay=10m', '--fast-failover', '--readyz-timeout=900ms'];
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    const leaving = await cluster.leader();
    process.kill(leaving.pid as number, 'SIGTERM');
    await until('another member leads', async () => (await cluster.leader()) !== leaving);
    assert.match(await get(`${leaving.clientUrl}/readyz`), /^\[-\]shutdown failed/);
    await cluster.client(leaving).put('key', 'value');

    const dead = await cluster.leader();
    await dead.kill('SIGKILL');
    const last = cluster.members.find((member) => member !== leaving && member !== dead);
    assert.ok(last !== undefined);
    await last.logs(/"reason":"refused".*suspects that the leader is dead/);
    await until('a survivor leads', () => cluster.leader());
    const metrics = await get(`${last.clientUrl}/metrics`);
    assert.match(metrics, /^etcd_ts_leaders_forgotten_total\{reason="refused"\} 1$/m);

    assert.equal(await leaving.kill('SIGTERM'), 'code 1');
    assert.match(await get(`${last.clientUrl}/readyz`), /no quorum has answered within 900ms/);
  });
});

test('no request fails when the leader that a client is connected to stops after a delay', async (t) => {
  const flags = ['--shutdown-delay=500ms', '--election-timeout=2000'];
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    // The client connects to the first address that answers, as it would through a Service.
    const client = new EtcdClient(`ipv4:${cluster.endpoints}`);
    t.after(() => client.close());
    const answering = async (): Promise<unknown> => (await client.put('k', 'v')).header?.memberId;
    const first = await answering();
    const statuses = await Promise.all(cluster.members.map((one) => cluster.client(one).status()));
    const leaving = cluster.member(statuses.findIndex(({ header }) => header?.memberId === first));
    await cluster.lead(leaving);
    const writers = Array.from({ length: 16 }, async () => {
      while ((await answering()) === first);
    });
    const [how] = await Promise.all([leaving.kill('SIGTERM'), ...writers]);
    assert.equal(how, 'code 0');
  });
});

test('a drained member asks its clients to reconnect, is unready, and still serves', async (t) => {
  await withCluster(t, { size: 1, flags: ['--shutdown-delay=1ms'] }, async (cluster) => {
    const member = await cluster.leader();
    const idle = connect(member.clientUrl);
    t.after(() => idle.destroy());
    await once(idle, 'remoteSettings');
    const client = cluster.client(member);
    const drained = client.call('/etcdts.v1.Failover/Drain', new Uint8Array(), () => {});
    await once(idle, 'goaway');
    assert.match(await get(`${member.clientUrl}/readyz`), /^\[-\]shutdown failed/);
    await drained;
    await client.put('key', 'value');
  });
});
