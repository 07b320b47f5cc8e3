import type { Suggestion } from '../../api/cluster/remedies.ts';
import { type Cause, withRemedies } from '../../api/conditions.ts';
import { unhealthyReason, withReason } from '../../core/member-reason.ts';
import { isMoving, quorumOf, voters } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { isDeleted, type Progress, progressOf } from './progress.ts';
import { adoptPatchCommand } from './what-next.ts';

/**
 * Warnings about problems that the operator cannot fix during a takeover, which migrates an
 * existing etcd StatefulSet to the operator.
 */

/**
 * Enough for an autoscaler to add a node, and to pull an image. Five restarts take about as long.
 */
const joinMax = { ms: 300_000, restarts: 5 };

/**
 * Names a learner that has not come up in time. It has no vote, so it stays, and may still come up.
 */
export function failedJoin(input: PlanInput): Cause | undefined {
  const { cluster, state, nowMs } = input;
  const progress = progressOf(input);
  if (progress === undefined || !isMoving(progress.phase)) return undefined;
  const learner = state.members.find(
    ({ isLearner, report, verdict }) => isLearner && !report && !verdict.nodeProblem,
  );
  if (learner === undefined) return undefined;
  const silentMs = nowMs - learner.verdict.sinceMs;
  if (silentMs < joinMax.ms && (learner.pod?.restartCount ?? 0) < joinMax.restarts)
    return undefined;
  const { returnPod, claimName } = progress.old.find(({ member }) => member === learner) ?? {};
  const [pod, at] = [returnPod?.metadata?.name, `-n ${cluster.metadata.namespace}`];
  const reason = 'JoinFailed';
  const member = learner.name;
  if (pod === undefined) {
    const withdrawal = withdrawalOf(progress);
    return withRemedies(
      { reason, message: `learner ${withReason(learner)}; the cluster serves without it` },
      {
        member,
        action: 'Correct the spec or the cause',
        command: input.settings.advice.edit(cluster),
      },
      ...(withdrawal ? [{ ...withdrawal, member }] : []),
    );
  }
  return withRemedies(
    {
      reason,
      message: `pod ${pod} has not joined (${unhealthyReason(learner)}); the cluster serves without it`,
    },
    {
      member,
      object: `pod/${pod}`,
      action: 'For the cause',
      command: `kubectl describe pod ${at} ${pod}`,
    },
    {
      member,
      object: `pvc/${claimName}`,
      action: 'To give it a new volume',
      command: `kubectl delete pvc ${at} ${claimName}`,
    },
  );
}

/**
 * Suggests the command that undoes the takeover. Undefined if the takeover is already being undone,
 * or can no longer be.
 */
export function withdrawalOf({ cluster, reason, set }: Progress): Suggestion | undefined {
  if (reason === 'GivingBack' || !set || cluster.spec.bootstrap?.adopt?.giveBack) return undefined;
  const action = 'To withdraw it, give the cluster back';
  return { action, command: adoptPatchCommand(cluster, { giveBack: true }) };
}

/** Old and new voters may share a node, and four voters cannot spare two. */
export function crowdedNodes({ state, phase, old }: Progress): readonly string[] {
  const all = voters(state);
  if (!isMoving(phase) || old.length < 3) return [];
  const byNode = Map.groupBy(all, ({ pod }) => pod?.nodeName);
  return [...byNode]
    .filter(([node, { length }]) => node && all.length - length < quorumOf(all.length))
    .map(
      ([node, { length }]) =>
        `the failure of node ${node} would stop the cluster at this step: it has ${length} of ${all.length} voters`,
    );
}

export function ownerWarnings({ seen, source, phase, old }: Progress): readonly string[] {
  const removed = old.filter(({ hasFailed }) => hasFailed).map(({ name }) => name);
  return [
    isDeleted(seen.hookJob) &&
      `an upgrade or sync of the old release has tried to run Job ${source.hookJob}, and was blocked`,
    isDeleted(seen.statefulSet) &&
      `StatefulSet ${source.name} was deleted: the takeover continues, but cannot be rolled back`,
    isMoving(phase) &&
      removed.length > 0 &&
      `the takeover continues without ${removed.join(', ')}, which failed`,
  ].filter((one) => one !== false);
}
