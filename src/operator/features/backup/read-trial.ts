import type { V1Job, V1Pod } from '@kubernetes/client-node';
import type { ObservedTrial } from '../../core/observed/restore.ts';
import { fullRestoreError } from '../../core/pod-state.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { containerOf, resourceKillReason } from './backup-pod.ts';
import { jobResultOf, podPendingReason } from './backup-status.ts';

/** A Job that has no pod after this time counts as refused, even if no event says so. */
const PODLESS_MS = 20_000;
/**
 * A Job uses up its retries in about this time if each attempt fails at once. Behind a firewall
 * that drops packets each attempt takes minutes, and the status does not wait for them all.
 */
const RETRIES_MS = 240_000;

/**
 * Derives the state of a trial restore from its Job and its pods, which are sorted oldest first. A
 * trial restores a backup into temporary space, to prove that the backup is usable.
 */
export function readTrial(
  job: V1Job,
  pods: readonly V1Pod[],
  nowMs: number,
  refusal?: string,
): ObservedTrial {
  const { metadata, status } = job;
  const { uid = '', annotations, namespace, name } = metadata ?? {};
  const end = jobResultOf(job, pods);
  const nodeName = end === undefined && job.spec?.template.spec?.nodeName;
  const facts = {
    ...(nodeName && { nodeName }),
    uid,
    hash: annotations?.[annotationKeys.restoreHash] ?? '',
    isBeingDeleted: metadata?.deletionTimestamp !== undefined,
  };
  if (end?.isGood) return { ...facts, state: 'passed', message: '' };
  const cause = pods.flatMap((pod) => resourceKillReason(pod) ?? causeOf(pod) ?? []).at(-1);
  if (end !== undefined) {
    const late = `not done within spec.restore.timeout (${job.spec?.activeDeadlineSeconds} s)`;
    const causes = [end.reason === 'DeadlineExceeded' && late, cause].filter(Boolean);
    const why = causes.join(': ') || 'its Job has failed, and no pod remains to show the cause';
    const again = `to try again: kubectl delete job -n ${namespace} ${name}`;
    return { ...facts, state: 'failed', message: `${why}; ${again}` };
  }
  const ageMs = nowMs - new Date(metadata?.creationTimestamp ?? nowMs).getTime();
  const isPodless = pods.length === 0 && !status?.active && !status?.failed;
  if (refusal !== undefined || (isPodless && ageMs >= PODLESS_MS)) {
    const why = refusal
      ? `: ${refusal}`
      : `, and "kubectl describe job -n ${namespace} ${name}" says why`;
    const message = `its Job gets no pod${why}; spec.restore takes serviceAccountName, resources and podMetadata`;
    const mayLackRequests = annotations?.[annotationKeys.withoutRequests] === 'true';
    return { ...facts, state: 'running', message, mayLackRequests };
  }
  const last = pods.at(-1);
  const blocker =
    last && !containerOf(last)?.state?.terminated ? podPendingReason(last) : undefined;
  const failure = cause && `an attempt failed and will be retried: ${cause}`;
  if (failure && pods.some(hasGivenUp) && ageMs >= RETRIES_MS)
    return { ...facts, state: 'failed', message: failure };
  return { ...facts, state: 'running', message: blocker?.message ?? failure ?? '' };
}

/** Whether the restore has ended with an error of its own, and not by a signal or an eviction. */
function hasGivenUp(pod: V1Pod): boolean {
  const { exitCode = 0 } = containerOf(pod)?.state?.terminated ?? {};
  const isEvicted = pod.status?.conditions?.some(({ type }) => type === 'DisruptionTarget');
  return exitCode > 0 && exitCode < 128 && !isEvicted;
}

function causeOf(pod: V1Pod): string | undefined {
  const ended = containerOf(pod)?.state?.terminated;
  if (ended === undefined) {
    const { phase, reason = 'Failed', message = 'its pod was evicted' } = pod.status ?? {};
    return phase === 'Failed' ? `${reason}: ${message}` : undefined;
  }
  const { exitCode, reason = 'Error', message = '' } = ended;
  if (exitCode === 0) return undefined;
  return fullRestoreError(message) || `the container ended with ${exitCode} (${reason})`;
}
