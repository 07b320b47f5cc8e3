import type { V1CronJob } from '@kubernetes/client-node';
import {
  backupKind,
  type EtcdBackup,
  readEtcdBackup,
  scheduleLabel,
} from '../../../api/backup/etcd-backup.ts';
import {
  type EtcdBackupSchedule,
  readEtcdBackupSchedule,
} from '../../../api/backup/etcd-backup-schedule.ts';
import { isoSeconds } from '../../../api/conditions.ts';
import { apiVersion } from '../../../api/etcd-cluster.ts';
import type { Reason } from '../../../api/reasons.ts';
import type { SaveBackup } from '../../../core/action.ts';
import { takeFieldOwnership } from '../../../kubernetes-client/field-ownership.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import { isOwnedBy } from '../../../resources/labels.ts';
import { backupCronJob, isUpToDate, templateAnnotation } from '../backup-job.ts';
import { isOrphan } from '../backup-pod.ts';
import { newGaps, type ReadyCondition, scheduleStatus } from '../schedule-status.ts';
import { type BackupObjects, refusalOf } from './backup-objects.ts';
import { type BackupDependencies, madeByJobKey, sourceOf } from './backup-reconciler.ts';
import { reconcileStream } from './stream-reconciler.ts';

/** Marks a CronJob's Job once its EtcdBackup has been created. */
const recorded = 'etcd-ts.dev/recorded';

/**
 * The polling interval: no event tells a schedule about its cluster's changes or about its
 * continuous backup.
 */
const LOOK_MS = 10_000;
const WAIT_MS = 1_000;

/**
 * Maintains a schedule's CronJob and its continuous backup (the stream), and an EtcdBackup for each
 * Job. Kubernetes starts the Jobs, so backups continue while no operator runs.
 */
export async function reconcileSchedule(
  deps: BackupDependencies,
  name: string,
): Promise<number | undefined> {
  const { objects, clock, events, clusterOf } = deps;
  const object = objects.cached(resources.etcdBackupSchedule, name);
  const written = object && readEtcdBackupSchedule(object);
  if (!written || written.metadata.isBeingDeleted) return undefined;
  // Backups of a hibernated cluster could only fail.
  const isHibernated = clusterOf(`${written.metadata.namespace}/${written.clusterRef}`)?.spec
    .hibernate;
  const schedule = isHibernated ? { ...written, isSuspended: true } : written;
  const { cronJob, verdict } = await keepCronJob(deps, schedule);
  if (cronJob !== undefined) await recordJobs(objects, schedule, cronJob);
  const isBegun = await beginAtOnce(objects, schedule);
  const backups = backupsOf(objects, schedule);
  for (const { metadata } of beyondHistory(schedule, backups))
    await objects.delete(resources.etcdBackup, metadata.name, metadata.uid);
  const stream = await reconcileStream(deps, schedule);
  const { lastScheduleTime } = cronJob?.status ?? {};
  const facts = { verdict, lastScheduleTime, isBegun, stream, now: isoSeconds(clock.wallMs()) };
  const status = scheduleStatus(schedule, backups, facts);
  if (!(await objects.writeStatus(schedule, status))) return WAIT_MS;
  for (const message of newGaps(schedule.status, status))
    await events.record(schedule, { type: 'Warning', reason: 'BackupGap', message });
  const isSoon = stream?.verdict.reason === 'Starting' || verdict.reason.startsWith('Cluster');
  return isSoon ? WAIT_MS : LOOK_MS;
}

/**
 * Makes one more backup from the schedule's template, and that backup counts towards the schedule's
 * history limits.
 */
export async function saveVerified(objects: BackupObjects, { name, place }: SaveBackup) {
  const object = objects.cached(resources.etcdBackupSchedule, place);
  if (object === undefined) throw new Error(`EtcdBackupSchedule ${place} does not exist`);
  const schedule = readEtcdBackupSchedule(object);
  await createBackup(objects, schedule, name, { ...schedule.template, verify: true });
}

