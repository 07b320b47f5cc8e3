/** A cluster whose pods a platform changes, on nodes that only the changed pods tolerate. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { installOperator, kubectl, makeClaim, makeNamespace } from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';
import { addedRequests, addedTaint, installWebhook } from './webhook.ts';

const cluster = new TestedCluster('e2e-webhook');
const { namespace } = cluster;
const step = story();

after(async () => {
  await kubectl(
    'delete',
    `mutatingwebhookconfiguration/${namespace}`,
    `namespace/${namespace}`,
    '--wait=false',
  );
  await kubectl('taint', 'nodes', '--all', `${addedTaint}-`);
});

step('it forms with an added toleration, sidecar and requests', async () => {
  await installOperator();
  await makeNamespace(namespace);
  await installWebhook(namespace);
  await kubectl('taint', 'nodes', '--all', `${addedTaint}:NoSchedule`);
  await cluster.apply({ size: 3, updateStrategy: { canaryDuration: '0s' } });
  await cluster.settled(3);
  for (const { spec } of await cluster.pods()) {
    assert.deepEqual(
      spec?.containers.map(({ name }) => name),
      ['proxy', 'etcd'],
    );
    assert.deepEqual({ ...spec.containers[1]?.resources?.requests }, addedRequests);
  }
  await cluster.askOne((client) => client.put('key', 'saved'));
});

step(
  'an update restarts every member in place, although the manifest tolerates no node',
  async () => {
    const ids = async () => (await cluster.settled(3)).members.map(({ id }) => id);
    const [before, pods] = [await ids(), await cluster.podUids()];
    await cluster.patch({ etcdOptions: ['--snapshot-count=5000'] });
    assert.deepEqual(await ids(), before);
    for (const uid of await cluster.podUids()) assert.ok(!pods.has(uid));
  },
);

step('a backup and its restore end, although their sidecars never do', async () => {
  await makeClaim(namespace, 'backups');
  await cluster.declare('EtcdBackup', 'good', { destination: { pvc: { claimName: 'backups' } } });
  const isDone = ['--for=jsonpath={.status.phase}=Completed', '--timeout=5m'];
  await kubectl('wait', 'etcdbackup/good', '-n', namespace, ...isDone);
  await cluster.askOne((client) => client.put('key', 'accident'));
  const { clusterID: replaces } = await cluster.settled(3);
  await cluster.patch({ size: 1, restore: { backupRef: { name: 'good' }, replaces } });
  await cluster.statusWith('another id', ({ clusterID }) => clusterID !== replaces);
  await cluster.settled(1);
  assert.equal(await cluster.askOne((client) => client.get('key')), 'saved');
});
