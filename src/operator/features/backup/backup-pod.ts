import type {
  KubernetesObject,
  V1Container,
  V1ContainerStatus,
  V1JobSpec,
  V1ObjectMeta,
  V1Pod,
  V1PodSpec,
} from '@kubernetes/client-node';
import type { BackupPodSettings } from '../../api/backup/backup-pod-settings.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { DestinationAccess } from '../../resources/destination-access.ts';
import { backupLabel } from '../../resources/labels.ts';
import { literalVariable } from '../../resources/literal-text.ts';
import { streamStatusPort } from '../../resources/names.ts';
import {
  containerSecurityContext,
  podSecurityContext,
  withAdditions,
} from '../../resources/pod-additions.ts';
import { copiedSettings } from '../../resources/pod-field-table.ts';

/**
 * The pod spec shared by backup Jobs, trial restores, continuous backups and the Jobs that read
 * volumes.
 */

export const backupContainer = 'backup';
export const terminationMessagePath = '/dev/termination-log';

/** The exit code for invalid settings, which a retry cannot fix. */
const badArguments = 128;

/** Allows four retries, with a back-off that starts at ten seconds. */
export function backupRetryPolicy(activeDeadlineSeconds: number): Omit<V1JobSpec, 'template'> {
  const onExitCodes = { containerName: backupContainer, operator: 'In', values: [badArguments] };
  const podFailurePolicy = { rules: [{ action: 'FailJob', onExitCodes }] };
  return { backoffLimit: 4, activeDeadlineSeconds, podFailurePolicy };
}

/** The folder for trial restores. */
export const scratchPath = '/tmp';
const scratchVolume = 'scratch';

export type BackupWork = Partial<Pick<DestinationAccess, 'env' | 'volumes' | 'volumeMounts'>> & {
  readonly image: string;
  /** The subcommand of `etcd-ts`. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly settings: BackupPodSettings | undefined;
  /** The operator's own labels and annotations, which win over those of the manifest. */
  readonly marks?: Pick<V1ObjectMeta, 'labels' | 'annotations'>;
};

const jobMarks: V1ObjectMeta = {
  annotations: { 'kubectl.kubernetes.io/default-container': backupContainer },
};

export function backupLabels({ metadata }: EtcdCluster): Record<string, string> {
  return {
    'app.kubernetes.io/name': 'etcd-backup',
    'app.kubernetes.io/managed-by': 'etcd-ts-operator',
    [backupLabel]: metadata.name,
  };
}

/** Whether the operator made the object and nothing owns it, as after a namespace's restore. */
export function isOrphan({ metadata }: KubernetesObject): boolean {
  return metadata?.labels?.[backupLabel] !== undefined && !metadata.ownerReferences?.length;
}

/** Whether the pod may still run. An evicted pod stays listed beside its replacement. */
export function isLive({ metadata, status }: V1Pod): boolean {
  const hasEnded = status?.phase === 'Failed' || status?.phase === 'Succeeded';
  return !hasEnded && metadata?.deletionTimestamp === undefined;
}

export function containerOf(pod: V1Pod | undefined): V1ContainerStatus | undefined {
  return pod?.status?.containerStatuses?.find(({ name }) => name === backupContainer);
}

/**
 * The backup container's exit code, if another container keeps the pod, and so its Job, from
 * ending. A service mesh may inject its proxy as such an ordinary container.
 */
export function exitCodeBehindSidecar(pod: V1Pod): number | undefined {
  const { phase, containerStatuses = [] } = pod.status ?? {};
  const isHeld = phase !== 'Failed' && containerStatuses.some(({ state }) => !state?.terminated);
  return isHeld ? containerOf(pod)?.state?.terminated?.exitCode : undefined;
}

/**
 * Why kubelet killed the container. The text has the pod's actual limits, which an admission
 * controller may have changed.
 */
export function resourceKillReason(pod: V1Pod): string | undefined {
  const ended = containerOf(pod)?.state?.terminated;
  const { reason, message = '' } = pod.status ?? {};
  const { resources } = pod.spec?.containers?.find(({ name }) => name === backupContainer) ?? {};
  const limit = (name: string): string => {
    const amount = resources?.limits?.[name];
    return amount
      ? ` (the pod's ${name} limit is ${amount}; set resources beside destination)`
      : '';
  };
  if (ended?.exitCode === 0) return undefined;
  if (reason === 'Evicted') return `Evicted: ${message.trim()}${limit('ephemeral-storage')}`;
  if (ended?.reason !== 'OOMKilled' || limit('memory') === '') return undefined;
  return `the container ended with ${ended.exitCode} (OOMKilled)${limit('memory')}`;
}

export function backupPod(cluster: EtcdCluster, place: DestinationAccess, work: BackupWork) {
  const { spec } = cluster.spec.podTemplate;
  const { env = [], volumes = [], volumeMounts = [], marks = jobMarks } = work;
  const { resources, securityContext, podMetadata } = work.settings ?? {};
  const metadata: V1ObjectMeta = {
    labels: { ...place.labels, ...podMetadata?.labels, ...backupLabels(cluster), ...marks.labels },
    annotations: { ...podMetadata?.annotations, ...marks.annotations },
  };
  const container = {
    name: backupContainer,
    image: work.image,
    ...(spec.imagePullPolicy && { imagePullPolicy: spec.imagePullPolicy }),
    command: ['etcd-ts', ...work.command],
    args: [...work.args],
    env: [...env, ...place.env.map(literalVariable), { name: 'TMPDIR', value: scratchPath }],
    ...(place.envFrom.length > 0 && { envFrom: place.envFrom }),
    ...(resources && { resources: resources as NonNullable<V1Container['resources']> }),
    securityContext: containerSecurityContext(),
    terminationMessagePath,
    terminationMessagePolicy: 'FallbackToLogsOnError',
    volumeMounts: [
      { name: scratchVolume, mountPath: scratchPath },
      ...volumeMounts,
      ...place.volumeMounts,
    ],
  };
  const pod = {
    restartPolicy: 'Never',
    ...copiedSettings('backups', spec),
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurityContext(
      { ...spec.securityContext, ...securityContext },
      cluster.status?.assignedUserIds,
    ),
    containers: [container],
    volumes: [{ name: scratchVolume, emptyDir: {} }, ...volumes, ...place.volumes],
  } as V1PodSpec;
  return { metadata, spec: withAdditions(pod, backupContainer, work.settings) };
}

/**
 * By default a pod stays on a dead node for five minutes, and the cluster may compact the changes
 * that the pod needs sooner. These pods keep nothing on their node, so they leave at once. The
 * first toleration that matches a taint counts.
 */
const leavingAtOnce = ['unreachable', 'not-ready'].map((state) => ({
  key: `node.kubernetes.io/${state}`,
  operator: 'Exists',
  effect: 'NoExecute',
  tolerationSeconds: 0,
}));

/**
 * The pod for a Deployment. Its container restarts once this many probes of `/livez` have failed.
 */
export function withLiveness(pod: ReturnType<typeof backupPod>, failureThreshold: number) {
  const httpGet = { path: '/livez', port: streamStatusPort };
  const livenessProbe = { httpGet, periodSeconds: 10, timeoutSeconds: 5, failureThreshold };
  const containers = pod.spec.containers.map((one) => ({ ...one, livenessProbe }));
  const others = (pod.spec.tolerations ?? []).filter(
    ({ key, effect }) => !leavingAtOnce.some((one) => one.key === key && one.effect === effect),
  );
  const tolerations = [...leavingAtOnce, ...others];
  return { ...pod, spec: { ...pod.spec, restartPolicy: 'Always', containers, tolerations } };
}
