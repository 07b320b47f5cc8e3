import type { ObservedWorkload } from '../model/observed.ts';
import { restoreHash } from '../resources/founder-restore.ts';
import type { LocalWorkload } from './state-file.ts';

/** A local workload never drifts: only this program changes it, and it does so at once. */
export function observedWorkload({ uid, plan }: LocalWorkload): ObservedWorkload {
  const { name: memberName, ordinal, birth, templateHash, image, volumeId, tls, recovery } = plan;
  return {
    ...{ memberName, uid, ordinal, birth, templateHash, image, volumeId, tls, recovery },
    restoreHash: plan.restore && restoreHash(plan.restore),
    isAltered: false,
    replicas: 1,
    revision: undefined,
    isBeingDeleted: false,
  };
}
