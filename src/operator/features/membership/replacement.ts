import { replaceAnnotation } from '../../core/operations/remedy.ts';
import { rebuildMember, replaceMember } from '../../core/operations/replace-member.ts';
import { requester } from '../../core/operations/request.ts';
import { ownMembers } from '../../core/state.ts';
import { isDown } from '../../core/verdict.ts';

/**
 * Replaces the member that the annotation `etcd-ts.dev/replace-member` names. A working voter stays
 * until the new member votes. A voter that is down is removed first.
 */
export const replaceOnRequest = requester({ needs: ['quorum'] }, (input) => {
  const id = input.cluster.metadata.annotations[replaceAnnotation]
    ?.toLowerCase()
    .replace(/^0+/, '');
  const member = ownMembers(input.state).find(({ listed }) => id === listed?.id.toString(16));
  if (member === undefined) return [];
  const [cause, why] = ['Requested', 'its replacement was requested'];
  if (member.isLearner || isDown(input, member)) return [rebuildMember(input, member, cause, why)];
  const withdrawal = {
    action: 'To withdraw it, remove the annotation',
    command: input.settings.advice.removeAnnotation(input.cluster, replaceAnnotation),
  };
  return [replaceMember(input, member, { kind: 'Replace', cause, why, withdrawal })];
});
