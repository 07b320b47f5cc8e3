/**
 * Scales the cluster to its target size. That size depends on the other requested operations
 * (changes to the members): a replacement, for example, needs one more member for a while.
 */

import { isServing, type MemberState, ownMembers } from '../state.ts';
import { meetsPreconditions, type PlanInput } from '../step.ts';
import { isDown } from '../verdict.ts';
import { mayNeedNewTemplate } from '../voting-status.ts';
import { join, retire } from './phases.ts';
import { withdrawalRemedy } from './remedy.ts';
import {
  memberSubject,
  type OperationRequest,
  operationsIn,
  type Subject,
  subjectOf,
} from './request.ts';

export function sizeRequests(
  input: PlanInput,
  others: readonly OperationRequest[],
): readonly OperationRequest[] {
  if (!meetsPreconditions(input, 'quorum')) return [];
  // The takeover of an existing etcd adds and removes the members itself.
  if (others.some(({ kind, rank }) => kind === 'Takeover' && rank !== 'Last')) return [];
  const { cluster, state } = input;
  const { size } = cluster.spec;
  const own = ownMembers(state);
  const learner = own.find(({ isLearner }) => isLearner);
  const count = own.length - Number(learner !== undefined);
  const scale = { kind: 'Scale', cause: 'Size' } as const;
  if (count < size) {
    const begun = unfinishedOperation(input);
    const subject = begun?.kind === 'Scale' ? undefined : begun;
    const withdrawal = withdrawalRemedy(input, `set spec.size to ${count}`, { size: count });
    return [{ ...(subject ?? { ...scale, withdrawal }), rank: 'Scale', ...join(input) }];
  }
  const shrink = (member: MemberState, why: string) => [
    { ...scale, ...memberSubject(member), ...retire(input, member, why) },
  ];
  const isExchanging = others.some(({ needsSuccessor }) => needsSuccessor);
  if (learner && !isExchanging) return shrink(learner, `the cluster needs only ${size}`);
  if (count === size) return [];
  const free = own.filter(({ name }) => !isFenced(others, name)).toReversed();
  // Chooses the member to remove. A replacement in progress chooses that member itself, but waits
  // until all other members are healthy. So a member that is down is removed here instead, unless a
  // new member would have the same problem.
  const surplus =
    free.find((one) => isDown(input, one) && !(isExchanging && mayNeedNewTemplate(one))) ??
    (isExchanging
      ? undefined
      : (free.find((one) => !isServing(one) || one.damage) ??
        free.find((one) => !one.isUpdated) ??
        free[0]));
  return surplus === undefined ? [] : shrink(surplus, `the cluster is scaled to ${size}`);
}

export function isFenced(requests: readonly OperationRequest[], name: string | undefined): boolean {
  return requests.some(({ kind, member }) => kind === 'Fence' && member === name);
}

/**
 * The recorded operation whose member has already left. Cleaning up after that member, and adding
 * its replacement, count as part of that operation.
 */
export function unfinishedOperation({ cluster, state }: PlanInput): Subject | undefined {
  const found = operationsIn(cluster.status).find(
    ({ memberID, phase }) =>
      (phase === 'Leaving' || phase === 'Joining') &&
      memberID !== undefined &&
      !state.list?.some(({ id }) => id.toString(16) === memberID),
  );
  return found && subjectOf(found);
}
