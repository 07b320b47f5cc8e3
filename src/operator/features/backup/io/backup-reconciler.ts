import type { V1Job } from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import type { StreamReport } from '../../../../base/reports/stream-report.ts';
import { type EtcdBackup, readEtcdBackup } from '../../../api/backup/etcd-backup.ts';
import {
  type EtcdBackupSchedule,
  readEtcdBackupSchedule,
} from '../../../api/backup/etcd-backup-schedule.ts';
import { needsRootLogin, rootSecret } from '../../../api/cluster/users.ts';
import { type Cause, isoSeconds } from '../../../api/conditions.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { withRunningSettings } from '../../../core/template/last-good.ts';
import type { EventRecorder } from '../../../kubernetes-client/event-recorder.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { isOwnedBy } from '../../../resources/labels.ts';
import { podRefusalOf } from '../../admission/io/read-refusals.ts';
import { hasOldPassword } from '../../takeover/inherited-spec.ts';
import { type BackupSource, backupJob } from '../backup-job.ts';
import { exitCodeBehindSidecar } from '../backup-pod.ts';
import { backupStatus, jobResultOf, loginBlockerOf, statusWithoutJob } from '../backup-status.ts';
import { type BackupObjects, refusalOf } from './backup-objects.ts';

export type BackupDependencies = {
  readonly objects: BackupObjects;
  readonly clock: Clock;
  readonly events: Pick<EventRecorder, 'record'>;
  /** Looks up the EtcdCluster `namespace/name`. */
  readonly clusterOf: (key: string) => EtcdCluster | undefined;
  /** Returns the image for the cluster's backup pods. */
  readonly imageOf: (cluster: EtcdCluster) => string;
  /** Fetches the report of the pod of a continuous backup; by default over HTTP. */
  readonly readReport?: (address: string, port: number) => Promise<StreamReport>;
};

/** The polling interval for a running Job, whose status does not reflect pod problems. */
const LOOK_MS = 2_000;
/** The retry delay while the cluster is missing or the name is taken. */
const WAIT_MS = 1_000;
/** The retry delay after the API server rejects a Job. */
export const REFUSED_RETRY_MS = 15_000;

/** Marks an EtcdBackup that was created for an existing Job of a CronJob. */
export const madeByJobKey = 'etcd-ts.dev/made-by-job';

/**
 * Drives one EtcdBackup: a Job of the same name does the work, and its termination message becomes
 * the status. The fixed name makes it safe for the operator to die at any point. Resolves to the
 * delay before the next reconcile pass; undefined means wait for a change.
 */
export async function reconcileBackup(
  deps: BackupDependencies,
  name: string,
): Promise<number | undefined> {
  const { objects, clock, events } = deps;
  const object = objects.cached(resources.etcdBackup, name);
  const backup = object && readEtcdBackup(object);
  if (!backup || backup.metadata.isBeingDeleted) return undefined;
  if (isOver(backup.status)) return await deleteHeldJob(objects, backup);
  const job = await jobOf(deps, backup);
  if (job === undefined) return WAIT_MS;
  const status =
    'reason' in job
      ? statusWithoutJob(backup, job, clock.wallMs())
      : await follow(deps, backup, job);
  if (!(await objects.writeStatus(backup, status))) return WAIT_MS;
  if (!isOver(status)) {
    if (!('reason' in job)) return LOOK_MS;
    return job.reason === 'JobRefused' ? REFUSED_RETRY_MS : WAIT_MS;
  }
  const type = status.phase === 'Completed' ? 'Normal' : 'Warning';
  const message = status.conditions[0]?.message ?? '';
  await events.record(backup, { type, reason: `Backup${status.phase}`, message });
  return await deleteHeldJob(objects, backup);
}

/**
 * Deletes the Job of a recorded backup if only a sidecar keeps it running. Otherwise its CronJob
 * would start no other Job until the deadline, and this Job would then count as failed.
 */
async function deleteHeldJob(objects: BackupObjects, backup: EtcdBackup): Promise<undefined> {
  const { name } = backup.metadata;
  const job: V1Job | undefined = objects.cached(resources.job, name);
  if (job === undefined || !isJobOf(backup, job) || jobResultOf(job, []) !== undefined) return;
  if ((await objects.podsOf(job)).some((pod) => exitCodeBehindSidecar(pod) === 0))
    await objects.delete(resources.job, name, job.metadata?.uid ?? '');
}

function isJobOf({ metadata }: EtcdBackup, job: V1Job): boolean {
  return isOwnedBy(job, metadata.uid) || metadata.annotations[madeByJobKey] === job.metadata?.uid;
}

/**
 * Finds or creates the Job, or says why there is none. Undefined if someone else has just created
 * it.
 */
async function jobOf(
  deps: BackupDependencies,
  backup: EtcdBackup,
): Promise<V1Job | Cause | undefined> {
  const { name, annotations } = backup.metadata;
  const job = await deps.objects.find<V1Job>(resources.job, name);
  if (job !== undefined) {
    if (isJobOf(backup, job)) return job;
    return { reason: 'NameTaken', message: `an unrelated Job is already named ${name}` };
  }
  if (backup.status?.startTime !== undefined || madeByJobKey in annotations) {
    const message =
      'its Job was deleted before the result was read; anything it saved is still stored';
    return { reason: 'JobDeleted', message };
  }
  const source = sourceOf(deps, backup);
  if ('reason' in source) return source;
  const schedules = deps.objects.all(resources.etcdBackupSchedule, backup.clusterRef);
  return await deps.objects
    .create(resources.job, backupJob(backup, source, schedules.map(readEtcdBackupSchedule)))
    .catch((error: unknown) => ({ reason: 'JobRefused', message: refusalOf(error) }));
}

async function follow(deps: BackupDependencies, backup: EtcdBackup, job: V1Job) {
  const { objects, clock } = deps;
  const pods = await objects.podsOf(job);
  await objects.endFailedAttempts(pods);
  const refusal = await podRefusalOf(objects.client, job, pods.at(-1));
  const source = sourceOf(deps, backup);
  const noLogin =
    'password' in source && source.password ? loginBlockerOf(source.cluster) : undefined;
  return backupStatus(backup, job, pods, isoSeconds(clock.wallMs()), refusal, noLogin);
}

/** Returns what a Job needs to know about the cluster, or why it cannot start. */
export function sourceOf(
  { clusterOf, imageOf }: Pick<BackupDependencies, 'clusterOf' | 'imageOf'>,
  { metadata, clusterRef, problems }: EtcdBackup | EtcdBackupSchedule,
): BackupSource | Cause {
  if (problems.length > 0) return { reason: 'Refused', message: problems.join('; ') };
  const cluster = clusterOf(`${metadata.namespace}/${clusterRef}`);
  if (cluster === undefined) {
    return { reason: 'ClusterMissing', message: `EtcdCluster ${clusterRef} does not exist` };
  }
  if (!cluster.status?.clusterID || !cluster.status.endpoints?.client) {
    const message = `EtcdCluster ${clusterRef} is still being formed`;
    return { reason: 'ClusterNotFormed', message };
  }
  const { name, key } = rootSecret(cluster);
  const isInherited = cluster.spec.auth === undefined && hasOldPassword(cluster);
  const password = needsRootLogin(cluster) || isInherited ? { name, key } : undefined;
  const running = withRunningSettings(cluster);
  return { cluster: running, image: imageOf(running), password };
}

function isOver(status: EtcdBackup['status']): boolean {
  return status?.phase === 'Completed' || status?.phase === 'Failed';
}
