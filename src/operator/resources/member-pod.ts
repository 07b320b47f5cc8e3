import type {
  V1Affinity,
  V1Container,
  V1EnvVar,
  V1LabelSelector,
  V1PodSpec,
  V1PodTemplateSpec,
  V1Probe,
  V1TopologySpreadConstraint,
  V1Volume,
} from '@kubernetes/client-node';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { MemberPlan } from '../core/member-plan.ts';
import { founderPasswordPart } from './founder-password.ts';
import { restoreContainerName, restoreOnlyMetadata, restorePart } from './founder-restore.ts';
import {
  annotationKeys,
  clusterSelector,
  freshVolumeGate,
  labelKeys,
  memberLabels,
} from './labels.ts';
import {
  claimName,
  containerName,
  dataDirectory,
  dataMountPath,
  dataVolumeName,
  ports,
} from './names.ts';
import { containerSecurityContext, podSecurityContext, withAdditions } from './pod-additions.ts';
import { copiedSettings } from './pod-field-table.ts';
import { quotaFileEnv, quotaFileMount, quotaFileVolume } from './quota-file.ts';
import { serverFlags } from './server-flags.ts';
import { quotaFlags } from './store-quota.ts';
import { clientEnvironment, tlsFlags, tlsMounts, tlsText, tlsVolumes } from './tls-flags.ts';

/** Leadership is handed over within milliseconds of SIGTERM; the rest is for open requests. */
const terminationGracePeriodSeconds = 30;

export function memberPodTemplate(cluster: EtcdCluster, plan: MemberPlan): V1PodTemplateSpec {
  const { metadata } = plan.podTemplate;
  const borrowed = restoreOnlyMetadata(plan.restore);
  return {
    metadata: {
      labels: { ...metadata.labels, ...borrowed?.labels, ...memberLabels(cluster, plan.name) },
      annotations: {
        ...metadata.annotations,
        ...borrowed?.annotations,
        [annotationKeys.templateHash]: plan.templateHash,
        ...(isFounder(plan) && { [annotationKeys.initialClusterState]: 'new' }),
        ...(plan.restartedAt && { [annotationKeys.restartedAt]: plan.restartedAt }),
        ...(plan.replacedPod && { [annotationKeys.replacedPod]: plan.replacedPod }),
        ...(plan.tls && { [annotationKeys.tls]: tlsText(plan.tls) }),
      },
    },
    spec: podSpec(cluster, plan),
  };
}

function podSpec(cluster: EtcdCluster, plan: MemberPlan): V1PodSpec {
  const { spec } = plan.podTemplate;
  const member = container(cluster, plan);
  const { initContainers, volumes } = restorePart(
    cluster,
    plan,
    member,
    initialClusterState,
    dataDirectory,
  );
  const affinity = affinityOf(cluster, plan);
  const pod = {
    ...(affinity && { affinity }),
    ...copiedSettings('members', spec),
    topologySpreadConstraints: topologySpread(cluster, plan),
    // A member needs nothing from the API server.
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurityContext(spec.securityContext, plan.assignedUserIds),
    terminationGracePeriodSeconds,
    ...(plan.memorySize !== undefined && { schedulingGates: [{ name: freshVolumeGate }] }),
    ...(initContainers.length > 0 && { initContainers }),
    containers: [member],
    volumes: [
      dataVolume(plan),
      ...tlsVolumes(cluster, plan.tls),
      quotaFileVolume(cluster),
      ...founderPasswordPart(plan, initialClusterState).volumes,
      ...volumes,
    ],
  } as V1PodSpec;
  const own = withAdditions(pod, containerName, spec);
  return withAdditions(own, restoreContainerName, plan.restore?.pod);
}

