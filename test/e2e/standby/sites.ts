/** What both stories of docs/guides/standby.md do. */
import assert from 'node:assert/strict';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { applyManifest, command, kubectl, makeNamespace } from '../kubernetes.ts';
import { longPatienceMs, type TestedCluster } from '../tested-cluster.ts';

export const nodeAddress = await kubectl(
  'get',
  'nodes',
  '-o=jsonpath={.items[0].status.addresses[0].address}',
);

/** The test's own clients come from outside Kubernetes. */
export const networkPolicy = { clients: [{ ipBlock: { cidr: '0.0.0.0/0' } }], egress: {} };

export async function makeClosedNamespace({ namespace }: TestedCluster): Promise<void> {
  await makeNamespace(namespace);
  await applyManifest({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { namespace, name: 'default-deny' },
    spec: { podSelector: {}, policyTypes: ['Ingress', 'Egress'] },
  });
}

export function putSecret(
  { namespace }: TestedCluster,
  name: string,
  stringData: Readonly<Record<string, string>>,
): Promise<void> {
  const metadata = { namespace, name };
  return applyManifest({ apiVersion: 'v1', kind: 'Secret', metadata, stringData });
}

/** Waits until a condition or a warning has this reason, and a matching message. */
export async function saying(
  site: TestedCluster,
  reason: string,
  words = /./,
  limitMs = longPatienceMs,
): Promise<EtcdClusterStatus> {
  const says = ({ conditions, warningDetails = [] }: EtcdClusterStatus) =>
    [...conditions, ...warningDetails].some(
      (one) => one.reason === reason && words.test(one.message),
    );
  return await site.statusWith(`${reason} with ${words}`, says, limitMs);
}

/** Waits for a healthy replica of that size, which the guide's `kubectl wait` would accept. */
export async function following(site: TestedCluster, size: number): Promise<EtcdClusterStatus> {
  await saying(site, 'Following');
  await site.settled(size);
  const status = await saying(site, 'ClusterReady');
  assert.equal(status.replica?.role, 'Replica');
  return status;
}

/** Runs the command of the status whose purpose matches, as it stands there. */
export async function typeRemedy(status: EtcdClusterStatus, purpose: RegExp) {
  const remedies = [status, ...(status.warningDetails ?? [])].flatMap(({ remedies = [] }) => [
    ...remedies,
  ]);
  const found = remedies.find(({ action }) => purpose.test(action));
  await command('sh', '-c', found?.command ?? assert.fail(JSON.stringify(remedies)));
}

export function followerPods({ namespace }: TestedCluster): Promise<string> {
  const fields =
    '{range .items[*]}{.metadata.uid} {.status.containerStatuses[0].restartCount}{end}';
  return kubectl(
    'get',
    'pods',
    '-n',
    namespace,
    '-l=etcd-ts.dev/follower-of',
    `-o=jsonpath=${fields}`,
  );
}
