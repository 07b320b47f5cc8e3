/**
 * Finishes the restarts that the StatefulSet controller leaves undone. In Kubernetes 1.35.0 to
 * 1.35.3 it deletes no outdated pod that is unready, as in a rollback or after a lost quorum.
 */

import { type Cause, withRemedies } from '../../api/conditions.ts';
import { describeAction, event } from '../../core/action.ts';
import { pendingRestartPermit } from '../../core/operations/gate.ts';
import { isBackingOff, writesRefused } from '../../core/refusals.ts';
import { act, chore, describeOutcome, type PlanInput } from '../../core/step.ts';

export const deleteLingeringPods = chore({ needs: [] }, (input) => {
  const actions = deletionsDue(input).flatMap((deletion) => {
    const message = `deleted the outdated pod ${deletion.instanceName}, which its StatefulSet did not replace`;
    return isBackingOff(input, deletion) ? [] : [deletion, event('Normal', 'PodDeleted', message)];
  });
  return act('RollingOut', actions);
});

/** The roles of 0.5.0 and earlier do not allow the deletion, so a person has to make it. */
export function refusedDeletions(input: PlanInput): Cause | undefined {
  const { cluster, observed } = input;
  const refused = deletionsDue(input).flatMap((deletion) => {
    const write = observed.refusedWrites?.find(({ what }) => what === describeAction(deletion));
    return write ? { ...deletion, write } : [];
  });
  if (refused.length === 0) return undefined;
  const message = describeOutcome(writesRefused(refused.map(({ write }) => write)));
  const suggestions = refused.map(({ memberName: member, instanceName }) => ({
    member,
    object: `pod/${instanceName}`,
    action: `Kubernetes does not restart ${member}. Let the operator delete pods, as its chart does, or run`,
    command: `kubectl delete -n ${cluster.metadata.namespace} pod/${instanceName}`,
  }));
  return withRemedies({ reason: 'WriteRefused', message }, ...suggestions);
}

function deletionsDue({ observed, state }: PlanInput) {
  return state.members.flatMap((member) => {
    const { name: memberName, instance } = member;
    const permit = pendingRestartPermit(member);
    if (!permit || !instance || !observed.lingeringInstances?.includes(instance.uid)) return [];
    const pod = { memberName, instanceName: instance.name, instanceUid: instance.uid };
    return [{ kind: 'delete-instance', ...pod, permit } as const];
  });
}
