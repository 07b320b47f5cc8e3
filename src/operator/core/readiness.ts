import { type Cause, conditionIn, type Standing, standingVerdicts } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { event } from './action.ts';
import type { Feature, PlanInput, StepOutcome } from './step.ts';

/** Sums the other conditions up as Ready, Reconciling and Stalled. */
export const readiness: Feature = {
  report: (input, outcome, soFar) => {
    // A failed update has an event of its own.
    const isRefused = outcome.then === 'fail' && outcome.reason !== soFar.update?.reason;
    const before = conditionIn(input.cluster.status, 'Progressing');
    const isNews = isRefused && before?.message !== outcome.message;
    return {
      conditions: standingVerdicts(...standingOf(input, outcome, soFar)),
      events: isNews ? [event('Warning', 'Refused', outcome.message)] : [],
    };
  },
};

/** Work that leaves a ready cluster ready, unless its manifest has changed. */
const routine = [
  ...['Defragmenting', 'TrackingVolumes', 'ExpandingVolumes', 'ApplyingServices'],
  ...['IssuingCertificates', 'ChangingAccess', 'HoldingRestarts', 'Paused'],
];

/** These warn of certificates that are still valid. */
const warnings = ['Expiring', 'RenewalFailed'];

function standingOf(
  { cluster, state }: PlanInput,
  outcome: StepOutcome,
  status: EtcdClusterStatus,
): [Standing | undefined, Cause] {
  const { reason, message = '' } = status.update ?? {};
  if (outcome.then === 'fail') {
    // Alone, a refusal of the last good template would read as one of the spec.
    const both = reason === 'RollbackBlocked' && outcome.reason !== reason;
    return ['Stalled', both ? { reason, message: `${outcome.message}; ${message}` } : outcome];
  }
  const asleep = conditionIn(status, 'Hibernated');
  if (asleep?.status === 'True' && cluster.spec.hibernate === true) return ['Ready', asleep];
  const lost = conditionIn(status, 'QuorumLost');
  if (lost?.status === 'True') return ['Stalled', lost];
  // A failed update stays reported while other work goes on.
  if (reason !== undefined) return ['Stalled', { reason, message }];
  const before = conditionIn(cluster.status, 'Ready');
  const wasReady =
    before?.status === 'True' && before.observedGeneration === cluster.metadata.generation;
  const isSettled = outcome.then === 'continue' || (wasReady && routine.includes(outcome.reason));
  const unless = (type: 'Available' | 'Degraded' | 'TLSReady' | 'AuthReady', good: string) => {
    const found = conditionIn(status, type);
    return found?.status === good || warnings.includes(found?.reason ?? '') ? undefined : found;
  };
  const cause =
    unless('Available', 'True') ??
    (isSettled ? undefined : conditionIn(status, 'Progressing')) ??
    unless('Degraded', 'False') ??
    unless('TLSReady', 'True') ??
    unless('AuthReady', 'True');
  if (cause !== undefined) return [state.mode === 'Paused' ? undefined : 'Reconciling', cause];
  return ['Ready', { reason: 'ClusterReady', message: 'the cluster serves as specified' }];
}
