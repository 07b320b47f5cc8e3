/**
 * Finishes the restarts that the StatefulSet controller leaves undone. In Kubernetes 1.35.0 to
 * 1.35.3 it deletes no outdated pod that is unready, as in a rollback or after a lost quorum.
 */

import { event } from '../../core/action.ts';
import { pendingRestartPermit } from '../../core/operations/gate.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { act, type PlanInput, subReconciler } from '../../core/step.ts';

declare module '../../core/observed.ts' {
  interface Observed {
    /** The UIDs of the pods that their workloads should have replaced some seconds ago. */
    readonly lingeringPods?: readonly string[] | undefined;
  }
}

export const deleteLingeringPods = subReconciler({ order: 'Pods' }, (input) => {
  const actions = deletionsDue(input).flatMap((deletion) => {
    const message = `deleted the outdated pod ${deletion.podName}, which its StatefulSet did not replace`;
    return isBackingOff(input, deletion) ? [] : [deletion, event('Normal', 'PodDeleted', message)];
  });
  return act('RollingOut', actions);
});

function deletionsDue({ observed, state }: PlanInput) {
  return state.members.flatMap((member) => {
    const { name: memberName, pod } = member;
    const permit = pendingRestartPermit(member);
    if (!permit || !pod || !observed.lingeringPods?.includes(pod.uid)) return [];
    const named = { memberName, podName: pod.name, podUid: pod.uid };
    return [{ kind: 'delete-instance', ...named, permit } as const];
  });
}
