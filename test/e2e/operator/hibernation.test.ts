/** A cluster with TLS is fenced, hibernated and woken under load, and loses nothing. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { ContinuousWriter } from '../continuous-writer.ts';
import { installOperator, kubectl, makeNamespace } from '../kubernetes.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const cluster = new TestedCluster('e2e-hibernation');
const writer = new ContinuousWriter(cluster, (pod, timeoutMs) => cluster.client(pod, timeoutMs));
const step = story(writer);
const claims = () => kubectl('get', 'pvc', '-n', cluster.namespace, '-o=jsonpath={..uid}');
let ids: readonly string[] = [];
let claimUids = '';

after(() => writer.stop());

step('a cluster with TLS runs under load', async () => {
  await installOperator();
  await makeNamespace(cluster.namespace);
  await cluster.apply({ size: 3, tls: {} });
  ids = (await cluster.settled(3)).members.map(({ id }) => id);
  claimUids = await claims();
  await writer.start();
});

step('the leader is fenced, and a second fence is refused', async () => {
  const { status, member } = await cluster.leader();
  const other = status.members.find(({ name }) => name !== member.name)?.name;
  await cluster.patch({ fencedMembers: [member.name, other] });
  await cluster.says(new RegExp(`${other} is not fenced: the other members would have no quorum`));
  await cluster.statusWith(
    'two pods',
    async ({ ready }) => ready === '2/3' && (await cluster.pods()).length === 2,
  );
  assert.equal((await cluster.condition('Available'))?.status, 'True');
  await cluster.patch({ fencedMembers: null });
  await cluster.settled(3);
});

step('it hibernates, and wakes with the same members and claims', async () => {
  await cluster.patch({ hibernate: true });
  await kubectl(
    'wait',
    'etcdcluster/main',
    '-n',
    cluster.namespace,
    '--for=condition=Hibernated',
    '--timeout=5m',
  );
  assert.deepEqual(await cluster.pods(), []);
  await cluster.patch({ hibernate: false });
  assert.deepEqual(
    (await cluster.settled(3)).members.map(({ id }) => id),
    ids,
  );
  assert.equal(await claims(), claimUids);
});

step('the API server refuses to hibernate members in memory', async () => {
  const spec = { storageSpec: { medium: 'Memory' }, hibernate: true };
  await assert.rejects(new TestedCluster(cluster.namespace, 'memory').apply(spec), /need volumes/);
});

step('every acknowledged write is there', (t) => cluster.assertKept(t, writer));
