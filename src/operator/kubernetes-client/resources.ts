import { apiVersion, clusterKind, clusterPlural } from '../api/etcd-cluster.ts';
import { backupKind, backupPlural } from '../features/backup/etcd-backup.ts';
import { scheduleKind, schedulePlural } from '../features/backup/etcd-backup-schedule.ts';
import { roleKind, rolePlural } from '../features/users/etcd-role.ts';
import { userKind, userPlural } from '../features/users/etcd-user.ts';

/** A kind of object at the API server, and where it is served. */
export type Resource = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly isNamespaced: boolean;
  /**
   * Only names are fetched and cached, because a kind that the operator does not own can have
   * thousands of large objects.
   */
  readonly isNameOnly?: true;
};

export type ObjectName = { readonly namespace: string; readonly name: string };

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
  secret: namespaced('v1', 'Secret', 'secrets'),
  certificate: namespaced('cert-manager.io/v1', 'Certificate', 'certificates'),
  event: namespaced('events.k8s.io/v1', 'Event', 'events'),
  lease: namespaced('coordination.k8s.io/v1', 'Lease', 'leases'),
  node: { ...namespaced('v1', 'Node', 'nodes'), isNamespaced: false, isNameOnly: true },
} satisfies Record<string, Resource>);

/** The resource of an object that reconcile renders, or undefined for an unknown kind. */
export function maybeResourceOf(kind: string): Resource | undefined {
  return Object.values(resources).find((resource) => resource.kind === kind);
}

/** The collection's path; `namespace` '' asks for all namespaces. */
export function collectionPath(resource: Resource, namespace: string): string {
  const root = resource.apiVersion.includes('/') ? '/apis/' : '/api/';
  const scope = resource.isNamespaced && namespace !== '' ? `/namespaces/${namespace}` : '';
  return `${root}${resource.apiVersion}${scope}/${resource.plural}`;
}

export function objectPath(resource: Resource, { namespace, name }: ObjectName): string {
  return `${collectionPath(resource, namespace)}/${name}`;
}

function namespaced(apiVersion: string, kind: string, plural: string): Resource {
  return { apiVersion, kind, plural, isNamespaced: true };
}

/** A Kubernetes MicroTime, which requires exactly six decimal places. */
export function microTime(ms: number): string {
  return new Date(ms).toISOString().replace('Z', '000Z');
}
