import type { Suggestion } from '../../api/cluster/remedies.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { describeNodeProblem, withReason } from '../../core/member-reason.ts';
import { nodeRemedy } from '../../core/node-problem.ts';
import { mayRemove } from '../../core/operations/gate.ts';
import { retainVolumeRemedy } from '../../core/operations/remedy.ts';
import { rebuildMember } from '../../core/operations/replace-member.ts';
import { requester } from '../../core/operations/request.ts';
import {
  hasQuorum,
  isInMemory,
  isLost,
  type MemberState,
  managedMembers,
} from '../../core/state.ts';
import { blockedBy, type PlanInput, type StepInput } from '../../core/step.ts';
import { upgradeRemedy, withheldRemoval } from '../../core/unsupported-members.ts';
/** Decides when to give up a member that cannot serve because of its node. */
import { risksOf } from './spread.ts';

/** Nodes that fall silent within this time of each other count as having failed together. */
const togetherMs = 300_000;

/** When the operator first saw the member's current problem; a node's clock is not trusted. */
export function strandedSince({ cluster, nowMs }: StepInput, name: string): string {
  return (
    cluster.status?.members.find((one) => one.name === name)?.strandedSince ?? isoSeconds(nowMs)
  );
}

/** What will happen to a member with a node problem, and when; undefined if it has none. */
export function strandedOutcome(
  input: PlanInput,
  member: MemberState,
):
  | { readonly dueMs?: number; readonly text: string; readonly remedy?: Suggestion | undefined }
  | undefined {
  const { cluster, observed, state } = input;
  const trouble = member.verdict.nodeProblem;
  if (trouble === undefined || !(member.identity ?? member.old)) return undefined;
  if (hasQuorum(state) && member.listed === undefined) {
    // The member's pod on the dead node never finishes terminating, and the scheduler's
    // anti-affinity still counts it.
    const text = 'it is removed, but its pod keeps new members out of that zone';
    const isBlockingZone = member.pod?.nodeName && risksOf(input).some((one) => one.isAvoidable);
    return isBlockingZone ? { text, remedy: nodeRemedy(input, member) } : undefined;
  }
  if (hasQuorum(state) && isLost(member)) return undefined;
  if (!mayRemove(input, member)) {
    return { text: 'removing it would lose quorum', remedy: nodeRemedy(input, member) };
  }
  if (withheldRemoval(input, member))
    return { text: 'it is not replaced before an upgrade', remedy: upgradeRemedy(input) };
  const held = (why: string) => {
    const action = 'To replace it anyway';
    const claim = member.volume?.name;
    const remedy = member.old
      ? retainVolumeRemedy(input, member.old.volumeName, action)
      : {
          action,
          object: `pvc/${claim}`,
          command: `kubectl delete pvc -n ${cluster.metadata.namespace} ${claim}`,
        };
    return {
      text: `it is not replaced, because ${why}`,
      remedy: isInMemory(cluster) ? undefined : remedy,
    };
  };
  const { replaceAfterMs } = cluster.spec.placement;
  if (replaceAfterMs === Infinity) return held('spec.placement.replaceAfter is Never');
  const seenMs = Date.parse(strandedSince(input, member.name));
  const sinceMs = Math.max(seenMs, trouble.node?.silentSinceMs ?? 0);
  const all = [...(observed.nodes?.values() ?? [])];
  const atMs = trouble.node?.silentSinceMs ?? sinceMs;
  const silent = all.filter(
    ({ silentSinceMs = Infinity }) => Math.abs(silentSinceMs - atMs) <= togetherMs,
  );
  // Many silent nodes point to a fault of the network or the control plane, which replacing a
  // member cannot mend.
  if (silent.length > 1 && 3 * silent.length >= all.length) {
    return held(`${silent.length} of ${all.length} nodes stopped responding at once`);
  }
  const dueMs = Math.min(sinceMs + replaceAfterMs, Date.UTC(9999, 0));
  return { dueMs, text: `it is replaced at ${isoSeconds(dueMs)}` };
}

export const rebuildStranded = requester({ order: 'Node', needs: ['quorum'] }, (input) =>
  managedMembers(input.state).flatMap((member) => {
    const dueMs = strandedOutcome(input, member)?.dueMs;
    if (dueMs === undefined) return [];
    const request = rebuildMember(input, member, 'Node', describeNodeProblem(member));
    if (input.nowMs >= dueMs) return [request];
    const outcome = blockedBy('WaitingForHealth', withReason(member));
    const limitMs = dueMs - input.nowMs + reconcileLimits.nodeSilenceMs;
    return [{ ...request, phase: 'Waiting', outcome, limitMs }];
  }),
);
