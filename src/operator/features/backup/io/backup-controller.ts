import { readEtcdBackup } from '../../../api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../../api/backup/etcd-backup-schedule.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { SaveBackup, TrialAction } from '../../../core/action.ts';
import type { Observed } from '../../../core/observed.ts';
import { withRunningSettings } from '../../../core/template/last-good.ts';
import type { CachesOptions } from '../../../kubernetes-client/informers.ts';
import { inNamespace, type ObjectClient } from '../../../kubernetes-client/namespaced-client.ts';
import { type Resource, resources } from '../../../kubernetes-client/resources.ts';
import { WorkQueue } from '../../../kubernetes-client/work-queue.ts';
import { BackupCaches } from './backup-caches.ts';
import { BackupObjects } from './backup-objects.ts';
import { type BackupDependencies, reconcileBackup } from './backup-reconciler.ts';
import { RestoreTrials } from './restore-trials.ts';
import { reconcileSchedule, saveVerified } from './schedule-reconciler.ts';

export type BackupControllerOptions = Omit<BackupDependencies, 'objects'> &
  CachesOptions & {
    readonly client: ObjectClient;
    readonly assertMayAct: () => void;
    /** Whether the EtcdCluster cache is complete for this namespace. */
    readonly knowsClusters: (namespace: string) => boolean;
    /** Called when the backups of the cluster `namespace/name` change. */
    readonly onCluster: (key: string) => void;
  };

/** A reconcile pass is a few calls to the API server; the work itself is done by Jobs. */
const WORKERS = { workersMax: 8, perNamespaceMax: 2 };
/** The retry delay while the caches are incomplete. */
const UNKNOWN_MS = 1_000;

/** Reconciles EtcdBackups and schedules in its own queue, independently of cluster passes. */
export class BackupController {
  readonly #caches: BackupCaches;
  readonly #queue: WorkQueue;
  readonly #trials: RestoreTrials;
  readonly #objectsIn: (namespace: string) => BackupObjects;

  constructor(options: BackupControllerOptions) {
    const { client, clock, log, assertMayAct, onCluster, knowsClusters } = options;
    this.#caches = new BackupCaches(options, (namespace, { backup, schedule, cluster }) => {
      if (backup) this.#queue.add(`${namespace}/backup/${backup}`);
      if (schedule) this.#queue.add(`${namespace}/schedule/${schedule}`);
      if (cluster) onCluster(`${namespace}/${cluster}`);
    });
    this.#objectsIn = (namespace) =>
      new BackupObjects(inNamespace(client, namespace), this.#caches, assertMayAct);
    this.#trials = new RestoreTrials(clock);
    this.#queue = new WorkQueue(
      WORKERS,
      clock,
      async (key) => {
        const [namespace = '', kind, ...name] = key.split('/');
        const own = kind === 'backup' ? resources.etcdBackup : resources.etcdBackupSchedule;
        // These objects were evicted from the cache. The next list queues them again.
        if (this.evictedIn(namespace).includes(own)) return undefined;
        const isKnown = this.#caches.knows(namespace) && knowsClusters(namespace);
        if (!isKnown) return UNKNOWN_MS;
        const deps = { ...options, objects: this.#objectsIn(namespace) };
        const reconcile = kind === 'backup' ? reconcileBackup : reconcileSchedule;
        return await reconcile(deps, name.join('/'));
      },
      (key, error) => log.warn('reconciling a backup failed; retrying', { key, error }),
    );
  }

  start(signal: AbortSignal): void {
    this.#caches.start(signal);
  }

  close(): Promise<void> {
    return this.#queue.close();
  }

  evictedIn(namespace: string): readonly Resource[] {
    return this.#caches.evictedIn(namespace);
  }

  /** What a cluster pass needs. A part is undefined if its CRD is missing or may not be listed. */
  async observe(cluster: EtcdCluster): Promise<Partial<Observed>> {
    const { namespace, name } = cluster.metadata;
    const objects = this.#objectsIn(namespace);
    const trial = await this.#trials.observe(objects, cluster);
    const backups = objects.all(resources.etcdBackup, name).map(readEtcdBackup);
    const schedules = objects.all(resources.etcdBackupSchedule, name).map(readEtcdBackupSchedule);
    // A namespace may hold the backups of many clusters, and only a restore needs those of the
    // others.
    const isRestorable =
      (cluster.spec.restore ?? cluster.spec.bootstrap?.restore) !== undefined &&
      this.#caches.knows(namespace, [resources.etcdBackup]);
    return {
      backups: this.#caches.knows(namespace) ? { backups, schedules } : undefined,
      isListingBackups: this.#caches.isListing(namespace),
      restorable: isRestorable ? objects.all(resources.etcdBackup).map(readEtcdBackup) : undefined,
      trial,
    };
  }

  execute(cluster: EtcdCluster, action: TrialAction | SaveBackup): Promise<void> {
    const objects = this.#objectsIn(cluster.metadata.namespace);
    return action.kind === 'save-backup'
      ? saveVerified(objects, action)
      : this.#trials.execute(objects, withRunningSettings(cluster), action);
  }
}
