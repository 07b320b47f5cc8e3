import type { V1ContainerStateTerminated, V1Deployment, V1Pod } from '@kubernetes/client-node';
import type { Coverage, StreamReport } from '../../../base/reports/stream-report.ts';
import type { EtcdBackup } from '../../api/backup/etcd-backup.ts';
import type {
  EtcdBackupSchedule,
  EtcdBackupScheduleStatus,
} from '../../api/backup/etcd-backup-schedule.ts';
import {
  type BareCondition,
  conditionIn,
  kstatusConditions,
  stampConditions,
} from '../../api/conditions.ts';
import type { Reason } from '../../api/reasons.ts';
import { streamStatusPort } from '../../resources/names.ts';
import { containerOf } from './backup-pod.ts';
import { hasSettingsOf, lastLines, podPendingReason } from './backup-status.ts';

export type ReadyCondition = Omit<BareCondition, 'type'>;

/**
 * The state of a stream, which is the process of a continuous backup. `verdict` is the condition
 * `Streaming`. `coverage` says what can be restored, if the stream has just reported that.
 */
export type StreamState = {
  readonly verdict: ReadyCondition;
  readonly coverage?: Coverage | undefined;
};

/** A stream's pod that has not reported within this time counts as failed. */
const STREAM_START_MS = 120_000;

type Facts = {
  readonly stream: StreamState | undefined;
  readonly verdict: ReadyCondition;
  /** Taken from the CronJob's status. */
  readonly lastScheduleTime: Date | string | undefined;
  readonly isBegun: boolean;
  readonly now: string;
};

/** `backups` are the schedule's own, sorted by completion time. */
export function scheduleStatus(
  schedule: EtcdBackupSchedule,
  backups: readonly EtcdBackup[],
  { verdict: ofCronJob, lastScheduleTime, isBegun, stream, now }: Facts,
): EtcdBackupScheduleStatus {
  const { metadata, status } = schedule;
  const streaming = stream && lasting(schedule, stream.verdict, now);
  const isStreamBroken = streaming !== undefined && hasFailed(streaming);
  const isScheduled = ofCronJob.reason === 'Scheduled' && !isStreamBroken;
  const verdict = (isScheduled ? backupBlocker(schedule, backups) : undefined) ?? ofCronJob;
  const ready = verdict.status === 'True' && isStreamBroken ? streaming : verdict;
  const continuous = stream && (stream.coverage ?? status?.continuous);
  const last = backups.findLast((one) => one.status?.phase === 'Completed' && one.status.savedTime);
  const time = last?.status?.savedTime;
  const { lastSuccessful = '', lastSuccessfulTime = '' } = status ?? {};
  const isNewer = time !== undefined && time >= lastSuccessfulTime;
  const known = lastSuccessful === '' ? {} : { lastSuccessful, lastSuccessfulTime };
  return {
    observedGeneration: metadata.generation,
    isBegun,
    ...(lastScheduleTime && { lastScheduleTime: String(lastScheduleTime) }),
    ...(isNewer ? { lastSuccessful: last?.metadata.name ?? '', lastSuccessfulTime: time } : known),
    ...(continuous && { continuous }),
    conditions: [
      stampConditions(schedule, { type: 'Ready', ...ready }, now),
      ...(streaming ? [stampConditions(schedule, { type: 'Streaming', ...streaming }, now)] : []),
      ...progressOf(verdict, streaming).map((one) => stampConditions(schedule, one, now)),
    ],
  };
}

/** The reasons of the Ready condition that repeat one EtcdBackup's problem. */
export const backupReasons: readonly string[] = ['BackupFailed', 'BackupPending'];
/** Failures that do not point to a mistake in the schedule's settings. */
const accidents = ['ClusterFailed', 'JobDeleted', 'ResultLost'];
/** A claim or a Secret is missing, or perhaps only a node, which an autoscaler will add. */
const missingParts = ['Unschedulable', 'CreateContainerConfigError'];

/**
 * Returns a False condition if the newest backup with the present settings shows that those
 * settings do not work.
 */
function backupBlocker(
  schedule: EtcdBackupSchedule,
  backups: readonly EtcdBackup[],
): ReadyCondition | undefined {
  const current = backups.filter((one) => hasSettingsOf(one, schedule));
  const isProven = current.some(({ status }) => status?.phase === 'Completed');
  const telling = current.flatMap(({ metadata, status }) => {
    const { reason = '', message } = conditionIn(status, 'Complete') ?? {};
    const isStalled = conditionIn(status, 'Stalled')?.status === 'True';
    const isBroken = isStalled && !accidents.includes(reason);
    const isPending = !isProven && missingParts.includes(reason);
    if (!isBroken && !isPending && status?.phase !== 'Completed') return [];
    const verdict = {
      status: 'False',
      reason: isBroken ? 'BackupFailed' : 'BackupPending',
      message: `EtcdBackup ${metadata.name}: ${message}`,
    } as const;
    return { createdAt: metadata.createdAt, verdict: isBroken || isPending ? verdict : undefined };
  });
  return telling.toSorted((a, b) => a.createdAt.localeCompare(b.createdAt)).at(-1)?.verdict;
}

function hasFailed({ status, reason }: ReadyCondition): boolean {
  return status === 'False' && !waitingReasons.includes(reason);
}

