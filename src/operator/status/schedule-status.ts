import type { V1Deployment, V1Pod } from '@kubernetes/client-node';
import type { Coverage, StreamReport } from '../../base/stream-report.ts';
import type { EtcdBackup } from '../api/etcd-backup.ts';
import type {
  EtcdBackupSchedule,
  EtcdBackupScheduleStatus,
  ScheduleCondition,
} from '../api/etcd-backup-schedule.ts';
import { streamStatusPort } from '../resources/backup-job.ts';
import { backupContainer } from '../resources/backup-pod.ts';
import { lastLines, obstacleOf } from './backup-status.ts';

export type ReadyVerdict = {
  readonly status: ScheduleCondition['status'];
  readonly reason: string;
  readonly message: string;
};

/** The `Streaming` condition, and the coverage if the stream has just reported it. */
export type StreamState = {
  readonly verdict: ReadyVerdict;
  readonly coverage?: Coverage | undefined;
};

/** A stream's pod that has not reported within this time counts as failed. */
const STREAM_START_MS = 120_000;

type Facts = {
  readonly stream: StreamState | undefined;
  readonly verdict: ReadyVerdict;
  /** Taken from the CronJob's status. */
  readonly lastScheduleTime: Date | string | undefined;
  readonly isBegun: boolean;
  readonly now: string;
};

/** `backups` are the schedule's own, sorted by completion time. */
export function scheduleStatus(
  { metadata, status }: EtcdBackupSchedule,
  backups: readonly EtcdBackup[],
  { verdict, lastScheduleTime, isBegun, stream, now }: Facts,
): EtcdBackupScheduleStatus {
  const conditionOf = (type: ScheduleCondition['type'], found: ReadyVerdict): ScheduleCondition => {
    const before = status?.conditions.find((one) => one.type === type);
    const lastTransitionTime = before?.status === found.status ? before.lastTransitionTime : now;
    return { type, ...found, observedGeneration: metadata.generation, lastTransitionTime };
  };
  const continuous = stream && (stream.coverage ?? status?.continuous);
  const last = backups.findLast((one) => one.status?.phase === 'Completed');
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
      conditionOf('Ready', verdict),
      ...(stream ? [conditionOf('Streaming', stream.verdict)] : []),
    ],
  };
}

export function stoppedStream(reason: string, message: string): StreamState {
  return { verdict: { status: 'False', reason, message } };
}

function startingStream(message: string): StreamState {
  return { verdict: { status: 'Unknown', reason: 'Starting', message } };
}

export function reportedStream(
  { problem, coverage }: StreamReport,
  clusterId: string,
): StreamState {
  if (problem !== '') return { ...stoppedStream('StreamStalled', problem), coverage };
  const range = coverage?.restorable.findLast(({ clusterID }) => clusterID === clusterId);
  if (range === undefined) {
    return { ...startingStream('waiting for the first snapshot and changes'), coverage };
  }
  const gap = coverage?.gaps.findLast(({ clusterID }) => clusterID === clusterId);
  const since = `restorable from revision ${range.fromRevision} (${range.fromTime}) on`;
  const reason = gap === undefined ? 'Streaming' : 'StreamingAfterGap';
  const message = gap === undefined ? since : `${since}; ${describeGap(gap)}`;
  return { verdict: { status: 'True', reason, message }, coverage };
}

/** Explains from Kubernetes' own objects why a stream does not report. */
export function silentStream(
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
  const { state, lastState } =
    pod.status?.containerStatuses?.find(({ name }) => name === backupContainer) ?? {};
  const ended = state?.running ? undefined : (state?.terminated ?? lastState?.terminated);
  if (ended !== undefined) {
    const exit = `the container exited with ${ended.exitCode} (${ended.reason ?? 'Error'})`;
    return stoppedStream('StreamFailed', lastLines(ended.message ?? '') || exit);
  }
  const obstacle = obstacleOf(pod);
  if (obstacle !== undefined) return stoppedStream(obstacle.reason, obstacle.message);
  const { name, creationTimestamp } = pod.metadata ?? {};
  const ageMs = nowMs - new Date(creationTimestamp ?? nowMs).getTime();
  if (ageMs < STREAM_START_MS) return startingStream('waiting for the pod');
  return stoppedStream(
    'StreamUnreachable',
    `pod ${name} does not answer on port ${streamStatusPort}`,
  );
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
