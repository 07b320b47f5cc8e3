import { type Action, event, volumeNamed } from '../../core/action.ts';
import { describeProblem } from '../../core/member-reason.ts';
import { healthyCount } from '../../core/operations/gate.ts';
import { rebuildMember } from '../../core/operations/replace-member.ts';
import { requester } from '../../core/operations/request.ts';
import {
  awaitsRestart,
  isCrashLooping,
  lastExitReason,
  volumeHasData,
} from '../../core/pod-state.ts';
import { isLost, type MemberState, managedMembers, voters } from '../../core/state.ts';
import { act, type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { heldForRepeats } from './replace-damaged.ts';

/** Replaces a member whose data is lost or unusable. The new member has a new ID and a new disk. */
export const rebuildFailed = requester({ order: 'Data', needs: ['quorum'] }, (input) =>
  managedMembers(input.state).flatMap((member) => {
    const why = isLost(member) ? describeProblem(member) : lastingCrashOf(input, member);
    if (why === undefined) return [];
    const held = member.damage && volumeHasData(member) && heldForRepeats(input, member);
    return [held || rebuildMember(input, member, member.verdict.cause ?? 'Data', why)];
  }),
);

/**
 * Deletes the volume of a failed member once the time for keeping it has expired. It waits until
 * every member is healthy.
 */
export const deleteExpiredVolume = subReconciler(
  { order: 'Volumes', needs: ['quorum'] },
  ({ cluster, observed, state, nowMs }) => {
    if (healthyCount(voters(state)) < Math.max(cluster.spec.size, voters(state).length))
      return proceed;
    // While any member is damaged, the expired volume may be the only undamaged copy.
    if (state.members.some(({ damage }) => damage)) return proceed;
    // A member that has returned before its removal still votes on its retained claim.
    const expired = observed.volumes
      .filter(({ memberName }) => !state.list?.some(({ name }) => name === memberName))
      .find(
        ({ isRetained, keptUntilMs = Infinity, state }) =>
          isRetained && keptUntilMs <= nowMs && state !== 'deleting',
      );
    if (expired === undefined) return proceed;
    const actions: Action[] = [
      { kind: 'delete-volume', ...volumeNamed(expired) },
      event('Normal', 'VolumeDeleted', `deleted the expired volume of ${expired.memberName}`),
    ];
    return act('TrackingVolumes', actions);
  },
);

/**
 * Returns a reason if a voter keeps crashing while all other voters are healthy on the same
 * template (image, options and pod settings). The cause is then its data, volume or node, and the
 * other voters hold all its data.
 */
function lastingCrashOf({ state, nowMs }: PlanInput, member: MemberState): string | undefined {
  const { pod, workload, isLearner, isUpdated, verdict, report, old } = member;
  const isRepairable = verdict.cause === 'Crash' || verdict.cause === 'Volume';
  if (!isRepairable || !pod || report || isLearner || !(old ?? isUpdated)) return undefined;
  // While the takeover of an existing etcd StatefulSet is being undone, a pod of that StatefulSet
  // that crashes on fresh data would be removed and added again without end.
  if (old && state.takeover === 'GivingBack') return undefined;
  // A pod that is about to be restarted, such as for a larger volume, says nothing about the next
  // pod.
  if (!old && (!workload || awaitsRestart(pod, workload))) return undefined;
  const others = voters(state).filter((one) => one !== member);
  // The members of an etcd that is being taken over do not run our template, and so say nothing
  // about it.
  const alike = others.filter((one) => !one.old);
  const isProven = old ?? (alike.length > 0 && alike.every((one) => one.isUpdated));
  const isAlone = isProven && others.length > 1 && healthyCount(others) === others.length;
  return isAlone && isCrashLooping(pod, nowMs)
    ? `it keeps crashing (${lastExitReason(pod)})`
    : undefined;
}
