/** Whom a cluster admits by default. TestedCluster would admit every address, so this asks kubectl. */
import assert from 'node:assert/strict';
import {
  applyManifest,
  image,
  installOperator,
  kubectl,
  operatorNamespace,
  until,
} from '../kubernetes.ts';
import { story } from '../story.ts';

const [own, other] = ['e2e-network', 'e2e-network-other'];
const main = ['-n', own, 'etcdcluster/main'];
const service = `http://main.${own}.svc:2379/version`;
const member = `http://main-0-0.main-peer.${own}.svc`;
const step = story();

step('a bare cluster admits only its namespace, and its metrics stay open', async () => {
  await installOperator();
  await Promise.all([own, other].map(startClient));
  const metadata = { namespace: own, name: 'main' };
  const spec = { size: 1 };
  await applyManifest({ apiVersion: 'etcd-ts.dev/v1alpha1', kind: 'EtcdCluster', metadata, spec });
  await kubectl('wait', ...main, '--for=condition=Ready', '--timeout=5m');
  await admits('OwnNamespace');
  await answers(own, service, '200');
  await answers(other, `${member}:2381/metrics`, '200');
  const closed = [service, `${member}:2380/version`].map((url) => ask(other, url));
  assert.deepEqual(await Promise.all(closed), ['TimeoutError', 'TimeoutError']);
});

step("another pod gets the operator's metrics, but not its page", async () => {
  const address = '-o=jsonpath={.items[0].status.podIP}';
  const host = await kubectl('get', 'pods', '-n', operatorNamespace, address);
  const operator = `http://${host.includes(':') ? `[${host}]` : host}:8080`;
  await answers(other, `${operator}/metrics`, '200');
  assert.equal(await ask(other, `${operator}/page.json`), '403');
});

step('the port opens with authentication, and closes without it', async () => {
  for (const enabled of [true, false]) {
    const patch = JSON.stringify({ spec: { auth: { enabled } } });
    await kubectl('patch', ...main, '--type=merge', '-p', patch);
    await admits(enabled ? 'Everyone' : 'OwnNamespace');
    await answers(other, service, enabled ? '200' : 'TimeoutError');
  }
});

step('a policy for one more namespace locks no client out', async () => {
  const namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': other } };
  await applyManifest({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { namespace: own, name: 'other' },
    spec: {
      podSelector: { matchLabels: { 'etcd-ts.dev/cluster': 'main' } },
      ingress: [{ from: [{ namespaceSelector }], ports: [{ port: 2379 }] }],
    },
  });
  await until('the status names the policy', async () =>
    (await network('message')).includes('NetworkPolicy other'),
  );
  for (const namespace of [other, own]) await answers(namespace, service, '200');
  await kubectl('delete', 'namespace', own, other, '--wait=false');
});

async function startClient(namespace: string): Promise<void> {
  await kubectl('create', 'namespace', namespace);
  await until('the default account', () => kubectl('get', 'sa', '-n', namespace, 'default'));
  const idle = ['--command', '--', 'node', '-e', 'setTimeout(() => {}, 1_800_000)'];
  await kubectl('run', 'client', '-n', namespace, `--image=${image}`, ...idle);
  await kubectl('wait', 'pod/client', '-n', namespace, '--for=condition=Ready', '--timeout=5m');
}

/** The status of the answer to a client in that namespace, or the name of its error. */
async function ask(namespace: string, url: string): Promise<string> {
  const script = `fetch(${JSON.stringify(url)}, { signal: AbortSignal.timeout(3_000) })
    .then(({ status }) => String(status), ({ name }) => name)
    .then((text) => process.stdout.write(text, () => process.exit()))`;
  return await kubectl('exec', 'client', '-n', namespace, '--', 'node', '-e', script);
}

async function answers(namespace: string, url: string, expected: string): Promise<void> {
  await until(
    `${expected} from ${url} in ${namespace}`,
    async () => (await ask(namespace, url)) === expected,
  );
}

function network(field: string): Promise<string> {
  return kubectl('get', ...main, `-o=jsonpath={.status.network.${field}}`);
}

async function admits(whom: string): Promise<void> {
  await until(`the cluster admits ${whom}`, async () => (await network('admits')) === whom);
}
