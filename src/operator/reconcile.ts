/** The one file that knows every feature. */

import { planPass, type ReconcileResult } from './core/pass.ts';
import { summary } from './core/readiness.ts';
import type { StepInput } from './core/step.ts';
import type { Feature } from './feature.ts';
import { admission } from './features/admission/feature.ts';
import { backup } from './features/backup/feature.ts';
import { clients } from './features/clients/feature.ts';
import { failover } from './features/failover/feature.ts';
import { hibernation } from './features/hibernation/feature.ts';
import { maintenance } from './features/maintenance/feature.ts';
import { membership } from './features/membership/feature.ts';
import { monitoring } from './features/monitoring/feature.ts';
import { network } from './features/network/feature.ts';
import { placement } from './features/placement/feature.ts';
import { quotas } from './features/quotas/feature.ts';
import { recovery } from './features/recovery/feature.ts';
import { replica } from './features/replica/feature.ts';
import { restore } from './features/restore/feature.ts';
import { rollout } from './features/rollout/feature.ts';
import { storage } from './features/storage/feature.ts';
import { takeover } from './features/takeover/feature.ts';
import { tls } from './features/tls/feature.ts';
import { upgrades } from './features/upgrades/feature.ts';
import { users } from './features/users/feature.ts';

/**
 * The features' `prepare` and `hold` functions, io hooks and reports run in this order. So a
 * feature's report sees the reports of the features above it, and may override them.
 * core/precedence.ts orders the other steps.
 */
export const operatorFeatures: readonly Feature[] = [
  membership,
  rollout,
  upgrades,
  failover,
  placement,
  storage,
  tls,
  users,
  backup,
  admission,
  recovery,
  restore,
  maintenance,
  quotas,
  hibernation,
  network,
  monitoring,
  takeover,
  clients,
  replica,
  summary,
];

/** Plans one reconcile pass. The same input gives the same result. */
export function reconcile(seen: StepInput, features = operatorFeatures): ReconcileResult {
  return planPass(seen, features);
}
