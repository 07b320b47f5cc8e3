import type { V1Deployment, V1Volume } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { annotationKeys, ownerReference } from '../../resources/labels.ts';
import { literal } from '../../resources/literal-text.ts';
import { streamStatusPort } from '../../resources/names.ts';
import { sourceAccess, sourceFlags } from '../../resources/replica-source.ts';
import { serverSecretName, tlsFiles, tlsMountPath } from '../../resources/tls-names.ts';
import { backupLabels, backupPod, withLiveness } from '../backup/backup-pod.ts';
import type { FollowerPlan } from './observed.ts';

/**
 * Selects the pod of a follower: the process that replays a source cluster's changes on a replica
 * cluster. The label's value is the name of the replica.
 */
export const followerLabel = 'etcd-ts.dev/follower-of';

export function followerName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-follower`;
}

/** Where the replica's own credentials are. The members' certificate also serves as a client's. */
type Folders = { readonly tls: string; readonly password: string };

/** The arguments after `etcd-ts replica follow`, except for the address of its status. */
export function followerFlags(plan: FollowerPlan, { tls, password }: Folders): readonly string[] {
  const files = { cacert: tlsFiles.caBundle, cert: tlsFiles.certificate, key: tlsFiles.key };
  return [
    ...sourceFlags(plan.source),
    `--replica-endpoints=${plan.endpoints.join()}`,
    ...Object.entries(plan.isSecured ? files : {}).map(
      ([flag, file]) => `--replica-${flag}=${tls}/${file}`,
    ),
    ...(plan.password ? [`--replica-password-file=${password}/${plan.password.key}`] : []),
  ];
}

const folders: Folders = { tls: tlsMountPath('client'), password: '/etc/etcd-ts/root' };

/**
 * Restarts a process whose event loop hangs. Trouble with either cluster does not fail the probe.
 */
const failedProbesMax = 6;

/**
 * The follower's pod has the labels of a backup's pod, so the same network policies apply to it.
 */
export function followerDeployment(
  given: EtcdCluster,
  plan: FollowerPlan,
  hash: string,
): V1Deployment {
  const cluster = { ...given, spec: { ...given.spec, podTemplate: plan.podTemplate } };
  const matchLabels = { [followerLabel]: cluster.metadata.name };
  const own = ownCredentials(cluster, plan);
  const pod = backupPod(cluster, sourceAccess(plan.source), {
    image: plan.image,
    command: ['replica', 'follow'],
    args: [...followerFlags(plan, folders), `--listen-status=:${streamStatusPort}`].map(literal),
    volumes: own.map(({ volume }) => volume),
    volumeMounts: own.map(({ volume, mountPath }) => ({
      name: volume.name,
      mountPath,
      readOnly: true,
    })),
    settings: plan.pod,
    marks: { labels: matchLabels, annotations: { 'etcd-ts.dev/cluster-id': plan.clusterId } },
  });
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: {
      namespace: cluster.metadata.namespace,
      name: followerName(cluster),
      labels: { ...backupLabels(cluster), ...matchLabels },
      annotations: { [annotationKeys.hash]: hash },
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      replicas: 1,
      revisionHistoryLimit: 0,
      // Two followers do no harm, and a pod on a dead node must not hold up the next pod.
      strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } },
      selector: { matchLabels },
      template: withLiveness(pod, failedProbesMax),
    },
  };
}

function ownCredentials(cluster: EtcdCluster, { isSecured, password }: FollowerPlan) {
  const defaultMode = 0o440;
  const found: { readonly volume: V1Volume; readonly mountPath: string }[] = [];
  if (isSecured) {
    const secret = { secretName: serverSecretName(cluster), defaultMode };
    found.push({ volume: { name: 'client-tls', secret }, mountPath: folders.tls });
  }
  if (password !== undefined) {
    const { name: secretName, key } = password;
    const secret = { secretName, items: [{ key, path: key }], defaultMode };
    found.push({ volume: { name: 'root-password', secret }, mountPath: folders.password });
  }
  return found;
}
