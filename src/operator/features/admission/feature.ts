/** Reports the API server's errors for rejected writes, member pods and volumes. */

import type { Cause } from '../../api/conditions.ts';
import { recentRefusals } from '../../core/observed/admission.ts';
import { writesRefused } from '../../core/refusals.ts';
import { type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { recreateUnprovisioned } from './unprovisioned-volumes.ts';

const reportRefusals = subReconciler({ order: 'Last' }, ({ observed, nowMs }) => {
  const refused = recentRefusals(observed.refusedWrites, nowMs);
  return refused.length === 0 ? proceed : writesRefused(refused);
});

function refusedPods({ state }: PlanInput): Cause | undefined {
  const refused = state.members.flatMap(({ name, workload }) =>
    workload?.refusal === undefined ? [] : `${name}: ${workload.refusal}`,
  );
  if (refused.length > 0) return { reason: 'PodRefused', message: refused.join('; ') };
  const failed = state.members.flatMap(({ volume }) =>
    volume?.refusal === undefined ? [] : `${volume.name}: ${volume.refusal}`,
  );
  return failed.length > 0 ? { reason: 'VolumeRefused', message: failed.join('; ') } : undefined;
}

export const admission: Feature = {
  subReconcilers: [reportRefusals],
  requests: [recreateUnprovisioned],
  blocker: { plan: refusedPods },
};
