import type { V1Job, V1Pod } from '@kubernetes/client-node';
import {
  type BackupReport,
  type BackupStage,
  maybeParseBackupReport,
  type ReportedBackup,
} from '../../../base/reports/backup-report.ts';
import { humanBytes } from '../../../base/text/human-bytes.ts';
import { plural } from '../../../base/text/plural.ts';
import { shortened } from '../../../base/text/shortened.ts';
import type { BackupDestination } from '../../api/backup/backup-destination.ts';
import type {
  BackupCondition,
  BackupDetails,
  BackupPhase,
  EtcdBackup,
  EtcdBackupStatus,
} from '../../api/backup/etcd-backup.ts';
import type { EtcdBackupSchedule } from '../../api/backup/etcd-backup-schedule.ts';
import {
  type BareCondition,
  type Cause,
  conditionIn,
  foreignReason,
  isoSeconds,
  kstatusConditions,
  stampConditions,
} from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { destinationUrl } from '../../resources/destination-access.ts';
import { containerOf, exitCodeBehindSidecar, resourceKillReason } from './backup-pod.ts';

/** A backup's phase, with the reason and message for its condition. */
type BackupVerdict = Cause & { readonly phase: BackupPhase };

/** The reasons for which a backup will never get a Job. */
const finalReasons = ['JobDeleted', 'Refused'];
/** The reasons for which a pending backup needs a person. */
const blockingReasons = ['PodRefused', 'JobRefused', 'NameTaken'];

/** Reports why there is no Job, and fails the backup once its timeout has passed. */
export function statusWithoutJob(
  backup: EtcdBackup,
  cause: Cause,
  nowMs: number,
): EtcdBackupStatus {
  const now = isoSeconds(nowMs);
  const fail = (why: Cause) =>
    statusOf(backup, { phase: 'Failed', ...why }, now, { completionTime: now });
  if (finalReasons.includes(cause.reason)) return fail(cause);
  const { timeoutSeconds } = backup.run;
  const sinceMs = Date.parse(backup.status?.conditions[0]?.lastTransitionTime ?? now);
  const message = `not started within ${timeoutSeconds} s: ${cause.message}`;
  return nowMs - sinceMs > timeoutSeconds * 1_000
    ? fail({ reason: 'DeadlineExceeded', message })
    : statusOf(backup, { phase: 'Pending', ...cause }, now);
}

/** Why a backup cannot log in to members that are running; undefined if no such reason is known. */
export function loginBlockerOf({ status }: EtcdCluster): string | undefined {
  if (status?.phase !== 'QuorumLost') return undefined;
  const names = status.members.filter(({ state }) => state === 'Unready').map(({ name }) => name);
  if (names.length === 0) return undefined;
  const verbs = names.length === 1 ? 'runs, but allows' : 'run, but allow';
  return `${names.join(', ')} ${verbs} no login with a password without a quorum`;
}

/**
 * Whether a backup has its schedule's present settings. `verify` is ignored, because the backup
 * before an update adds it.
 */
export function hasSettingsOf(backup: EtcdBackup, { run }: EtcdBackupSchedule): boolean {
  return contentHash({ ...backup.run, verify: true }) === contentHash({ ...run, verify: true });
}

/**
 * Derives the status from the Job and its pods, which are sorted oldest first. `refusal` says why
 * the Job gets no pod, and `noLogin` why the cluster would refuse its login.
 */
