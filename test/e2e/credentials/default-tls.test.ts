/** Clusters with `auth` and without `tls.client` meet this operator and the last release's. */
import assert from 'node:assert/strict';
import { after } from 'node:test';
import { missingRelease } from '../../support/processes/released.ts';
import { kubectlEtcd } from '../application.ts';
import { ContinuousWriter } from '../continuous-writer.ts';
import {
  image,
  installOperator,
  kubectl,
  makeClaim,
  makeNamespace,
  missingLoader,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { buildRelease, released } from '../last-release.ts';
import { applicationOf, declareWriter } from '../secured-cluster.ts';
import { story } from '../story.ts';
import { TestedCluster } from '../tested-cluster.ts';

const skip = missingRelease() || missingLoader;
const auth = { auth: { enabled: true } };
const older = new TestedCluster('e2e-older');
const newer = new TestedCluster('e2e-newer');
/** It logs in over plaintext wherever a member accepts that. */
const writer = new ContinuousWriter(older, applicationOf(older));
const plain = new TestedCluster('e2e-plain');
const plainWriter = new ContinuousWriter(plain);
const step = story(writer);

after(() => Promise.all([writer.stop(), plainWriter.stop()]));

async function useOperator(wanted: string, tree?: string): Promise<void> {
  await installOperator(wanted, tree);
  const images = ['-n', operatorNamespace, '-o=jsonpath={.items[*].spec.containers[0].image}'];
  await until('only these operators', async () =>
    (await kubectl('get', 'pods', ...images)).split(' ').every((one) => one === wanted),
  );
}

async function begin(cluster: TestedCluster, size: number): Promise<void> {
  await makeNamespace(cluster.namespace);
  await makeClaim(cluster.namespace, 'backups');
  await declareWriter(cluster);
  await cluster.apply({
    size,
    ...auth,
    storageSpec: { retentionPolicy: { whenDeleted: 'Delete' } },
  });
  await cluster.settled(size);
}

const destination = { pvc: { claimName: 'backups' } };

async function backUp(cluster: TestedCluster, name: string): Promise<void> {
  await cluster.declare('EtcdBackup', name, { destination });
  const isDone = ['--for=jsonpath={.status.phase}=Completed', '--timeout=5m'];
  await kubectl('wait', `etcdbackup/${name}`, '-n', cluster.namespace, ...isDone);
}

async function rebuild(cluster: TestedCluster, name: string): Promise<void> {
  const { namespace } = cluster;
  await kubectl('delete', 'etcdcluster', 'main', '-n', namespace, '--cascade=foreground');
  await until('the end of its volumes', async () => {
    return !(await kubectl('get', 'pvc', '-n', namespace, '-o=name')).includes('data-');
  });
  await kubectl('delete', 'secret', '-n', namespace, 'main-writer-connection');
  await cluster.apply({ size: 1, ...auth, bootstrap: { restore: { backupRef: { name } } } });
  await cluster.settled(1);
}

/** What the members accept, and what the writer's Secret names. */
async function schemesOf(cluster: TestedCluster): Promise<string> {
  const read = (key: string) => cluster.secret('main-writer-connection', key);
  const [scheme] = (
    await until('a connection Secret', async () => (await read('endpoints')) || false)
  ).split(':');
  const [pod] = await cluster.pods();
  const [, stage] =
    /client=(\w+)/.exec(pod?.metadata?.annotations?.['etcd-ts.dev/tls'] ?? '') ?? [];
  return `${stage} ${scheme}${(await read('ca.crt')) && ' ca.crt'}`;
}

step(
  'clusters of the last release keep members, addresses and writes; one with passwords is warned',
  async (t) => {
    await buildRelease();
    await useOperator(released.image, released.tree);
    await makeNamespace(plain.namespace);
    await plain.apply({ size: 3 });
    await begin(older, 3);
    await backUp(older, 'old');
    await plain.settled(3);
    await Promise.all([writer.start(), plainWriter.start()]);
    const podsOfBoth = () => Promise.all([older.podUids(), plain.podUids()]);
    const pods = await podsOfBoth();
    await useOperator(image);
    await older.statusWith('the warning', ({ warningDetails = [] }) =>
      warningDetails.some(({ reason }) => reason === 'PasswordsInPlaintext'),
    );
    assert.deepEqual(await podsOfBoth(), pods);
    for (const cluster of [older, plain]) await cluster.patch({ image });
    await older.settled(3);
    const { endpoints, warningDetails = [] } = await plain.settled(3);
    assert.match(endpoints.client, /^http:/);
    assert.ok(!warningDetails.some(({ reason }) => reason === 'PasswordsInPlaintext'));
    await plain.assertKept(t, plainWriter);
    await kubectl('delete', 'namespace', '--wait=false', plain.namespace);
    assert.equal(await schemesOf(older), 'plain http');
    await older.assertKept(t, writer, applicationOf(older));
  },
  skip,
);

step(
  'its rebuild accepts TLS, still names http, and names the client that logs in over it',
  async () => {
    await rebuild(older, 'old');
    assert.equal(await schemesOf(older), 'both http');
    await writer.start();
    await backUp(older, 'new');
    await kubectlEtcd(older, 'ctl', 'put', 'greeting', 'hello');
    await older.patch({ storageSpec: { retentionPolicy: { whenDeleted: 'Delete' } } });
    const { clientsAtRisk = [] } = await older.statusWith('a client at risk', (status) =>
      Boolean(status.clientsAtRisk),
    );
    assert.deepEqual(
      [...new Set(clientsAtRisk.map(({ reason, user }) => `${reason} ${user}`))],
      ['PlaintextLogin writer'],
    );
    await writer.stop();
    await kubectl('delete', 'namespace', '--wait=false', older.namespace);
  },
  skip,
);

step(
  'a new cluster names https, and so does its rebuild',
  async () => {
    await begin(newer, 1);
    assert.equal(await schemesOf(newer), 'both https ca.crt');
    await backUp(newer, 'first');
    await rebuild(newer, 'first');
    assert.equal(await schemesOf(newer), 'both https ca.crt');
  },
  skip,
);

step(
  'with the field that the guide names, a rollback of the operator restarts no member',
  async () => {
    const pods = await newer.podUids();
    await newer.patch({ tls: { client: { allowPlaintext: true } } });
    await newer.settled(1);
    await useOperator(released.image, released.tree);
    // A new generation that changes no pod: its status shows that the old operator has made a pass.
    await newer.patch({ storageSpec: { retentionPolicy: { whenDeleted: 'Delete' } } });
    await newer.settled(1);
    assert.deepEqual([await schemesOf(newer), await newer.podUids()], ['both https ca.crt', pods]);
    await useOperator(image);
    await kubectl('delete', 'namespace', '--wait=false', newer.namespace);
  },
  skip,
);
