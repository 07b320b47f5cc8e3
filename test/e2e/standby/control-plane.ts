/** A kube-apiserver on the sites' etcd, and a kube-controller-manager with its default election. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { labProgram, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../kubernetes.ts';

export type ControlPlane = AsyncDisposable & {
  /** Waits until the first leader has renewed its Lease again, and has done new work. */
  stillLeads(): Promise<void>;
};

type Lease = { holderIdentity: string; acquireTime: string; renewTime: string };

const leasePath =
  '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';
const apps = '/apis/apps/v1/namespaces/default';

/** `folder` has the client's `ca.crt`, `tls.crt` and `tls.key`. */
export async function startControlPlane(storeUrl: string, folder: string): Promise<ControlPlane> {
  await using stack = new AsyncDisposableStack();
  const files = { cafile: 'ca.crt', certfile: 'tls.crt', keyfile: 'tls.key' };
  const flags = Object.entries(files).map(([flag, file]) => `--etcd-${flag}=${join(folder, file)}`);
  const api = stack.use(await startLoneApiServer(flags, storeUrl));
  const kubeconfig = join(folder, 'kubeconfig');
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      'current-context': 'own',
      contexts: [{ name: 'own', context: { cluster: 'own', user: 'own' } }],
      clusters: [
        { name: 'own', cluster: { server: api.url, 'certificate-authority': api.caFile } },
      ],
      users: [{ name: 'own', user: { token: api.token } }],
    }),
  );
  const manager = stack.use(
    new RunningCommand(labProgram('kube-controller-manager'), [
      ...[`--kubeconfig=${kubeconfig}`, '--secure-port=0', '--leader-elect'],
      '--controllers=deployment-controller',
    ]),
  );
  // It exits when it loses the leadership.
  let hasEnded = false;
  void manager.ended().then(() => (hasEnded = true));
  const eventually = async <T>(what: string, ask: () => Promise<T | false>): Promise<T> => {
    const found = await until(what, async () => (hasEnded ? 'ended' : await ask()));
    return found === 'ended' ? assert.fail(manager.output.slice(-3_000)) : (found as T);
  };
  const read = async <T>(path: string): Promise<T> => {
    const { code, text } = await api.send('GET', path);
    assert.equal(code, 200, text);
    return JSON.parse(text) as T;
  };
  const lease = async () => (await read<{ spec: Lease }>(leasePath)).spec;
  const first = await eventually('a leader', lease);
  let count = 0;
  const stillLeads = async (): Promise<void> => {
    const sinceMs = Date.now();
    const { holderIdentity, acquireTime } = await eventually('a renewal', async () => {
      const now = await lease();
      return Date.parse(now.renewTime) > sinceMs && now;
    });
    assert.deepEqual([holderIdentity, acquireTime], [first.holderIdentity, first.acquireTime]);
    count += 1;
    await eventually('a new Deployment', async () => {
      const { code } = await api.send('POST', `${apps}/deployments`, deployment(`web-${count}`));
      return code === 201 || code === 409;
    });
    await eventually('a ReplicaSet for each Deployment', async () => {
      const { items } = await read<{ items: object[] }>(`${apps}/replicasets`);
      return items.length === count;
    });
  };
  const running = stack.move();
  return { stillLeads, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

function deployment(name: string): object {
  const labels = { name };
  const template = { metadata: { labels }, spec: { containers: [{ name, image: 'none' }] } };
  return { metadata: { name }, spec: { selector: { matchLabels: labels }, template } };
}
