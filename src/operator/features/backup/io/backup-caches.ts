import type { KubernetesObject } from '@kubernetes/client-node';
import { scheduleLabel } from '../../../api/backup/etcd-backup.ts';
import { type CachesOptions, Informer } from '../../../kubernetes-client/informers.ts';
import {
  hasNonStatusChange,
  type ObjectCache,
  type ObjectChange,
} from '../../../kubernetes-client/object-cache.ts';
import { havingLabel, type Resource, resources } from '../../../kubernetes-client/resources.ts';
import { backupLabel } from '../../../resources/labels.ts';

/**
 * The names of the backup, schedule and cluster to reconcile after a change. These objects need not
 * exist.
 */
type Concerned = Partial<Record<'backup' | 'schedule' | 'cluster', string | undefined>>;

/**
 * Caches the API objects related to backups. An older installation may lack their CRDs or
 * permissions; the caches then stay empty and block nothing.
 */
export class BackupCaches {
  readonly #informers = new Map<Resource, Informer<KubernetesObject>>();

  constructor(options: CachesOptions, onChange: (namespace: string, concerned: Concerned) => void) {
    for (const [resource, labelSelector] of [
      [resources.etcdBackup, ''],
      [resources.etcdBackupSchedule, ''],
      [resources.job, havingLabel(backupLabel)],
      [resources.cronJob, havingLabel(backupLabel)],
    ] as const) {
      const what = { ...options, resource, labelSelector, isOptional: true };
      const informer = new Informer(what, (change) => {
        const { namespace = '' } = (change.after ?? change.before)?.metadata ?? {};
        onChange(namespace, concernedBy(resource, change));
      });
      this.#informers.set(resource, informer);
    }
  }

  start(signal: AbortSignal): void {
    for (const informer of this.#informers.values()) informer.start(signal);
  }

  /** Whether the caches, or those of some kinds, are complete for this namespace. */
  knows(namespace: string, kinds = [...this.#informers.keys()]): boolean {
    return kinds.every((resource) => this.#informers.get(resource)?.knows(namespace));
  }

  /** True until each kind has been listed or refused for this namespace. */
  isListing(namespace: string): boolean {
    return [...this.#informers.values()].some(
      (one) =>
        !(one.knows(namespace) || one.isRefused(namespace) || one.cache.isEvicted(namespace)),
    );
  }

  evictedIn(namespace: string): readonly Resource[] {
    return [...this.#informers.keys()].filter((kind) => this.of(kind)?.isEvicted(namespace));
  }

  /** The cache of one kind; undefined if that kind is not watched. */
  of(resource: Resource): ObjectCache<KubernetesObject> | undefined {
    return this.#informers.get(resource)?.cache;
  }
}

type Changed = KubernetesObject & { readonly spec?: { readonly clusterRef?: string } };

function concernedBy(resource: Resource, change: ObjectChange<Changed>): Concerned {
  const { metadata, spec } = change.after ?? change.before ?? {};
  const { name, labels, ownerReferences } = metadata ?? {};
  const owner = ({ kind }: Resource) => ownerReferences?.find((one) => one.kind === kind)?.name;
  // A change of only an object's status does not queue that object, so that status writes cause no
  // loop.
  const itself = hasNonStatusChange(change) ? name : undefined;
  if (resource === resources.etcdBackup)
    return { backup: itself, schedule: labels?.[scheduleLabel], cluster: spec?.clusterRef };
  if (resource === resources.etcdBackupSchedule)
    return { schedule: itself, cluster: spec?.clusterRef };
  if (resource === resources.cronJob) return { schedule: name };
  return {
    backup: name,
    schedule: owner(resources.cronJob),
    cluster: owner(resources.etcdCluster),
  };
}
