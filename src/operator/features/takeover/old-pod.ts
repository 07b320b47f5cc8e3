/**
 * For a takeover of an existing etcd StatefulSet: sorts every field of its pod template into what
 * the operator's members inherit and what is dropped.
 */
import type { V1Affinity, V1Container, V1PodSpec, V1StatefulSet } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { omitUndefined } from '../../api/schema.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { clusterSelector } from '../../resources/labels.ts';
import { ports } from '../../resources/names.ts';
import { copiedSettings } from '../../resources/pod-field-table.ts';
import type { CredentialSearch } from './old-credentials.ts';

/** The API server fills these in, so they are not the user's settings. */
const kubernetesDefaults: Readonly<Record<string, unknown>> = {
  dnsPolicy: 'ClusterFirst',
  restartPolicy: 'Always',
  schedulerName: 'default-scheduler',
  terminationGracePeriodSeconds: 30,
  terminationMessagePath: '/dev/termination-log',
  terminationMessagePolicy: 'File',
};

/**
 * Returns the pod settings that the members inherit. Settings that the spec has itself are left
 * out.
 */
export function inheritedPod(search: CredentialSearch, { spec }: V1StatefulSet): object {
  const { cluster, container, carriedOver, dropped } = search;
  const { metadata, spec: pod = { containers: [] } } = spec?.template ?? {};
  const { requests } = container.resources ?? {};
  const carried = chosenFields({
    ...copiedSettings('takeover', { ...pod }),
    resources: Object.fromEntries(chosenFields({ requests })),
    affinity: affinityOf(cluster, pod.affinity, spec?.replicas),
  });
  const own: Readonly<Record<string, unknown>> = cluster.spec.podTemplate.spec;
  for (const [field, value] of carried) {
    const line = `${field}: ${JSON.stringify(value)}`;
    if (contentHash(own[field] ?? value) === contentHash(value)) carriedOver.push(line);
    else dropped.push(`${line}, which spec.podTemplate replaces`);
  }
  const left = [
    ...listed('pod labels', Object.keys(metadata?.labels ?? {})),
    ...listed('pod annotations', Object.keys(metadata?.annotations ?? {})),
    ...droppedFromPod(pod, container),
    ...droppedFromContainer(container),
  ];
  dropped.push(...left.map((line) => `${line} (see spec.podTemplate)`));
  return Object.fromEntries(carried.filter(([field]) => own[field] === undefined));
}

function affinityOf(cluster: EtcdCluster, old: V1Affinity | undefined, replicas?: number): object {
  const apart = old?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.map(
    ({ topologyKey }) => ({
      topologyKey,
      labelSelector: { matchLabels: clusterSelector(cluster) },
    }),
  );
  return omitUndefined({
    nodeAffinity: old?.nodeAffinity,
    podAntiAffinity:
      apart && replicas !== 1
        ? { requiredDuringSchedulingIgnoredDuringExecution: apart }
        : undefined,
  });
}

/**
 * Every field that is not handled by name is listed as dropped, including fields of a newer
 * Kubernetes.
 */
function droppedFromPod(pod: V1PodSpec, etcd: V1Container): readonly string[] {
  // `serviceAccount` repeats `serviceAccountName`.
  const { containers, initContainers, volumes, affinity, serviceAccount: _, ...rest } = pod;
  const copied = copiedSettings('takeover', rest);
  const others = Object.entries(rest).filter(([field]) => !(field in copied));
  const unhandled = { ...Object.fromEntries(others), podAffinity: affinity?.podAffinity };
  return [
    ...listed('containers', namesOf(containers.filter((one) => one !== etcd))),
    ...listed('initContainers', namesOf(initContainers)),
    ...listed('volumes', namesOf(volumes)),
    ...(affinity?.podAntiAffinity
      ? ['podAntiAffinity as it is written: the new members avoid only each other']
      : []),
    ...listed('pod fields', chosenNames(unhandled)),
  ];
}

/** The plan covers these fields elsewhere, as etcd's flags and version. */
const startFields = ['name', 'image', 'command', 'args'];

/** Values of variables and commands of probes may hold passwords, so only names are listed. */
function droppedFromContainer(container: V1Container): readonly string[] {
  const { env, ports: declared = [], resources, ...rest } = container;
  const { limits, claims } = resources ?? {};
  const variables = namesOf(env).filter((name) => !name.startsWith('ETCD_'));
  const otherPorts = declared.flatMap(({ containerPort, hostPort }) => [
    ...(containerPort === ports.client || containerPort === ports.peer ? [] : [`${containerPort}`]),
    ...(hostPort ? [`hostPort ${hostPort}`] : []),
  ]);
  const fields = chosenNames({ ...rest, 'resources.claims': claims })
    .filter((field) => !startFields.includes(field))
    .map((field) => (field === 'envFrom' ? 'envFrom (except ETCD_ variables)' : field));
  return [
    ...(chosenFields({ limits }).length > 0
      ? [`resources.limits ${JSON.stringify(limits)}, which were chosen for another program`]
      : []),
    ...listed('env', variables),
    ...listed('ports', otherPorts),
    ...listed('container fields', fields),
  ];
}

/** The entries that are neither empty nor a default. */
function chosenFields(fields: object): readonly (readonly [string, unknown])[] {
  return Object.entries(fields).filter(
    ([field, value]) =>
      value !== kubernetesDefaults[field] && !['{}', '[]'].includes(JSON.stringify(value ?? {})),
  );
}

function chosenNames(fields: object): readonly string[] {
  return chosenFields(fields).map(([field]) => field);
}

function namesOf(items: readonly { readonly name: string }[] = []): readonly string[] {
  return items.map(({ name }) => name);
}

function listed(title: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${title}: ${names.join(', ')}`];
}