function container(cluster: EtcdCluster, plan: MemberPlan): V1Container {
  const { imagePullPolicy } = plan.podTemplate.spec;
  const resources = resourcesOf(plan);
  const flags = serverFlags(plan, {
    dataDir: dataDirectory,
    listenPeerUrl: `http://0.0.0.0:${ports.peer}`,
    listenClientUrl: `http://0.0.0.0:${ports.client}`,
    // Always plain HTTP: kubelet has no client certificate, and this port exposes no keys.
    listenMetricsUrl: `http://0.0.0.0:${ports.metrics}`,
  });
  const password = founderPasswordPart(plan, initialClusterState);
  const env = [
    ...(flags.includes(founding) ? [initialClusterState] : []),
    ...clientEnvironment(plan.tls),
    ...serverEnvironment(plan),
    ...password.env,
  ];
  // While an existing etcd is taken over, an option may repeat one of these flags with the old
  // members' host name appended. That option then replaces the flag.
  const isContinued = (flag: string) => plan.etcdOptions.some((one) => one.startsWith(`${flag},`));
  const more = [
    ...quotaFlags(plan.quotaBytes),
    ...tlsFlags(cluster, plan.tls).filter((flag) => !isContinued(flag)),
  ];
  const args = [...flags, ...more].map((flag) =>
    flag === founding ? `${foundingFlag}$(${stateVariable})` : flag,
  );
  return {
    name: containerName,
    image: plan.image,
    ...(imagePullPolicy && { imagePullPolicy }),
    command: ['etcd-ts', 'server'],
    args,
    ...(env.length > 0 && { env }),
    ports: [
      { name: 'client', containerPort: ports.client, protocol: 'TCP' },
      { name: 'peer', containerPort: ports.peer, protocol: 'TCP' },
      { name: 'metrics', containerPort: ports.metrics, protocol: 'TCP' },
    ],
    ...(resources && { resources: resources as NonNullable<V1Container['resources']> }),
    startupProbe,
    readinessProbe,
    livenessProbe,
    securityContext: containerSecurityContext(),
    terminationMessagePolicy: 'FallbackToLogsOnError',
    volumeMounts: [
      { name: dataVolumeName, mountPath: dataMountPath },
      ...tlsMounts(plan.tls),
      quotaFileMount,
      ...password.mounts,
    ],
  };
}

/**
 * A resource with a limit gets no default request. Kubernetes uses the limit as the request, and
 * the limit may be lower than the default.
 */
function resourcesOf({ podTemplate, defaultRequests = {} }: MemberPlan) {
  const { resources } = podTemplate.spec;
  const named = { ...resources?.limits, ...resources?.requests };
  const added = Object.entries(defaultRequests).filter(([name]) => !(name in named));
  if (added.length === 0) return resources;
  return { ...resources, requests: { ...resources?.requests, ...Object.fromEntries(added) } };
}

function isFounder({ bootstrap }: MemberPlan): boolean {
  return bootstrap.initialClusterState === 'new';
}

const foundingFlag = '--initial-cluster-state=';
const founding = `${foundingFlag}new`;
const stateVariable = 'INITIAL_CLUSTER_STATE';

/**
 * A founder (an initial member) reads `--initial-cluster-state` from a pod annotation at each
 * container start. The operator can thus end the bootstrap without a restart, which matters because
 * a node that returns with an empty disk restarts the container in the same pod.
 */
const initialClusterState: V1EnvVar = {
  name: stateVariable,
  valueFrom: {
    fieldRef: { fieldPath: `metadata.annotations['${annotationKeys.initialClusterState}']` },
  },
};

function dataVolume(plan: MemberPlan): V1Volume {
  const { memorySize: sizeLimit } = plan;
  if (sizeLimit !== undefined)
    return { name: dataVolumeName, emptyDir: { medium: 'Memory', sizeLimit } };
  return {
    name: dataVolumeName,
    persistentVolumeClaim: { claimName: plan.claimName ?? claimName(plan.name) },
  };
}

/**
 * The default anti-affinity. The scheduler ignores all spread constraints on a node that lacks the
 * label of any of them, such as a node without a zone. An anti-affinity works there too. With these
 * weights, sharing a node is worse than being the third member in a zone, and better than being the
 * fourth.
 */