export function backupStatus(
  backup: EtcdBackup,
  job: V1Job,
  pods: readonly V1Pod[],
  now: string,
  refusal?: string,
  noLogin?: string,
): EtcdBackupStatus {
  const reports = pods.flatMap((pod) => reportOf(pod) ?? []);
  const saved = reports.findLast(({ backup }) => backup !== undefined)?.backup;
  const failure = explained(reports.at(-1)?.failure, noLogin);
  const end = jobResultOf(job, pods);
  const isProved = saved !== undefined && (!backup.run.verify || saved.verifiedAt !== undefined);
  const verdict =
    end === undefined
      ? unfinished(backup, pods, failure, refusal)
      : isProved
        ? completed(saved)
        : end.isGood && saved === undefined
          ? withoutReport(backup)
          : failed(backup, end, failure, saved !== undefined);
  const facts = {
    startTime: timeOf(job.metadata?.creationTimestamp) ?? backup.status?.startTime ?? now,
    ...(end && { completionTime: end.time ?? now }),
    ...(saved && figuresOf(backup.run.destination, saved)),
  };
  const hasPruned = verdict.phase === 'Completed' && backup.run.retention;
  const more = hasPruned ? [pruned(end?.isGood ? undefined : failure)] : [];
  return statusOf(backup, verdict, now, facts, more);
}

function statusOf(
  backup: EtcdBackup,
  { phase, ...cause }: BackupVerdict,
  now: string,
  facts: Partial<EtcdBackupStatus> = {},
  more: readonly BareCondition<'Pruned'>[] = [],
): EtcdBackupStatus {
  const isDone = phase === 'Completed';
  const isStalled = phase === 'Failed' || blockingReasons.includes(cause.reason);
  const verdicts: BareCondition<BackupCondition['type']>[] = [
    { type: 'Complete', status: isDone ? 'True' : 'False', ...cause },
    ...more,
    ...kstatusConditions(isDone ? 'Ready' : isStalled ? 'Stalled' : 'Reconciling', cause),
  ];
  const conditions = verdicts.map((one) =>
    stampConditions(backup, { ...one, message: shortened(one.message, 4_000) }, now),
  );
  const observedGeneration = backup.metadata.generation;
  return { ...backup.status, observedGeneration, phase, ...facts, conditions };
}

type Failure = NonNullable<BackupReport['failure']> | { readonly at: 'container'; message: string };

/**
 * Joins the lines of an error, which has a line for each endpoint, into the one line of a
 * condition.
 */
function explained(failure: Failure | undefined, noLogin: string | undefined): Failure | undefined {
  if (failure === undefined) return undefined;
  const said = failure.message
    .trim()
    .replace(/\s*\n\s*/g, '; ')
    .replaceAll(':; ', ': ');
  return {
    ...failure,
    message: failure.at === 'cluster' && noLogin ? `${noLogin} (${said})` : said,
  };
}

/** An EtcdBackup cannot be changed, so only the next backup can get corrected settings. */
function resourcesAdvice({ run, schedule }: EtcdBackup): string {
  if (run.pod?.resources !== undefined) return '';
  const where = schedule
    ? `spec.template.resources in EtcdBackupSchedule ${schedule}`
    : 'spec.resources in a new EtcdBackup';
  return `. If a quota asks for requests or limits, set ${where}`;
}

function completed(saved: ReportedBackup): BackupVerdict {
  const { revision, keys, bytes, verifiedAt } = saved;
  const doubt =
    saved.comparison === 'different'
      ? `. It may be damaged: the data of ${saved.member} differs from that of ${saved.comparedWith}`
      : '';
  const message = `revision ${revision}, ${plural(keys, 'key')}, ${humanBytes(bytes)}${doubt}`;
  return { phase: 'Completed', reason: verifiedAt ? 'Verified' : 'Saved', message };
}

/**
 * The pod's termination message may be gone. Even so, a Job that succeeded has made a complete
 * backup, and has verified it if that was asked for.
 */
function withoutReport({ run, status }: EtcdBackup): BackupVerdict {
  const message =
    status?.location === undefined
      ? 'its Job succeeded, but the pod is gone with its report: the destination lists the backup'
      : `revision ${status.revision}, ${plural(status.keys, 'key')}, ${status.size}`;
  return { phase: 'Completed', reason: run.verify ? 'Verified' : 'Saved', message };
}

/**
 * The phase of a backup whose Job has not finished. Only the pod shows whether the Job is running
 * or blocked.
 */
