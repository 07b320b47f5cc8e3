/** Waits for the operator with a timeout, and prints a line for each step. */
import { messageOf } from '../base/text/error-text.ts';
import { printable } from '../base/text/printable.ts';
import type { Flag } from '../command-line/flag-values.ts';
import { conditionIn } from '../operator/api/conditions.ts';
import type { Condition } from '../operator/api/etcd-cluster.ts';
import { KubernetesError } from '../operator/kubernetes-client/kubernetes-client.ts';
import { resources } from '../operator/kubernetes-client/resources.ts';
import { type Cluster, clusterOf, kubectlCommand, type StoredObject } from './cluster.ts';
import { type CommandContext, printLine } from './command.ts';

export const POLL_MS = 1_000;
/**
 * The condition Stalled ends the wait only once it has lasted this long, because the status may be
 * older than the request.
 */
const STALL_MS = 10_000;

export const timeoutFlag: Flag = {
  name: 'timeout',
  type: 'duration',
  initial: '30m',
  about: 'How long to wait',
};

export const waitFlags: readonly Flag[] = [
  { name: 'wait', type: 'bool', initial: 'true', about: 'Wait until it is done' },
  timeoutFlag,
];

export type Progress = {
  readonly kind: 'done' | 'in-progress' | 'failed';
  readonly text: string;
  readonly moreLines?: readonly string[];
};

export const done = (text: string, ...moreLines: readonly string[]): Progress => ({
  kind: 'done',
  text,
  moreLines,
});
export const failed = (text: string): Progress => ({ kind: 'failed', text });
export const inProgress = (text: string): Progress => ({ kind: 'in-progress', text });

/** `staysInEffect` is false if the caller withdraws its request after a timeout. */
export async function follow(
  call: CommandContext,
  { name }: Cluster,
  look: () => Promise<Progress>,
  { pollMs = POLL_MS, staysInEffect = true } = {},
): Promise<void> {
  const later = `to follow it: ${kubectlCommand(call, 'etcd status', name)}`;
  if (!call.flags.isOn('wait')) return printLine(call, `The operator has been asked; ${later}`);
  const fate = staysInEffect ? `. The request remains in effect; ${later}` : '';
  const { text, moreLines = [] } = await poll(call, look, { pollMs, fate });
  printLine(call, text, ...moreLines);
}

/**
 * Calls `look` until it is done, and resolves to its result. A step that lasts is printed again
 * after `repeatMs`. `fate` is appended to the error of a timeout.
 */
export async function poll(
  { clock, flags, output }: CommandContext,
  look: () => Promise<Progress>,
  { pollMs = POLL_MS, repeatMs = Number.POSITIVE_INFINITY, fate = '' } = {},
): Promise<Progress> {
  const startedMs = clock.monotonicMs();
  for (let [last, shownMs] = ['', 0]; ; await clock.after(pollMs)) {
    const progress = await look().catch(tolerateTransientError);
    const { kind, text } = progress;
    if (kind === 'done') return progress;
    if (kind === 'failed') throw new Error(text);
    const waitedMs = clock.monotonicMs() - startedMs;
    if (text !== last || waitedMs - shownMs >= repeatMs) {
      output.complaint(`${(waitedMs / 1_000).toFixed().padStart(4)}s  ${printable(text)}`);
      [last, shownMs] = [text, waitedMs];
    }
    if (waitedMs >= flags.number('timeout'))
      throw new Error(`not done within --timeout (${text})${fate}`);
  }
}

/** Keeps waiting if the API server is restarting or throttling; fails on other 4xx errors. */
export function tolerateTransientError(error: unknown): Progress {
  const isRefusal = error instanceof KubernetesError && error.status < 500 && error.status !== 429;
  return (isRefusal ? failed : inProgress)(messageOf(error));
}

/** Polls the status until `judge` returns a result, or the cluster is stalled. */
export function followCluster(
  call: CommandContext,
  cluster: Cluster,
  judge: (now: Cluster) => Progress | false | Promise<Progress | false>,
  { isRepair = false } = {},
): Promise<void> {
  let movingMs = call.clock.monotonicMs();
  return follow(call, cluster, async () => {
    const stored = await call.api.get<StoredObject>(resources.etcdCluster, cluster.metadata);
    if (stored?.metadata?.uid !== cluster.metadata.uid)
      return failed(`${cluster.name} was deleted`);
    const now = clusterOf(stored);
    const { status, metadata } = now;
    const isCurrent = status.observedGeneration === metadata.generation;
    const verdict = isCurrent && (await judge(now));
    if (verdict) return verdict;
    const stall = isCurrent ? stalledCondition(now) : undefined;
    if (stall === undefined || !holdsUp(stall, now, isRepair)) movingMs = call.clock.monotonicMs();
    else if (call.clock.monotonicMs() - movingMs >= STALL_MS) {
      return failed(`the request remains in effect, but ${now.name} is stalled: ${stall.message}`);
    }
    // Members that are waking have no quorum yet, which is normal, so show the reason `Waking`.
    const step =
      status.conditions.find(({ reason }) => reason === 'Waking') ??
      conditionIn(status, 'Progressing');
    const isIdle = !isCurrent || step === undefined || step.reason === 'ClusterStable';
    return inProgress(
      isIdle
        ? 'waiting for the operator'
        : `${status.ready} ready, ${step.reason}: ${step.message}`,
    );
  });
}

/**
 * Whether the cause of `Stalled` blocks the request. A failed update, a refused login of the
 * operator, or a replica that no longer copies its source keeps `Stalled` true while other work
 * goes on. A repair (a restore or a recovery) needs neither a quorum nor the member that an update
 * has left down.
 */
function holdsUp({ reason }: Condition, { status }: Cluster, isRepair: boolean): boolean {
  if (['RolledBack', 'BackupFailed', 'OperatorRefused'].includes(reason)) return false;
  if (reason === conditionIn(status, 'Following')?.reason) return false;
  const isDamage =
    reason === status.update?.reason || reason === conditionIn(status, 'QuorumLost')?.reason;
  return !(isRepair && isDamage);
}

export function stalledCondition({ status }: Cluster): Condition | undefined {
  return status.conditions.find((one) => one.type === 'Stalled' && one.status === 'True');
}
