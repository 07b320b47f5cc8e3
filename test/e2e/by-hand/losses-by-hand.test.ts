/**
 * The losses of losses.test.ts without the operator: plain pods, repaired with kubectl and etcdctl
 * as docs/guides/recovery.md describes. The script knows the cause and starts at once, so its times
 * are a lower bound for a person.
 */
import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import { EtcdClient } from '../../support/etcd-client.ts';
import { ContinuousWriter, endpointOf } from '../continuous-writer.ts';
import { applyManifest, image, kubectl, podsOf, until } from '../kubernetes.ts';
import {
  damageLog,
  killPods,
  loseVolumes,
  printTime,
  tieToDeadNode,
  volumeHasNode,
} from '../lose-data.ts';

const cluster = { namespace: 'e2e-by-hand', name: 'plain' };
const { namespace } = cluster;
const labels = { 'etcd-ts.dev/cluster': cluster.name };
const survivor = 'plain-0';
const writer = new ContinuousWriter(cluster);
// The printed pauses are measured at this rate.
writer.everyMs = 15;
let members = [survivor, 'plain-1', 'plain-2'];
let nextOrdinal = members.length;

before(async () => {
  await applyManifest({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
  const spec = { clusterIP: 'None', selector: labels, publishNotReadyAddresses: true };
  await make('Service', 'peers', spec);
  await until('the default account', () => kubectl('get', 'sa', '-n', namespace, 'default'));
  await Promise.all(members.map((name) => start(name, '--initial-cluster-state=new')));
  await serving();
  await writer.start();
});

after(async () => {
  await writer.stop();
  await kubectl('delete', 'namespace', namespace, '--wait=false');
});

test('a member whose volume is gone is replaced by hand', async (t) => {
  const [, victim = ''] = members;
  await loseVolumes(namespace, [victim]);
  await replace(t, victim);
});

test('a member whose node is gone is replaced by hand', async (t) => {
  const [, victim = ''] = members;
  const node = 'e2e-dead-node-by-hand';
  if (!(await tieToDeadNode(namespace, victim, node))) return t.skip(volumeHasNode);
  await kubectl('delete', 'node', node);
  await killPods(namespace, [victim]);
  await replace(t, victim);
});

test('a member whose log is damaged is replaced by hand', async (t) => {
  const [, victim = ''] = members;
  await damageLog(namespace, victim);
  await replace(t, victim);
});

test('a lost majority is recovered by hand', async (t) => {
  await at(survivor, (client) => client.put('kept', 'yes'));
  await loseVolumes(namespace, members.slice(1));
  const beganMs = performance.now();
  members = [survivor];
  await kubectl('delete', 'pod', '-n', namespace, `${survivor}-0`);
  await start(survivor, '--force-new-cluster-once=byhand');
  await serving();
  printTime(t, 'until the cluster serves', beganMs);
  await addMember();
  const last = await addMember();
  printTime(t, 'until three members vote', beganMs);
  assert.equal(await at(last, (client) => client.get('kept')), 'yes');
});

async function replace(t: TestContext, victim: string): Promise<void> {
  const beganMs = performance.now();
  await changeMembers('remove', await idOf(victim));
  members = members.filter((name) => name !== victim);
  await addMember();
  printTime(t, 'until another one votes in its place', beganMs);
  assert.equal((await at(survivor, (client) => client.memberList())).members.length, 3);
}

async function addMember(): Promise<string> {
  const name = `plain-${nextOrdinal}`;
  nextOrdinal += 1;
  await changeMembers('add', name, '--learner', `--peer-urls=${urlOf(name, 2380)}`);
  members.push(name);
  await start(name, '--initial-cluster-state=existing');
  await changeMembers('promote', await idOf(name));
  await serving();
  return name;
}

/** Retries, because etcd refuses a change until its members have been connected for a while. */
async function changeMembers(...args: readonly string[]): Promise<void> {
  const etcdctl = ['exec', '-n', namespace, `${survivor}-0`, '--', 'etcdctl'];
  await until(`member ${args.join(' ')}`, () =>
    kubectl(...etcdctl, '--command-timeout=60s', 'member', ...args),
  );
}

function idOf(name: string): Promise<string> {
  return at(survivor, async (client) =>
    (await client.memberList()).members.find((one) => one.name === name)?.ID.toString(16),
  );
}

async function serving(): Promise<void> {
  for (const name of members) await at(name, (client) => client.put('serving', name));
}

function at<T>(name: string, ask: (client: EtcdClient) => Promise<T | undefined>): Promise<T> {
  return until(`${name} answers`, async () => {
    const pods = await podsOf(cluster);
    const [endpoint] = pods.filter((pod) => pod.metadata?.name === `${name}-0`).flatMap(endpointOf);
    if (endpoint === undefined) return undefined;
    const client = new EtcdClient(endpoint, 2_000);
    return await ask(client).finally(() => client.close());
  });
}

async function start(name: string, flag: string): Promise<void> {
  const claimName = `data-${name}-0`;
  const resources = { requests: { storage: '1Gi' } };
  await make('PersistentVolumeClaim', claimName, { accessModes: ['ReadWriteOnce'], resources });
  const args = [
    'server',
    flag,
    `--name=${name}`,
    '--data-dir=/var/lib/etcd/data',
    '--listen-client-urls=http://0.0.0.0:2379',
    '--listen-peer-urls=http://0.0.0.0:2380',
    `--advertise-client-urls=${urlOf(name, 2379)}`,
    `--initial-advertise-peer-urls=${urlOf(name, 2380)}`,
    `--initial-cluster=${members.map((one) => `${one}=${urlOf(one, 2380)}`).join()}`,
  ];
  const volumeMounts = [{ name: 'data', mountPath: '/var/lib/etcd' }];
  await make('Pod', `${name}-0`, {
    hostname: name,
    subdomain: 'peers',
    securityContext: { fsGroup: 65_532 },
    containers: [{ name: 'etcd', image, args, volumeMounts }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
  });
}

function make(kind: string, name: string, spec: object): Promise<void> {
  return applyManifest({ apiVersion: 'v1', kind, metadata: { namespace, name, labels }, spec });
}

function urlOf(name: string, port: number): string {
  return `http://${name}.peers.${namespace}.svc:${port}`;
}