function unfinished(
  backup: EtcdBackup,
  pods: readonly V1Pod[],
  failure: Failure | undefined,
  refusal: string | undefined,
): BackupVerdict {
  const last = pods.at(-1);
  if (refusal !== undefined) {
    const message = refusal + (last === undefined ? resourcesAdvice(backup) : '');
    return { phase: 'Pending', reason: 'PodRefused', message };
  }
  const state = containerOf(last)?.state;
  if (state?.running !== undefined) {
    const message = failure === undefined ? 'the backup is being made' : again(pods, failure);
    return { phase: 'Running', reason: 'Saving', message };
  }
  if (failure !== undefined) {
    return { phase: 'Running', reason: 'TryingAgain', message: again(pods, failure) };
  }
  const blocker = last && podPendingReason(last);
  if (blocker !== undefined) return { phase: 'Pending', ...blocker };
  // Keep the previous state between pods, and until the Job is marked finished.
  const before = conditionIn(backup.status, 'Complete');
  if (backup.status?.phase === 'Running' && before !== undefined) {
    return { phase: 'Running', reason: before.reason, message: before.message };
  }
  const phase = state?.terminated === undefined ? 'Pending' : 'Running';
  return { phase, reason: 'Starting', message: 'its Job has not started a container yet' };
}

function again(pods: readonly V1Pod[], { message }: Failure): string {
  const tries = pods.filter((pod) => containerOf(pod)?.state?.terminated !== undefined).length;
  return `${tries === 1 ? 'one attempt' : `${tries} attempts`} failed, the last with: ${message}`;
}

/** Returns why kubelet or the scheduler cannot start the pod; both keep retrying. */
export function podPendingReason(pod: V1Pod): Cause | undefined {
  const scheduled = pod.status?.conditions?.find(({ type }) => type === 'PodScheduled');
  if (scheduled?.status === 'False') {
    const reason = foreignReason(scheduled.reason ?? 'Unschedulable');
    return { reason, message: scheduled.message ?? '' };
  }
  const sidecar = pod.status?.initContainerStatuses?.find(({ state }) => state?.waiting)?.state;
  const { reason = '', message = '' } = (sidecar ?? containerOf(pod)?.state)?.waiting ?? {};
  const isUsual = reason === '' || reason === 'ContainerCreating' || reason === 'PodInitializing';
  return isUsual ? undefined : { reason: foreignReason(reason), message: message || reason };
}

/** How a Job has ended. The reason and the message come from the Job's condition. */
type End = {
  readonly isGood: boolean;
  readonly reason: string;
  readonly message: string;
  readonly time: string | undefined;
};

/** The work is done when our container has succeeded, even if a sidecar keeps the Job running. */
export function jobResultOf({ status }: V1Job, pods: readonly V1Pod[]): End | undefined {
  if (pods.some((pod) => exitCodeBehindSidecar(pod) === 0))
    return { isGood: true, reason: '', message: '', time: undefined };
  const end = status?.conditions?.find(
    ({ type, status: value }) => (type === 'Complete' || type === 'Failed') && value === 'True',
  );
  if (end === undefined) return undefined;
  const { type, reason = '', message = '', lastTransitionTime } = end;
  return { isGood: type === 'Complete', reason, message, time: timeOf(lastTransitionTime) };
}

const failureReasons: Readonly<Record<BackupStage | 'container', Reason>> = {
  settings: 'SettingsRefused',
  cluster: 'ClusterFailed',
  destination: 'DestinationFailed',
  verify: 'NotVerified',
  damaged: 'Damaged',
  prune: 'NotVerified',
  container: 'ContainerFailed',
};

