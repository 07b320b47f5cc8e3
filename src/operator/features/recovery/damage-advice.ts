/**
 * What a person can do about members whose database (store) is damaged. A salvage is a manual
 * repair of such a database.
 */

import type { Suggestion } from '../../api/cluster/remedies.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import { type Cause, remediesFor } from '../../api/conditions.ts';
import type { ObservedVolume } from '../../core/observed/storage.ts';
import { retainVolumeRemedy } from '../../core/operations/remedy.ts';
import { reseedRemedy, restoreSuggestions } from '../../core/restore-advice.ts';
import { isInMemory, isLost, type MemberState } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';

/** The retained volumes of members that were replaced because of a damaged store. */
export function keptVolumes({ observed }: PlanInput): readonly ObservedVolume[] {
  return observed.volumes.filter((one) => one.isRetained && one.damage && one.state !== 'deleting');
}

export function keptVolumeRemedy(
  { cluster, settings }: PlanInput,
  volumes: readonly ObservedVolume[],
): Suggestion {
  return {
    action: `Once you need ${volumes.length === 1 ? 'that volume' : 'those volumes'} no more`,
    command: settings.advice.deleteVolumes(
      cluster,
      volumes.map(({ name }) => name),
    ),
  };
}

/**
 * The advice if every remaining store is damaged. Undefined while any voter may have an undamaged
 * store. It needs no quorum, so the steps stay in the status while a person takes them.
 */
export function lastCopyAdvice(input: PlanInput): Cause | undefined {
  const { cluster, state } = input;
  const isLearner = ({ name, entry }: MemberState) =>
    entry?.isLearner ?? cluster.status?.members.find((one) => one.name === name)?.isLearner;
  const left = state.members.filter((one) => !isLearner(one) && !one.isRemoved && !isLost(one));
  const [first] = left;
  if (first === undefined || !left.every(({ damage }) => damage)) return undefined;
  const names = left.map(({ name }) => name).join(', ');
  const isAlike = left.length > 1 && left.every(({ damage }) => damage === first.damage);
  // The damage would otherwise hide that the pod is refused, and the first step of a salvage copies
  // the pod.
  const refusal = first.workload?.refusal;
  const message =
    `no member has an undamaged store, so none is replaced (${names}). ` +
    `Calls that need a damaged record fail` +
    (isAlike ? '. All have the same finding, which may be a bug of this release' : '') +
    (refusal ? `. A salvage needs the pod of ${first.name}, which is refused: ${refusal}` : '');
  const trouble: Cause = { reason: 'StoreDamaged', message };
  const steps = isReplica(cluster)
    ? [reseedRemedy(input, 'the damaged data')]
    : [...restoreSuggestions(input), ...salvageSteps(input, first, left.slice(1))];
  return { ...trouble, remedies: remediesFor(trouble, ...steps) };
}

/**
 * Adds the steps of a salvage to the loss of all data, if a member cannot start on a damaged store.
 */
export function withSalvage(input: PlanInput, loss: Cause | undefined): Cause | undefined {
  const { cluster, state } = input;
  const [first, ...others] = state.members.filter(({ damage, volume }) => damage && volume);
  if (!loss || !first || isReplica(cluster) || isInMemory(cluster)) return loss;
  const trouble: Cause = { reason: 'StoreDamaged', message: `${first.name} has a damaged store` };
  const steps = remediesFor(trouble, ...salvageSteps(input, first, others));
  return { ...loss, remedies: [...(loss.remedies ?? []), ...steps] };
}

/**
 * A salvaged store differs from the other stores, so the quorum is then recovered from it alone.
 */
function salvageSteps(
  input: PlanInput,
  member: MemberState,
  others: readonly MemberState[],
): readonly Suggestion[] {
  const {
    cluster,
    settings: { advice },
  } = input;
  if (isInMemory(cluster)) {
    const action = 'The data ends with its pods, so copy the keys that can still be read';
    return [{ action, command: advice.etcdctl(cluster, 'get PREFIX --prefix -w json') }];
  }
  const { open, run, close } = advice.shellOnVolume(cluster, member.name);
  const rebuild = 'etcd-ts db surgery rebuild-derived data --skip-damaged --output salvaged';
  const steps = [
    ...(open ? [{ action: 'start a pod on its volume', command: open }] : []),
    { action: 'stop all members', command: advice.patch(cluster, { hibernate: true }) },
    { action: 'once they have stopped, copy all but the damaged records', command: run(rebuild) },
    {
      action: 'if the copy is whole, and you accept what is lost, use it',
      command: run('test -d salvaged && mv data damaged && mv salvaged data'),
    },
    ...(close ? [{ action: 'delete that pod', command: close }] : []),
    ...others.flatMap(({ name, volume }) =>
      volume ? retainVolumeRemedy(input, volume.name, `give up the data of ${name}`) : [],
    ),
    {
      action: `start the cluster${others.length > 0 ? ', and confirm its recovery' : ''}`,
      command: advice.patch(cluster, { hibernate: false }),
    },
  ];
  return steps.map((step, at) => ({
    ...step,
    action: `To salvage the rest of ${member.name}, step ${at + 1}: ${step.action}`,
  }));
}
