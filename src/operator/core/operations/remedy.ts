/** What a person can do about an operation that has missed its deadline. */

import { isDown } from '../liveness.ts';
import { endsAsRemoved, lacksSpace } from '../member-health.ts';
import type { Liveness, MemberState } from '../state.ts';
import { hasQuorum } from '../state.ts';
import type { PlanInput } from '../step.ts';
import { mayRemove } from './gate.ts';
import type { OperationRequest } from './request.ts';

/** Names a member by its ID. No successor has that ID, so a leftover annotation does nothing. */
export const replaceAnnotation = 'etcd-ts.dev/replace-member';

/** The causes that a new member would have too. */
const corrections: Partial<Record<NonNullable<Liveness['cause']>, string>> = {
  Image: 'correct spec.image, or the pull secrets in spec.podTemplate',
  Memory: 'raise spec.podTemplate.spec.resources.limits.memory',
  Admission: 'raise the quota, or make spec.podTemplate meet the policy',
  Scheduling: 'add a node that fits, or correct spec.podTemplate',
  Pod: 'create what its pod lacks, or correct spec.podTemplate',
  Volume: 'correct the class or the size in spec.storageSpec',
};

export function remedyOf(
  input: PlanInput,
  { withdrawal, remedy: known }: OperationRequest,
): string {
  const { cluster, state, settings } = input;
  const edit = settings.advice.edit(cluster);
  const ill = state.members.filter((one) => !one.health.isHealthy && !one.isRemoved);
  const remedies = ill.flatMap((one) => {
    const remedy = memberRemedy(input, one, edit);
    return remedy === undefined ? [] : [`For ${one.name}, ${remedy}`];
  });
  if (withdrawal !== undefined) remedies.push(`To withdraw it, ${withdrawal}: ${edit}`);
  if (known !== undefined) remedies.push(`Otherwise ${known}`);
  if (!hasQuorum(state) && !state.isUnseen && state.members.some(({ old }) => old))
    remedies.push(
      'If no recovery is offered, status.takeover.whatNext says how to restore a backup',
    );
  if (remedies.length > 0) return remedies.join('. ');
  if (!state.hasFormed || hasQuorum(state))
    return `The operator keeps trying, and its events say what fails. To change the request: ${edit}`;
  const first = state.members.every(({ loss }) => loss)
    ? 'No member that the operator runs has usable data. Recreate the cluster'
    : 'Let the members reach each other';
  return `${first}, or restore a backup with spec.restore: ${edit}`;
}

function memberRemedy(input: PlanInput, member: MemberState, edit: string): string | undefined {
  const { cluster, settings } = input;
  const { state, cause } = member.liveness;
  if (cluster.status?.fencedMembers?.includes(member.name))
    return `remove it from spec.fencedMembers: ${edit}`;
  // An operator that is cut off knows nothing against any member.
  if (member.old && state !== 'Lost' && !(cause === 'Network' && input.state.isUnseen)) {
    // Without a quorum, one that answers is a survivor.
    if (member.report && !hasQuorum(input.state)) return undefined;
    const repair = cause === 'Network' ? 'let the operator reach it' : 'repair its pod';
    return `${repair}, or abandon the member: ${settings.advice.retainVolume(cluster, member.old.volumeName)}`;
  }
  if (cause === 'Network') return 'let the operator reach its client port';
  if (state === 'Lost' || member.identity === undefined) return undefined;
  if (member.instance && endsAsRemoved(member.instance, input.nowMs)) return undefined;
  if (cause === 'Volume' && member.instance && lacksSpace(member.instance))
    return `raise spec.storageSpec.volumeSizeRequest: ${edit}`;
  const correction = cause && corrections[cause];
  if (correction !== undefined) return `${correction}: ${edit}`;
  if (member.report?.isLoading)
    return `allow it more time with spec.updateStrategy.progressDeadline: ${edit}`;
  // A new member cures a crash only if the template runs elsewhere.
  const isProven = input.state.members.some((one) => one.isUpdated && one.health.isHealthy);
  const isCurable = isProven || cause === undefined || cause === 'Node';
  if (
    isCurable &&
    member.listed !== undefined &&
    isDown(input, member) &&
    mayRemove(input, member)
  ) {
    const id = member.listed.id.toString(16);
    return `ask for a new member: ${settings.advice.annotate(cluster, replaceAnnotation, id)}`;
  }
  const crash =
    cause &&
    `correct spec.image or spec.etcdOptions${hasQuorum(input.state) ? '' : ', or set spec.restore'}: ${edit}`;
  return cause === 'Node' ? member.nodeTrouble?.remedy : crash;
}