/**
 * A stream that is only starting or waiting leaves its schedule Ready, but makes it Reconciling.
 */
function progressOf(ready: ReadyCondition, streaming: ReadyCondition | undefined) {
  const behind = [ready, streaming].find(
    (one) => one !== undefined && one.status !== 'True' && one.reason !== 'Suspended',
  );
  const kstatus = behind && (hasFailed(behind) ? 'Stalled' : 'Reconciling');
  return kstatusConditions(kstatus, behind ?? ready).filter(({ type }) => type !== 'Ready');
}

/** The reasons for which a schedule or its stream does not run although nothing has failed. */
const waitingReasons = ['Suspended', 'ClusterMissing', 'ClusterNotFormed', 'BackupPending'];

/**
 * Keeps a failure in the condition `Streaming`. A stream that has failed stays failed until it
 * keeps up again, because a new start does not show that it works. A stream also fails if it is
 * starting for longer than a snapshot may take. The status remembers this across restarts of the
 * operator.
 */
function lasting(
  { status, run }: EtcdBackupSchedule,
  found: ReadyCondition,
  now: string,
): ReadyCondition {
  const before = conditionIn(status, 'Streaming');
  if (found.status !== 'Unknown' || before === undefined) return found;
  const { reason, message, lastTransitionTime } = before;
  if (hasFailed(before)) {
    return { status: 'False', reason, message };
  }
  const startingMs = Date.parse(now) - Date.parse(lastTransitionTime);
  if (before.status !== 'Unknown' || startingMs <= run.timeoutSeconds * 1_000) return found;
  const late = `not started within ${run.timeoutSeconds} s: ${found.message}`;
  return { status: 'False', reason: 'StreamStalled', message: late };
}

export function stoppedStream(reason: Reason, message: string): StreamState {
  return { verdict: { status: 'False', reason, message } };
}

function startingStream(message: string): StreamState {
  return { verdict: { status: 'Unknown', reason: 'Starting', message } };
}

export function reportedStream(
  { problem, isStarting, coverage }: StreamReport,
  clusterId: string,
  pod?: V1Pod,
): StreamState {
  if (problem !== '') return { ...stoppedStream('StreamStalled', problem), coverage };
  const range = coverage?.restorable.findLast(({ clusterID }) => clusterID === clusterId);
  if (range === undefined || isStarting) {
    const ended = containerOf(pod)?.lastState?.terminated;
    // A planned restart makes a new pod, so a new container in the same pod follows a failure.
    if (isStarting && ended !== undefined) return { ...failedStream(ended), coverage };
    return { ...startingStream('waiting for the first snapshot and changes'), coverage };
  }
  const gap = coverage?.gaps.findLast(({ clusterID }) => clusterID === clusterId);
  const since = `restorable from revision ${range.fromRevision} (${range.fromTime}) on`;
  const reason = gap === undefined ? 'Streaming' : 'StreamingAfterGap';
  const message = gap === undefined ? since : `${since}; ${describeGap(gap)}`;
  return { verdict: { status: 'True', reason, message }, coverage };
}

/** Explains from Kubernetes' own objects why a stream does not report. */
export function unresponsiveStream(
  deployment: V1Deployment,
  pod: V1Pod | undefined,
  nowMs: number,
): StreamState {
  if (pod === undefined) {
    const failure = deployment.status?.conditions?.find(
      ({ type, reason }) => type === 'ReplicaFailure' || reason === 'ProgressDeadlineExceeded',
    );
    if (failure === undefined) return startingStream('waiting for the pod');
    return stoppedStream('StreamRefused', failure.message ?? '');
  }
  const { state, lastState } = containerOf(pod) ?? {};
  const ended = state?.running ? undefined : (state?.terminated ?? lastState?.terminated);
  if (ended !== undefined) return failedStream(ended);
  const blocker = podPendingReason(pod);
  if (blocker !== undefined) return stoppedStream(blocker.reason, blocker.message);
  const { name, creationTimestamp } = pod.metadata ?? {};
  const ageMs = nowMs - new Date(creationTimestamp ?? nowMs).getTime();
  if (ageMs < STREAM_START_MS) return startingStream('waiting for the pod');
  return stoppedStream(
    'StreamUnreachable',
    `pod ${name} does not answer on port ${streamStatusPort}`,
  );
}

function failedStream({ exitCode, reason, message }: V1ContainerStateTerminated): StreamState {
  const exit = `the container exited with ${exitCode} (${reason ?? 'Error'})`;
  // A signal or a power loss leaves only ordinary lines at the end of the log.
  if (exitCode > 128)
    return stoppedStream('StreamFailed', `${exit}: it was killed, or its node went down`);
  return stoppedStream('StreamFailed', lastLines(message ?? '') || exit);
}

/** Describes the gaps that the previous status did not list. */
export function newGaps(
  before: EtcdBackupScheduleStatus | undefined,
  after: EtcdBackupScheduleStatus,
): readonly string[] {
  const known = new Set(before?.continuous?.gaps.map(({ fromTime }) => fromTime));
  return (after.continuous?.gaps ?? [])
    .filter(({ fromTime }) => !known.has(fromTime))
    .map(describeGap);
}

function describeGap({ fromRevision, toRevision, reason }: Coverage['gaps'][number]): string {
  return `there is a gap between revisions ${fromRevision} and ${toRevision}: ${reason}`;
}