async function keepCronJob(
  deps: BackupDependencies,
  schedule: EtcdBackupSchedule,
): Promise<{ readonly cronJob: V1CronJob | undefined; readonly verdict: ReadyCondition }> {
  const { objects } = deps;
  const { namespace, name, uid } = schedule.metadata;
  const present = await objects.find<V1CronJob>(resources.cronJob, name);
  const own = isOwnedBy(present, uid) ? present : undefined;
  const no = (reason: Reason, message: string) =>
    ({ cronJob: own, verdict: { status: 'False', reason, message } }) as const;
  if (present && !own && !isOrphan(present))
    return no('NameTaken', `an unrelated CronJob is already named ${name}`);
  const source = sourceOf(deps, schedule);
  if ('reason' in source) return no(source.reason, source.message);
  const wanted = backupCronJob(schedule, source);
  const verdict: ReadyCondition = schedule.isSuspended
    ? { status: 'True', reason: 'Suspended', message: 'no backups are started' }
    : { status: 'True', reason: 'Scheduled', message: 'a CronJob starts the backups' };
  if (own && isUpToDate(own, wanted)) return { cronJob: own, verdict };
  try {
    const at = { namespace, name };
    const fields =
      present && !own && (await takeFieldOwnership(objects.client, resources.cronJob, at));
    if (fields) await objects.patch(resources.cronJob, name, { metadata: fields });
    return { cronJob: await objects.apply(resources.cronJob, wanted, present), verdict };
  } catch (error) {
    return no('ScheduleRefused', refusalOf(error));
  }
}

/**
 * Creates the missing EtcdBackup of each Job. The Job is marked last, so a crash in between is
 * safe. A marked Job is deleted when its EtcdBackup has been deleted.
 */
async function recordJobs(objects: BackupObjects, schedule: EtcdBackupSchedule, owner: V1CronJob) {
  for (const job of objects.all(resources.job)) {
    const { name = '', uid = '', annotations, deletionTimestamp } = job.metadata ?? {};
    if (!isOwnedBy(job, owner.metadata?.uid) || deletionTimestamp !== undefined) continue;
    const isThere = objects.cached(resources.etcdBackup, name) !== undefined;
    if (annotations?.[recorded] === 'true') {
      if (!isThere) await objects.delete(resources.job, name, uid);
      continue;
    }
    const template = annotations?.[templateAnnotation];
    if (!isThere && template !== undefined) {
      const run = JSON.parse(template) as object;
      await createBackup(objects, schedule, name, run, { [madeByJobKey]: uid });
    }
    const mark = { metadata: { uid, annotations: { [recorded]: 'true' } } };
    await objects.patch(resources.job, name, mark);
  }
}

/** Creates the immediate backup once. Its fixed name prevents a duplicate after a crash. */
async function beginAtOnce(objects: BackupObjects, schedule: EtcdBackupSchedule): Promise<boolean> {
  const { isImmediate, isSuspended, metadata, problems, status, template } = schedule;
  if (status?.isBegun === true) return true;
  if (!isImmediate || isSuspended || problems.length > 0) return false;
  await createBackup(objects, schedule, `${metadata.name}-first`, template);
  return true;
}

async function createBackup(
  objects: BackupObjects,
  { metadata: schedule, clusterRef }: EtcdBackupSchedule,
  name: string,
  run: object,
  annotations: Readonly<Record<string, string>> = {},
): Promise<void> {
  const labels = { [scheduleLabel]: schedule.name };
  const metadata = { namespace: schedule.namespace, name, labels, annotations };
  const backup = { apiVersion, kind: backupKind, metadata, spec: { clusterRef, ...run } };
  await objects.create(resources.etcdBackup, backup);
}

/**
 * Returns the schedule's backups, sorted by completion time. ISO times sort correctly as strings.
 */
function backupsOf(objects: BackupObjects, { metadata }: EtcdBackupSchedule) {
  const endOf = ({ status }: EtcdBackup): string => status?.completionTime ?? '';
  return objects
    .all(resources.etcdBackup)
    .map(readEtcdBackup)
    .filter((one) => one.schedule === metadata.name && !one.metadata.isBeingDeleted)
    .toSorted((a, b) => endOf(a).localeCompare(endOf(b)));
}

/** The EtcdBackup objects beyond the history limits. Their stored data stays. */
function beyondHistory({ historyLimits }: EtcdBackupSchedule, backups: readonly EtcdBackup[]) {
  const beyond = (phase: string, limit: number) =>
    backups.filter(({ status }) => status?.phase === phase).slice(0, -limit);
  return [
    ...beyond('Completed', historyLimits.successful),
    ...beyond('Failed', historyLimits.failed),
  ];
}
