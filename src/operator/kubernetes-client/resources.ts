/** The kinds that are used, and the only place that builds the API's paths and selectors. */
import type { KubernetesObject, V1Node } from '@kubernetes/client-node';
import { backupKind, backupPlural } from '../api/backup/etcd-backup.ts';
import { scheduleKind, schedulePlural } from '../api/backup/etcd-backup-schedule.ts';
import { apiVersion, clusterKind, clusterPlural } from '../api/etcd-cluster.ts';
import { isLabelKey, isLabelValue, isName, nameLengthMax } from '../api/name-rules.ts';
import { roleKind, rolePlural } from '../api/users/etcd-role.ts';
import { userKind, userPlural } from '../api/users/etcd-user.ts';

/** A kind of object at the API server, and where it is served. */
export type Resource = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly isNamespaced: boolean;
  /** Keeps only what is read, for a kind that can have thousands of large objects. */
  readonly trim?: (object: KubernetesObject) => KubernetesObject;
};

export type ObjectName = { readonly namespace: string; readonly name: string };

/** The namespace of a key that begins with `namespace/`. */
export function namespaceOf(key: string): string {
  return key.split('/', 1)[0] ?? '';
}

export const resources = Object.freeze({
  etcdCluster: namespaced(apiVersion, clusterKind, clusterPlural),
  etcdRole: namespaced(apiVersion, roleKind, rolePlural),
  etcdUser: namespaced(apiVersion, userKind, userPlural),
  etcdBackup: namespaced(apiVersion, backupKind, backupPlural),
  etcdBackupSchedule: namespaced(apiVersion, scheduleKind, schedulePlural),
  job: namespaced('batch/v1', 'Job', 'jobs'),
  cronJob: namespaced('batch/v1', 'CronJob', 'cronjobs'),
  deployment: namespaced('apps/v1', 'Deployment', 'deployments'),
  statefulSet: namespaced('apps/v1', 'StatefulSet', 'statefulsets'),
  pod: namespaced('v1', 'Pod', 'pods'),
  volumeClaim: namespaced('v1', 'PersistentVolumeClaim', 'persistentvolumeclaims'),
  service: namespaced('v1', 'Service', 'services'),
  disruptionBudget: namespaced('policy/v1', 'PodDisruptionBudget', 'poddisruptionbudgets'),
  networkPolicy: namespaced('networking.k8s.io/v1', 'NetworkPolicy', 'networkpolicies'),
  endpointSlice: namespaced('discovery.k8s.io/v1', 'EndpointSlice', 'endpointslices'),
  secret: namespaced('v1', 'Secret', 'secrets'),
  certificate: namespaced('cert-manager.io/v1', 'Certificate', 'certificates'),
  configMap: namespaced('v1', 'ConfigMap', 'configmaps'),
  limitRange: namespaced('v1', 'LimitRange', 'limitranges'),
  resourceQuota: namespaced('v1', 'ResourceQuota', 'resourcequotas'),
  podMonitor: namespaced('monitoring.coreos.com/v1', 'PodMonitor', 'podmonitors'),
  prometheusRule: namespaced('monitoring.coreos.com/v1', 'PrometheusRule', 'prometheusrules'),
  event: namespaced('events.k8s.io/v1', 'Event', 'events'),
  lease: namespaced('coordination.k8s.io/v1', 'Lease', 'leases'),
  node: { ...namespaced('v1', 'Node', 'nodes'), isNamespaced: false, trim: trimNode },
  volume: { ...namespaced('v1', 'PersistentVolume', 'persistentvolumes'), isNamespaced: false },
} satisfies Record<string, Resource>);

/** The resource of an object that reconcile renders. */
export function resourceOf(kind: string | undefined): Resource {
  const found = Object.values(resources).find((resource) => resource.kind === kind);
  if (found === undefined) throw new Error(`no resource is known for ${kind}`);
  return found;
}

/** The collection's path; `namespace` '' asks for all namespaces. */
export function collectionPath(resource: Resource, namespace: string): string {
  const root = resource.apiVersion.includes('/') ? '/apis/' : '/api/';
  const isScoped = resource.isNamespaced && namespace !== '';
  const scope = isScoped ? `/namespaces/${segment('Namespace', namespace)}` : '';
  return `${root}${resource.apiVersion}${scope}/${resource.plural}`;
}

/** Names come from manifests. Unchecked, `../` in one would lead into another namespace. */
export function objectPath(resource: Resource, { namespace, name }: ObjectName): string {
  return `${collectionPath(resource, namespace)}/${segment(resource.kind, name)}`;
}

/** Only the functions below make a selector, so that no value can inject a term. '' selects all. */
export type Selector = '' | (string & { readonly isChecked: true });

/** Selects the objects that have all these labels, or fields, with these values. */
export function matching(values: Readonly<Record<string, string>>): Selector {
  const terms = Object.entries(values).map(([key, value]) => {
    if (!isLabelValue(value)) throw new InvalidNameError(value, 'label value');
    return `${havingLabel(key)}=${value}`;
  });
  return terms.join() as Selector;
}

export function havingLabel(key: string): Selector {
  if (!isLabelKey(key)) throw new InvalidNameError(key, 'label key');
  return key as Selector;
}

export function lackingLabel(key: string): Selector {
  return `!${havingLabel(key)}` as Selector;
}

/** No request was sent, and trying again cannot help. */
export class InvalidNameError extends Error {
  constructor(text: string, what: string) {
    super(`${JSON.stringify(text.slice(0, nameLengthMax + 1))} is not a valid ${what}`);
  }
}

function segment(kind: string, name: string): string {
  if (!isName(name)) throw new InvalidNameError(name, `name for a ${kind}`);
  return name;
}

function namespaced(apiVersion: string, kind: string, plural: string): Resource {
  return { apiVersion, kind, plural, isNamespaced: true };
}

/** A Kubernetes MicroTime, which requires exactly six decimal places. */
export function microTime(ms: number): string {
  return new Date(ms).toISOString().replace('Z', '000Z');
}

/**
 * Keeps only the fields of a Node that the operator reads. A whole Node takes 20 kB, most of it
 * images and annotations.
 */
function trimNode({ metadata, spec, status }: V1Node): KubernetesObject {
  const { name, uid, resourceVersion, labels, creationTimestamp } = metadata ?? {};
  const conditions = status?.conditions
    ?.filter(({ type }) => type === 'Ready')
    .map(({ type, status: value, lastTransitionTime }) => ({
      type,
      status: value,
      lastTransitionTime,
    }));
  const kept = { taints: spec?.taints, unschedulable: spec?.unschedulable };
  const trimmed = {
    metadata: { name, uid, resourceVersion, labels, creationTimestamp },
    spec: kept,
    status: { conditions },
  };
  return trimmed as KubernetesObject;
}
