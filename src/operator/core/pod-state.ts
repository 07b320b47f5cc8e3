/** What a member's pod, volume and last log lines show. */

import { type ExitReason, exitReasonField, exitReasons } from '../../base/reports/exit-reason.ts';
import { shortened } from '../../base/text/shortened.ts';
import { maybeJson } from '../resources/json-text.ts';
import { reconcileLimits } from './limits.ts';
import type { ObservedPod, ObservedWorkload } from './observed.ts';
import type { MemberFacts } from './state.ts';

/** Whether the volume still exists and holds data, however damaged. */
export function volumeHasData(facts: MemberFacts): boolean {
  if (facts.volume?.state !== 'bound' || isVolumeGone(facts, '')) return false;
  return !endsWith(facts, 'NoData');
}

export function isVolumeGone(facts: MemberFacts, medium: '' | 'Memory'): boolean {
  const { listed, workload, volume } = facts;
  if (isOnTerminatingClaim(facts)) return false;
  const isGone = volume === undefined || volume.state === 'lost' || volume.state === 'deleting';
  if (workload !== undefined) {
    if (workload.volumeId === '') return false;
    return isGone || volume.id !== workload.volumeId;
  }
  if (listed === undefined) return false;
  // A pod on a dead node keeps its deleted claim, so no new claim of that name can be created.
  if (volume?.state === 'deleting' && facts.pod !== undefined) return true;
  const hasStarted = listed.name !== '' || !listed.isLearner;
  return hasStarted && (isGone || medium === 'Memory');
}

/**
 * Whether the member's claim is deleted but still held by its pod. Until the pod ends, the member
 * serves with all its data and may have the last copy, so one missed answer does not make it count
 * as lost.
 */
export function isOnTerminatingClaim({ pod, report, volume, workload }: MemberFacts): boolean {
  if (volume?.state !== 'deleting' || (report === undefined && !pod?.isReady)) return false;
  return pod?.isBeingDeleted === false && volume.id === workload?.volumeId;
}

/**
 * Whether the server repeatedly exits for this reason. It refuses to start a known
 * member on an empty or unreadable disk. One refusal is not enough, because the file system may be
 * mounted late.
 */
export function endsWith({ workload, pod, report }: MemberFacts, reason: ExitReason): boolean {
  if (workload === undefined || pod === undefined || report !== undefined) return false;
  if (pod.isBeingDeleted || pod.container.state === 'running') return false;
  if (pod.restartCount < reconcileLimits.emptyStartsMin) return false;
  return exitReasonOf(pod) === reason;
}

/**
 * Whether the server keeps exiting because its disk is empty or unreadable. That includes a server
 * without data that exits because no peer answers. A process that has only just restarted is judged
 * by its previous run.
 */
export function exitsWithoutData({ pod, report }: MemberFacts, nowMs: number): boolean {
  if (pod === undefined || report !== undefined) return false;
  const { container, restartCount } = pod;
  if (restartCount < reconcileLimits.emptyStartsMin) return false;
  if (container.state === 'running' && nowMs - container.startedMs >= reconcileLimits.downMsMin)
    return false;
  return exitReasonOf(pod) !== 'Other';
}

/** Whether the server, which has no data yet, last exited because no other member answered it. */
export function foundNoPeer(pod: ObservedPod): boolean {
  return !pod.isReady && exitReasonOf(pod) === 'NoPeer';
}

/** The server exits with 0 only when it is told to stop, or learns that it was removed. */
export function exitsCleanly({ lastEnd }: ObservedPod): boolean {
  return lastEnd.endsWith('(exit code 0)');
}

export function exitsAsRemoved(pod: ObservedPod, nowMs: number): boolean {
  return isCrashLooping(pod, nowMs) && exitsCleanly(pod);
}

/**
 * Drops the log lines that may quote clients: the audit log, slow requests, and a first line whose
 * start is cut off. A client's key must not be mistaken for a message of the server, and must not
 * reach the status.
 */
function withoutRequests(output: string): string {
  const lines = output.split('\n');
  const [first = ''] = lines;
  const isCut = first.endsWith('}') && !/^\d{4}-/.test(first) && !maybeLogMessage(first);
  return lines
    .slice(Number(isCut))
    .filter((line) => !/"logger":"audit"|"request":/.test(line))
    .join('\n');
}

