/** A kube-apiserver and a kube-controller-manager with its default election, as local processes. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type LoneApiServer,
  labProgram,
  startLoneApiServer,
} from '../support/operator/lone-api-server.ts';
import { RunningCommand } from '../support/processes/running-command.ts';
import { patienceMs, until } from '../support/until.ts';

export type ControlPlane = AsyncDisposable & {
  readonly api: LoneApiServer;
  /** Waits until the first leader has renewed its Lease again. */
  keepsLease(): Promise<void>;
  /** The same, and until it has done new work. */
  stillLeads(): Promise<void>;
};

type Lease = { holderIdentity: string; acquireTime: string; renewTime: string };

const leasePath =
  '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';
const apps = '/apis/apps/v1/namespaces/default';

/** `folder` has the client's `ca.crt`, `tls.crt` and `tls.key`. */
export async function startControlPlane(
  storeUrl: string,
  folder: string,
  { serverFlags = [] as readonly string[], controllers = 'deployment-controller' } = {},
): Promise<ControlPlane> {
  await using stack = new AsyncDisposableStack();
  const files = { cafile: 'ca.crt', certfile: 'tls.crt', keyfile: 'tls.key' };
  const flags = Object.entries(files).map(([flag, file]) => `--etcd-${flag}=${join(folder, file)}`);
  const api = stack.use(await startLoneApiServer([...flags, ...serverFlags], storeUrl));
  const kubeconfig = join(folder, 'kubeconfig');
  writeFileSync(kubeconfig, kubeconfigOf(api));
  const manager = stack.use(
    new RunningCommand(labProgram('kube-controller-manager'), [
      `--kubeconfig=${kubeconfig}`,
      '--secure-port=0',
      '--leader-elect',
      `--controllers=${controllers}`,
    ]),
  );
  // It exits when it loses the leadership.
  let hasEnded = false;
  void manager.ended().then(() => (hasEnded = true));
  const eventually = async <T>(what: string, ask: () => Promise<T | false>): Promise<T> => {
    const found = await until(what, async () => (hasEnded ? 'ended' : await ask()), {
      limitMs: 2 * patienceMs,
      pauseMs: 200,
    });
    return found === 'ended' ? assert.fail(manager.output.slice(-3_000)) : (found as T);
  };
  const read = async <T>(path: string): Promise<T> => {
    const { code, text } = await api.send('GET', path);
    assert.equal(code, 200, text);
    return JSON.parse(text) as T;
  };
  const renewal = (): Promise<Lease> => {
    const sinceMs = Date.now();
    return eventually('a renewal of the Lease', async () => {
      const { spec } = await read<{ spec: Lease }>(leasePath);
      return Date.parse(spec.renewTime) > sinceMs && spec;
    });
  };
  // The store may still have the Lease of an earlier controller manager.
  const first = await renewal();
  const keepsLease = async (): Promise<void> => {
    const { holderIdentity, acquireTime } = await renewal();
    assert.deepEqual([holderIdentity, acquireTime], [first.holderIdentity, first.acquireTime]);
  };
  const stillLeads = async (): Promise<void> => {
    await keepsLease();
    const name = `web-${randomUUID()}`;
    await eventually('a new Deployment', async () => {
      const { code, text } = await api.send('POST', `${apps}/deployments`, deployment(name));
      return code === 201 || code === 409 || assert.fail(text);
    });
    await eventually('its ReplicaSet', async () => {
      const path = `${apps}/replicasets?labelSelector=name=${name}`;
      return (await read<{ items: object[] }>(path)).items.length === 1;
    });
  };
  const running = stack.move();
  return { api, keepsLease, stillLeads, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

function kubeconfigOf({ url, caFile, token }: LoneApiServer): string {
  return JSON.stringify({
    'current-context': 'own',
    contexts: [{ name: 'own', context: { cluster: 'own', user: 'own' } }],
    clusters: [{ name: 'own', cluster: { server: url, 'certificate-authority': caFile } }],
    users: [{ name: 'own', user: { token } }],
  });
}

export function deployment(name: string, replicas = 1): object {
  const labels = { name };
  const template = { metadata: { labels }, spec: { containers: [{ name, image: 'none' }] } };
  return { metadata: { name }, spec: { replicas, selector: { matchLabels: labels }, template } };
}
