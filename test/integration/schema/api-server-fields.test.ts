/** The fields whose effect is up to the API server, with the chart installed on a real one. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import {
  KubeConfig,
  type KubernetesObject,
  type V1PersistentVolumeClaim,
  type V1Service,
} from '@kubernetes/client-node';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import { volumeNamed } from '../../../src/operator/core/action.ts';
import { isRefusal } from '../../../src/operator/features/admission/io/refused-writes.ts';
import { clientService } from '../../../src/operator/features/membership/services.ts';
import { KubernetesActions } from '../../../src/operator/kubernetes/kubernetes-actions.ts';
import { KubernetesClient } from '../../../src/operator/kubernetes-client/kubernetes-client.ts';
import { readVolume } from '../../../src/operator/kubernetes-client/read-objects.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { memberVolumePlan } from '../../../src/operator/resources/claim.ts';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';

const chart = `'${join(repositoryRoot, 'charts/etcd-operator')}'`;
const namespacePath = (name: string) => `/api/v1/namespaces/${name}`;
const clustersIn = (namespace: string) =>
  `/apis/${apiVersion}/namespaces/${namespace}/etcdclusters`;

let server: LoneApiServer;
before(async () => {
  server = await startLoneApiServer();
  helm(`install first ${chart}`);
});
after(() => server[Symbol.asyncDispose]());

function helm(words: string): void {
  const { url, token, caFile } = server;
  const access = `--kubeconfig=/dev/null --kube-apiserver=${url} --kube-token=${token} --kube-ca-file=${caFile}`;
  server.shell(`helm ${access} -n default ${words}`);
}

function connect(t: TestContext): KubernetesClient {
  const config = new KubeConfig();
  const caData = readFileSync(server.caFile, 'base64');
  config.loadFromClusterAndUser(
    { name: 'lone', server: server.url, caData, skipTLSVerify: false },
    { name: 'admin', token: server.token },
  );
  const client = new KubernetesClient(config);
  t.after(() => client.close());
  return client;
}

async function createNamespace(name: string): Promise<void> {
  assert.equal((await server.send('POST', namespacePath(''), { metadata: { name } })).code, 201);
}

function createCluster(namespace: string, name: string, spec: object): Promise<unknown> {
  const cluster = { apiVersion, kind: 'EtcdCluster', metadata: { name }, spec };
  return until(
    name,
    async () => (await server.send('POST', clustersIn(namespace), cluster)).code === 201,
  );
}

/** The API server follows policies and their parameters with a delay. */
function deletionGets(code: number, path: string): Promise<unknown> {
  const isAnswer = async () => (await server.send('DELETE', `${path}?dryRun=All`)).code === code;
  return until(`${code} for ${path}`, isAnswer);
}

test('a protected cluster and its namespace stay, until the command in the error is run', async () => {
  await createNamespace('shop');
  await createCluster('shop', 'main', { deletionProtection: true });
  await createCluster('shop', 'cache', {});
  const [cluster, namespace] = [`${clustersIn('shop')}/main`, namespacePath('shop')];
  await deletionGets(403, cluster);
  await deletionGets(403, namespace);
  assert.equal((await server.send('DELETE', `${clustersIn('shop')}/cache`)).code, 200);
  await createNamespace('other');
  await deletionGets(200, namespacePath('other'));

  helm('uninstall first');
  const commands = new Set<string>();
  for (const path of [cluster, clustersIn('shop'), namespace]) {
    const { code, text } = await server.send('DELETE', path, { propagationPolicy: 'Foreground' });
    assert.equal(code, 403, text);
    const { message } = JSON.parse(text) as { message: string };
    commands.add(/kubectl patch .*/.exec(message)?.[0] ?? assert.fail(message));
  }
  for (const path of [cluster, namespace]) {
    const { metadata } = JSON.parse((await server.send('GET', path)).text) as KubernetesObject;
    assert.deepEqual([Boolean(metadata?.uid), metadata?.deletionTimestamp], [true, undefined]);
  }
  assert.equal(commands.size, 1);
  server.shell([...commands].join());
  await deletionGets(200, cluster);
  await deletionGets(200, namespace);
});