/**
 * Matches a JSON line or a console line. Quoted text cannot match, because its quotes are escaped.
 */
const exitReasonPattern = new RegExp(`"${exitReasonField}": ?"(\\w+)"`);

/**
 * Why the server last exited, judged only by the reason code in its log. A code that only a later
 * release knows counts as `Other`.
 */
export function exitReasonOf({ lastOutput }: Pick<ObservedPod, 'lastOutput'>): ExitReason {
  const code = exitReasonPattern.exec(lastOutput)?.[1];
  return exitReasons.find((known) => known === code) ?? 'Other';
}

/** Whether the process is older than its workload's template, and is about to be replaced. */
export function awaitsRestart(pod: ObservedPod, workload: ObservedWorkload): boolean {
  if (workload.isRestartAsked) return false;
  const isOfRevision = (workload.revision ?? pod.revision) === pod.revision;
  return pod.templateHash !== workload.templateHash || !isOfRevision;
}

/**
 * Whether the StatefulSet controller has seen a change that restarts this pod, but has not deleted
 * the pod yet.
 */
export function hasOutdatedRevision(pod: ObservedPod, workload: ObservedWorkload): boolean {
  if (pod.isBeingDeleted || workload.isBeingDeleted || !workload.revision) return false;
  return pod.revision !== workload.revision;
}

/** Why the process is not running, as kubelet or the server reports it; undefined if it runs. */
export function notRunningReason(pod: ObservedPod): string | undefined {
  const { container, message, heldBy } = pod;
  if (container.state === 'running') return undefined;
  if (heldBy !== undefined) return `waiting: ${heldBy}`;
  const end = lastExitReason(pod);
  if (container.state === 'waiting') {
    // Between two starts, kubelet's message only gives the back-off, so the last exit is shown.
    const why = end === '' ? shortened(message, messageMax) : end;
    return `waiting: ${container.reason}${why === '' ? '' : `: ${why}`}`;
  }
  const { reason, exitCode } = container;
  // A process of `etcd-ts up` has no reason beside its exit code or its signal.
  const isPlain = reason === `exit code ${exitCode}` || reason.startsWith('SIG');
  const how = `ended: ${reason}${isPlain ? '' : ` (exit code ${exitCode})`}`;
  return end === '' || how.endsWith(end) ? how : `${how}: ${end.replace(/^OOMKilled: /, '')}`;
}

/** Why the process last exited: kubelet's reason, or the process's last log line. */
export function lastExitReason(pod: ObservedPod): string {
  const { lastEnd, lastOutput, restoringSinceMs } = pod;
  if (restoringSinceMs !== undefined && !lastEnd.startsWith('OOMKilled')) {
    return fullRestoreError(lastOutput) || lastEnd;
  }
  if (lastEnd.startsWith('OOMKilled')) {
    return `OOMKilled: ${memoryAdvice}`;
  }
  const output = withoutRequests(lastOutput);
  if (heapPattern.test(output)) return `out of memory: ${memoryAdvice}`;
  if (output.includes(noSpaceCode)) return `its volume is full (${noSpaceCode}): ${spaceAdvice}`;
  const said = exitReasonOf(pod) === 'NoPeer' ? aloneReason : lastSentence(output);
  return said === '' ? lastEnd : said;
}

/** Node.js sizes its heap by the memory limit, and may abort before the kernel kills it. */
const heapPattern = /JavaScript heap out of memory|OOMErrorHandler/;

export function isOutOfMemory({ lastEnd, lastOutput }: ObservedPod): boolean {
  return lastEnd.startsWith('OOMKilled') || heapPattern.test(withoutRequests(lastOutput));
}

export function isDiskFull({ lastOutput }: ObservedPod): boolean {
  return withoutRequests(lastOutput).includes(noSpaceCode);
}

const noSpaceCode = 'ENOSPC';
const spaceAdvice = 'raise spec.storageSpec.volumeSizeRequest';
const memoryAdvice = 'it needs more than spec.podTemplate.spec.resources.limits.memory';
const messageMax = 300;

/**
 * The last error of a restore on one line, with the candidates that a refusal lists below it. The
 * text is the end of a log, which kubelet and `etcd-ts up` cut at 2 KiB.
 */