function failed(
  backup: EtcdBackup,
  end: End,
  failure: Failure | undefined,
  isSaved: boolean,
): BackupVerdict {
  const phase = 'Failed';
  // A timed-out Job deletes its last pod, so the previous condition supplies the cause.
  const before = conditionIn(backup.status, 'Complete');
  if (end.reason === 'DeadlineExceeded') {
    const why = failure?.message ?? before?.message ?? end.message;
    const message = `not done within ${backup.run.timeoutSeconds} s: ${why}`;
    return { phase, reason: 'DeadlineExceeded', message };
  }
  if (failure !== undefined) {
    const kept = isSaved ? ' (it is stored, but is not counted as successful)' : '';
    return { phase, reason: failureReasons[failure.at], message: `${failure.message}${kept}` };
  }
  const message = end.isGood
    ? 'its Job succeeded, but the pod and its report are gone: list the destination'
    : `its Job failed, and no pod remains to show the cause: ${end.message}`;
  return { phase, reason: 'ResultLost', message };
}

/** The Pruned condition. Any failure after a good backup happened during pruning. */
function pruned(failure: Failure | undefined): BareCondition<'Pruned'> {
  const type = 'Pruned';
  if (failure !== undefined) {
    return { type, status: 'False', reason: 'PruneFailed', message: failure.message };
  }
  return { type, status: 'True', reason: 'AsAsked', message: 'old backups were pruned' };
}

/**
 * Returns the backup or the failure that a pod reports; undefined while its container has not
 * terminated.
 */
function reportOf(pod: V1Pod): { backup?: ReportedBackup; failure?: Failure } | undefined {
  const ended = containerOf(pod)?.state?.terminated;
  const shortage = resourceKillReason(pod);
  if (shortage !== undefined) {
    const failure = { at: 'container', message: shortage } as const;
    return { ...maybeParseBackupReport(ended?.message ?? ''), failure };
  }
  if (ended === undefined) {
    // A pod that was evicted or lost its node may have no container status.
    const { phase, reason = 'Failed', message = 'it was evicted' } = pod.status ?? {};
    const failure = { at: 'container', message: `${reason}: ${message}` } as const;
    return phase === 'Failed' ? { failure } : undefined;
  }
  const { exitCode, message = '', reason = 'Error' } = ended;
  const report = maybeParseBackupReport(message);
  if (exitCode === 0 || report?.failure !== undefined) return report ?? {};
  const output = report === undefined ? lastLines(message) : '';
  const text = `the container ended with ${exitCode} (${reason})${output && `: ${output}`}`;
  return { ...report, failure: { at: 'container', message: text } };
}

/** The last lines of a log. A usage text is skipped, because the error comes before it. */
export function lastLines(log: string): string {
  const lines = log.trim().split('\n');
  const usage = lines.findLastIndex((line) => line.startsWith('Usage:'));
  const last = lines.slice(0, usage > 0 ? usage : undefined).slice(-3);
  const text = last.join('; ');
  return text.length > 500 ? shortened(last.at(-1) ?? '', 500) : text;
}

const comparisons = { equal: 'Equal', different: 'Different' } as const;

function figuresOf(destination: BackupDestination, saved: ReportedBackup): BackupDetails {
  return {
    name: saved.name,
    location: `${destinationUrl(destination)}${saved.name}.snapshot${saved.isEncrypted ? '.zst.age' : ''}`,
    ...(saved.isEncrypted && { encrypted: true }),
    clusterID: saved.clusterId,
    ...(saved.history && { history: saved.history }),
    ...(saved.histories && { histories: saved.histories }),
    revision: saved.revision,
    keys: saved.keys,
    sizeBytes: saved.bytes,
    size: humanBytes(saved.bytes),
    sha256: saved.sha256,
    etcdVersion: saved.version,
    savedTime: saved.savedAt,
    verified: saved.verifiedAt !== undefined,
    ...(saved.verifiedAt && { verifiedTime: saved.verifiedAt }),
    comparison: saved.comparison ? comparisons[saved.comparison] : 'NotCompared',
    ...(saved.comparedWith && { comparedWith: saved.comparedWith }),
  };
}

/** Returns the time as a string. The client library may have converted it to a Date. */
function timeOf(time: Date | string | undefined): string | undefined {
  return time === undefined ? undefined : String(time instanceof Date ? time.toISOString() : time);
}
