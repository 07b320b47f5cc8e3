import { admission } from '../features/admission/feature.ts';
import { replaceUnprovisioned } from '../features/admission/unprovisioned-volumes.ts';
import { backup } from '../features/backup/feature.ts';
import { failover, forgetDeadLeader } from '../features/failover/feature.ts';
import { hibernation } from '../features/hibernation/feature.ts';
import { fence } from '../features/hibernation/fence.ts';
import { hibernate } from '../features/hibernation/hibernate.ts';
import { defragment } from '../features/maintenance/defragmentation.ts';
import { maintenance } from '../features/maintenance/feature.ts';
import { reclaimSpace } from '../features/maintenance/reclaim-space.ts';
import { refuseWindows } from '../features/maintenance/windows.ts';
import { awaitRecord, bootstrapMembers, settleFounders } from '../features/membership/bootstrap.ts';
import { membership } from '../features/membership/feature.ts';
import { promoteLearner, scaleMembers } from '../features/membership/scale.ts';
import { ensureDisruptionBudget, ensureServices } from '../features/membership/services.ts';
import {
  createWorkloads,
  recreateWorkloads,
  removeLeftovers,
  resetReplicas,
} from '../features/membership/workloads.ts';
import { monitoring } from '../features/monitoring/feature.ts';
import { ensureNetworkPolicy } from '../features/network/network-policy.ts';
import { network } from '../features/network/service.ts';
import { leaveCordonedNode, placement } from '../features/placement/feature.ts';
import { disarmAlarms } from '../features/recovery/disarm-alarms.ts';
import { recovery } from '../features/recovery/feature.ts';
import { recoverQuorum } from '../features/recovery/recover-quorum.ts';
import { deleteExpiredVolume, replaceLost } from '../features/recovery/replace-lost.ts';
import { replacement } from '../features/replacement/feature.ts';
import { restore } from '../features/restore/feature.ts';
import { replaceCluster } from '../features/restore/replace-cluster.ts';
import {
  awaitTrial,
  awaitTrialWithoutQuorum,
  tryRestore,
} from '../features/restore/try-restore.ts';
import { rollout } from '../features/rollout/feature.ts';
import {
  holdRestarts,
  rollOut,
  rollOutFounder,
  rollOutStopped,
} from '../features/rollout/roll-out.ts';
import { adoptVolumes } from '../features/storage/adopt-volumes.ts';
import { expandVolumes } from '../features/storage/expand-volumes.ts';
import { storage } from '../features/storage/feature.ts';
import { labelVolumes } from '../features/storage/label-volumes.ts';
import { restartBootstrap, trackVolumes } from '../features/storage/memory-volumes.ts';
import { refuseMove } from '../features/storage/move-volumes.ts';
import { applyRetention } from '../features/storage/retention.ts';
import { keepOldObjects, moveMembers, takeover } from '../features/takeover/feature.ts';
import { tls } from '../features/tls/feature.ts';
import { changePeerUrls, ensureCertificates } from '../features/tls/steps.ts';
import { upgrades } from '../features/upgrades/feature.ts';
import { awaitCanary, backUpFirst, reportUpdate } from '../features/upgrades/steps.ts';
import { changeUsers, users } from '../features/users/feature.ts';
import { readiness } from './readiness.ts';
import type { Feature, Step } from './step.ts';
import { awaitHealth, awaitQuorum, standStill } from './waits.ts';

/** The one place that knows every feature. */

/**
 * Where two features give a mode, an intent or a condition, the later one wins; but `exchange`
 * never wins over `replace`.
 */
export const features: readonly Feature[] = [
  ...[membership, rollout, upgrades, failover, replacement, placement, storage, tls, users],
  ...[backup, recovery, restore, maintenance, hibernation, network],
  monitoring,
  takeover,
  // These two judge what the others have decided.
  ...[admission, readiness],
];

/** The steps by urgency. Each declares its own needs; the first that has work decides the pass. */
export const steps: readonly Step[] = [
  applyRetention,
  keepOldObjects,
  standStill,
  hibernate,
  tryRestore,
  replaceCluster,
  forgetDeadLeader,
  // What members need before they start. These disturb none.
  ensureServices,
  ensureNetworkPolicy,
  ensureCertificates,
  ensureDisruptionBudget,
  adoptVolumes,
  resetReplicas,
  replaceUnprovisioned,
  // Forming a cluster, and getting a quorum back.
  restartBootstrap,
  trackVolumes,
  bootstrapMembers,
  awaitRecord,
  settleFounders,
  recoverQuorum,
  // An update may be the cure for a refused template, so its backup waits for no restart.
  backUpFirst,
  rollOutStopped,
  recreateWorkloads,
  awaitTrialWithoutQuorum,
  awaitQuorum,
  // What clients wait for, and unfinished work.
  fence,
  leaveCordonedNode,
  rollOutFounder,
  changeUsers,
  reclaimSpace,
  disarmAlarms,
  removeLeftovers,
  replaceLost,
  moveMembers,
  createWorkloads,
  awaitCanary,
  promoteLearner,
  // The spec, and housekeeping.
  holdRestarts,
  scaleMembers,
  rollOut,
  changePeerUrls,
  defragment,
  labelVolumes,
  expandVolumes,
  awaitTrial,
  awaitHealth,
  deleteExpiredVolume,
  reportUpdate,
  refuseMove,
  refuseWindows,
];