export function fullRestoreError(log: string): string {
  const lines = log.split('\n').map((line) => printable(line).trim().replace(/ {2,}/g, ' '));
  const from = Math.max(
    0,
    lines.findLastIndex((line) => line.startsWith('Error: ')),
  );
  const kept = lines.slice(from).filter((line) => line !== '');
  return shortened(kept.join('; ').replaceAll(':; ', ': '), 2_048);
}

const aloneReason = 'it is new or has an empty volume, and waits for a member that has the data';

/**
 * Extracts the cause from the server's long refusal. The advice that follows the cause is only for
 * members that are run by hand.
 */
const missingLogMessage = /member \w+ has already been bootstrapped, .*(?=: bring that back)/;

/** The last line of a log, or its message if the line is JSON. */
function lastSentence(text: string): string {
  const line = text.trimEnd().split('\n').at(-1) ?? '';
  const message = printable(maybeLogMessage(line) ?? line);
  return shortened(missingLogMessage.exec(message)?.[0] ?? message, messageMax);
}

function maybeLogMessage(line: string): string | undefined {
  if (!line.startsWith('{')) return undefined;
  // The line may have been cut.
  const { msg, error } = (maybeJson(line) ?? {}) as { msg?: unknown; error?: unknown };
  const parts = [msg, error].filter((part) => typeof part === 'string');
  return parts.length === 0 ? undefined : parts.join(': ');
}

/** Removes control characters, because statuses are printed on terminals. */
function printable(text: string): string {
  return text.replace(/\p{Cc}/gu, ' ');
}

/**
 * Detects repeated crashes. The restart count is not enough, because it includes crashes of long
 * ago. Kubelet's back-off, however, grows only with crashes in a row. `etcd-ts up` pauses only
 * briefly, and reports `crashingSinceMs` instead.
 */
export function isCrashLooping(pod: ObservedPod, nowMs: number): boolean {
  const { container, restartCount, endedMs = nowMs, crashingSinceMs = nowMs } = pod;
  const { crashRestartsMin, backOffMsMin } = reconcileLimits;
  if (container.state === 'terminated') return nowMs - crashingSinceMs >= backOffMsMin;
  if (container.state !== 'waiting' || container.reason !== 'CrashLoopBackOff') return false;
  return restartCount >= crashRestartsMin && nowMs - endedMs >= backOffMsMin;
}

/** Whether the container is down and will not start soon, so that replacing it loses nothing. */
export function isStuck({ container }: ObservedPod): boolean {
  return container.state === 'waiting' && lastingReasons.has(container.reason);
}

export function isUnschedulable({ container }: ObservedPod): boolean {
  return container.state === 'waiting' && container.reason === 'Unschedulable';
}

export function cannotPullImage({ container }: ObservedPod): boolean {
  return container.state === 'waiting' && pullReasons.includes(container.reason);
}

const pullReasons = [
  'ImagePullBackOff',
  'ErrImagePull',
  'ErrImageNeverPull',
  'InvalidImageName',
  'ImageInspectError',
  'RegistryUnavailable',
  'SignatureValidationFailed',
];

const lastingReasons: ReadonlySet<string> = new Set([
  'CrashLoopBackOff',
  ...pullReasons,
  'CreateContainerConfigError',
  'CreateContainerError',
  'RunContainerError',
  'Unschedulable',
]);

/** Whether a process that is being deleted should have ended by now. */
export function isStuckTerminating({ endsByMs = Infinity }: ObservedPod, nowMs: number): boolean {
  return nowMs > endsByMs;
}

/** Whether the first member of a restored cluster may have acknowledged writes. */
export function mayHaveServed(pod: ObservedPod): boolean {
  const { restored, container, restoringSinceMs } = pod;
  return (
    restored !== undefined || (container.state === 'running' && restoringSinceMs === undefined)
  );
}

/**
 * Whether the member has a workload, or a pod that may still run. A pod on a dead node never ends,
 * so it no longer counts once it is past its grace period and silent.
 */
export function isRunning({ workload, pod, report }: MemberFacts, nowMs: number): boolean {
  if (workload !== undefined) return true;
  return pod !== undefined && (report !== undefined || !isStuckTerminating(pod, nowMs));
}
