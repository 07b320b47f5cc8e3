import type { V1Job } from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { TrialAction } from '../../../core/action.ts';
import { activeRestore, requestedRestore } from '../../../core/active-restore.ts';
import type { ObservedTrial } from '../../../core/observed/restore.ts';
import { haltReasonOf } from '../../../core/state.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { isOwnedBy } from '../../../resources/labels.ts';
import { podRefusalOf } from '../../admission/io/read-refusals.ts';
import { readTrial } from '../read-trial.ts';
import { trialJob, trialName } from '../trial-job.ts';
import { type BackupObjects, refusalOf } from './backup-objects.ts';
import { REFUSED_RETRY_MS } from './backup-reconciler.ts';

/** Bounds the remembered rejections; the map is cleared when full. */
const REFUSED_MAX = 1_000;

/**
 * Manages trial restore Jobs, one per cluster. A trial restores a backup into temporary space, to
 * prove that the backup is usable. If the API server rejects the Job, the reconcile pass does not
 * fail, so the running cluster is still reconciled.
 */
export class RestoreTrials {
  readonly #clock: Clock;
  readonly #refused = new Map<string, { readonly message: string; readonly untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Falls back to a live read while a trial is wanted, to avoid creating a second Job. */
  async observe(objects: BackupObjects, cluster: EtcdCluster): Promise<ObservedTrial | undefined> {
    const { uid } = cluster.metadata;
    const name = trialName(cluster);
    const isWanted =
      requestedRestore(cluster) !== undefined && activeRestore(cluster) === undefined;
    if (!isWanted && objects.cached(resources.job, name) === undefined) return undefined;
    const refused = this.#refused.get(uid);
    if (refused && refused.untilMs > this.#clock.monotonicMs()) return refusal(refused.message);
    this.#refused.delete(uid);
    try {
      const job = await objects.find<V1Job>(resources.job, name);
      if (job === undefined) return undefined;
      if (!isOwnedBy(job, uid)) return refusal(`an unrelated Job is already named ${name}`);
      const pods = await objects.podsOf(job);
      if (haltReasonOf(cluster) === undefined) await objects.endFailedAttempts(pods);
      return readTrial(job, pods, this.#clock.wallMs(), await podRefusalOf(objects.client, job));
    } catch (error) {
      return this.#refuse(cluster, error);
    }
  }

  async execute(objects: BackupObjects, cluster: EtcdCluster, action: TrialAction): Promise<void> {
    try {
      if (action.kind === 'end-trial')
        return await objects.delete(resources.job, trialName(cluster), action.uid);
      const job = trialJob(cluster, action.source, action.image, action);
      if (job !== undefined) await objects.create(resources.job, job);
    } catch (error) {
      this.#refuse(cluster, error);
    }
  }

  #refuse({ metadata }: EtcdCluster, error: unknown): ObservedTrial {
    const message = refusalOf(error);
    if (this.#refused.size >= REFUSED_MAX) this.#refused.clear();
    this.#refused.set(metadata.uid, {
      message,
      untilMs: this.#clock.monotonicMs() + REFUSED_RETRY_MS,
    });
    return refusal(message);
  }
}

/**
 * A placeholder for a refused trial. It cannot be deleted, and it keeps another trial from
 * starting.
 */
function refusal(message: string): ObservedTrial {
  return { uid: '', hash: '', state: 'running', message, isBeingDeleted: false };
}