test('a protected cluster does not hold up a namespace that is already terminating', async () => {
  await createNamespace('going');
  await createCluster('going', 'main', {});
  assert.equal((await server.send('DELETE', namespacePath('going'))).code, 200);
  server.shell(
    `kubectl patch etcdcluster -n going main --type=merge -p 'spec: {deletionProtection: true}'`,
  );
  await deletionGets(200, clustersIn('going'));
});

test('a bound claim changes its VolumeAttributesClass in place', async (t) => {
  const client = connect(t);
  await createNamespace('db');
  let claim: V1PersistentVolumeClaim | undefined;
  const actions = new KubernetesActions(client, {
    known: () => claim,
    written: (_, object) => void (claim = object),
    deleted: () => assert.fail(),
  });
  const observed = () => readVolume(claim ?? assert.fail());
  const cluster = clusterOf({ storageSpec: { volumeAttributesClassName: 'silver' } });
  const modify = () =>
    actions.execute(cluster, {
      kind: 'modify-volume',
      ...volumeNamed(observed()),
      attributesClassName: 'gold',
    });
  /** As the volume controller and the driver write it. */
  const report = (status: object) => {
    const patch = `--subresource=status --type=merge -p '${JSON.stringify({ status })}'`;
    claim = JSON.parse(server.shell(`kubectl patch pvc -n db ${observed().name} ${patch} -o json`));
  };

  await actions.execute(cluster, {
    kind: 'ensure-volume',
    volume: memberVolumePlan(cluster, 'main-0'),
  });
  const { id, attributesClassName, awaits } = observed();
  assert.deepEqual([attributesClassName, awaits?.attributesClassName], ['silver', 'silver']);
  await assert.rejects(modify, /immutable/, 'the operator must wait until the claim is bound');
  report({ phase: 'Bound', currentVolumeAttributesClassName: 'silver' });
  await modify();
  assert.deepEqual([observed().id, observed().attributesClassName], [id, 'gold']);
  report({
    modifyVolumeStatus: { status: 'Infeasible', targetVolumeAttributesClassName: 'gold' },
    conditions: [{ type: 'ModifyVolumeError', status: 'True', message: 'too many IOPS' }],
  });
  assert.equal(observed().modification, 'Infeasible: too many IOPS');
  report({ currentVolumeAttributesClassName: 'gold' });
  assert.equal(observed().modification, undefined);
});

test('a node port and a traffic policy can be set and removed, and a taken port is refused', async (t) => {
  const client = connect(t);
  const apply = async (name: string, service: object) => {
    const wanted = clientService(clusterOf({ service }));
    const metadata = { name, namespace: 'default' };
    const { spec } = await client.apply<V1Service>(resources.service, { ...wanted, metadata });
    return [spec?.ports?.[0]?.nodePort, spec?.externalTrafficPolicy];
  };
  for (const type of ['NodePort', 'LoadBalancer']) {
    const pinned = { type, nodePort: 30_079, externalTrafficPolicy: 'Local' };
    await apply('first', { type });
    assert.deepEqual(await apply('first', pinned), [30_079, 'Local']);
    await assert.rejects(apply('second', pinned), isRefusal);
    await assert.rejects(apply('first', { type, nodePort: 2_379 }), isRefusal);
    assert.deepEqual(await apply('first', { type }), [30_079, 'Cluster']);
    await apply('first', pinned);
    assert.deepEqual(await apply('first', {}), [undefined, undefined]);
  }
  for (const service of [
    { nodePort: 30_079 },
    { type: 'ClusterIP', externalTrafficPolicy: 'Local' },
  ]) {
    const cluster = { apiVersion, kind: 'EtcdCluster', metadata: { name: 'a' }, spec: { service } };
    const message = /need type: NodePort or LoadBalancer/;
    assert.match((await server.send('POST', clustersIn('default'), cluster)).text, message);
    assert.throws(() => clusterOf({ service }), message);
  }
});

test('the policies hold up neither another release, nor a namespace once the CRD is gone', async () => {
  await createNamespace('last');
  await createCluster('last', 'main', { deletionProtection: true });
  await deletionGets(403, namespacePath('last'));
  server.shell('kubectl delete crd etcdclusters.etcd-ts.dev');
  await deletionGets(200, namespacePath('last'));
  helm(`install second ${chart} --dry-run=server`);
});
