import type { StepOutcome } from '../../model/outcome.ts';
import { quorumOf } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { event, waitFor } from '../member-changes.ts';

/**
 * Starts the bootstrap over if too many Memory founders lose their data before the cluster forms,
 * through a drain or a new template. Their new pods stay gated, because their identities may have
 * voted, so no leader can be elected. Deleting the rest loses nothing more.
 */
export function restartBootstrap(input: PlanInput): StepOutcome {
  const { picture, cluster, observed } = input;
  if (picture.hasFormed || cluster.spec.storageSpec.medium !== 'Memory') {
    return { then: 'continue' };
  }
  // A restart that has begun is always finished, even after an operator crash.
  if (observed.workloads.some(({ isBeingDeleted }) => isBeingDeleted)) {
    const rest = observed.workloads.filter(({ isBeingDeleted }) => !isBeingDeleted);
    if (rest.length === 0) return waitFor('Bootstrapping', 'the first founders are stopping');
    return { then: 'act', reason: 'Bootstrapping', actions: rest.map(deletion) };
  }
  const stopping = observed.instances.some(
    ({ memberName }) => !observed.workloads.some((one) => one.memberName === memberName),
  );
  if (stopping) return waitFor('Bootstrapping', 'the first founders are stopping');
  const [first] = observed.workloads;
  if (first === undefined) return { then: 'continue' };
  const founders = first.birth.initialCluster.length;
  const lost = picture.members.filter(({ isVolumeLost }) => isVolumeLost).length;
  if (founders - lost >= quorumOf(founders)) return { then: 'continue' };
  const why = `${lost} of ${founders} founders lost their memory before the cluster had formed`;
  return {
    then: 'act',
    reason: 'Bootstrapping',
    actions: [
      ...observed.workloads.map(deletion),
      event('Warning', 'BootstrapStarted', `${why}; starting over`),
    ],
  };
}

function deletion(workload: { readonly memberName: string; readonly uid: string }) {
  const { memberName, uid } = workload;
  return { kind: 'delete-member', memberName, uid } as const;
}