function affinityOf(cluster: EtcdCluster, plan: MemberPlan): V1Affinity | undefined {
  const { affinity, topologySpreadConstraints } = plan.podTemplate.spec;
  if (topologySpreadConstraints !== undefined) return affinity;
  const avoid = (topologyKey: string, weight: number) => ({
    weight,
    podAffinityTerm: { topologyKey, labelSelector: stayingMembers(cluster, plan) },
  });
  const terms = [avoid('kubernetes.io/hostname', 100), avoid('topology.kubernetes.io/zone', 60)];
  return {
    podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: terms },
    ...affinity,
  };
}

/**
 * Selects the pods that a member keeps away from. A new member does not avoid the member that it
 * replaces: if every node has a member, any other node would end up with two voters.
 */
function stayingMembers(cluster: EtcdCluster, { predecessor }: MemberPlan): V1LabelSelector {
  const matchLabels = clusterSelector(cluster);
  // The member label is required, because the pod of a trial restore may have the cluster's label
  // too.
  const members = { key: labelKeys.member, operator: 'Exists' };
  if (predecessor === undefined) return { matchLabels, matchExpressions: [members] };
  const others = { key: labelKeys.member, operator: 'NotIn', values: [predecessor] };
  return { matchLabels, matchExpressions: [members, others] };
}

/** By default members avoid sharing a zone and a node, but run where they can. */
function topologySpread(cluster: EtcdCluster, plan: MemberPlan): V1TopologySpreadConstraint[] {
  const { topologySpreadConstraints } = plan.podTemplate.spec;
  if (topologySpreadConstraints !== undefined) {
    return [...topologySpreadConstraints] as V1TopologySpreadConstraint[];
  }
  return ['topology.kubernetes.io/zone', 'kubernetes.io/hostname'].map((topologyKey) => ({
    maxSkew: 1,
    topologyKey,
    whenUnsatisfiable: 'ScheduleAnyway',
    labelSelector: stayingMembers(cluster, plan),
  }));
}

/**
 * The three questions kubelet asks, all on the metrics port.
 *
 * Startup leaves out the linearizable read and the learner check: a member that restarts while the
 * quorum is lost, and a learner that is still catching up, have started well and must not be
 * killed for it. For the same reason liveness is `/livez` alone, which never needs a quorum.
 * Readiness is the whole `/readyz`, so clients reach voters that can serve; learners stay out.
 */
const startupProbe: V1Probe = {
  httpGet: { path: '/readyz?exclude=linearizable_read&exclude=non_learner', port: 'metrics' },
  periodSeconds: 1,
  timeoutSeconds: 5,
  // Ten minutes: replaying a long log or receiving a large snapshot is not a failure.
  failureThreshold: 600,
};

const readinessProbe: V1Probe = {
  httpGet: { path: '/readyz', port: 'metrics' },
  // With these values, a member that is cut off is unready within 3 s, but an ordinary election
  // does not make it unready.
  periodSeconds: 1,
  timeoutSeconds: 2,
  failureThreshold: 2,
  successThreshold: 1,
};

const livenessProbe: V1Probe = {
  httpGet: { path: '/livez', port: 'metrics' },
  periodSeconds: 10,
  timeoutSeconds: 10,
  failureThreshold: 6,
};

/**
 * These are variables and not flags, because an older image ignores variables that it does not
 * know.
 */
function serverEnvironment({ fastFailover }: MemberPlan): readonly V1EnvVar[] {
  return [
    { name: 'ETCDTS_FAST_FAILOVER', value: String(fastFailover ?? true) },
    // The port stays open until every kube-proxy has dropped the endpoint.
    { name: 'ETCDTS_SHUTDOWN_DELAY', value: '3s' },
    { name: 'ETCDTS_READYZ_TIMEOUT', value: '900ms' },
    { name: 'ETCDTS_DRAIN_WHEN_UNHEALTHY', value: 'true' },
    { name: 'ETCDTS_COMPARE_MEMBERS_TIME', value: '24h' },
    quotaFileEnv,
  ];
}
