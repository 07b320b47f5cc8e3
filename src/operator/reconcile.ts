/** The one file that knows every feature. core/pass.ts says what each list is for. */

import type { Parts, ReconcileResult } from './core/pass.ts';
import { planPass } from './core/pass.ts';
import { readiness } from './core/readiness.ts';
import type { StepInput } from './core/step.ts';
import { refuseImage, unsupportedMembers } from './core/unsupported-members.ts';
import { awaitHealth, haltReconcile } from './core/waits.ts';
import { refusedPods, reportRefusals } from './features/admission/feature.ts';
import { recreateUnprovisioned } from './features/admission/unprovisioned-volumes.ts';
import { backup } from './features/backup/feature.ts';
import { sharedDestination } from './features/backup/shared-destination.ts';
import { clients } from './features/clients/feature.ts';
import { failover, forgetDeadLeader } from './features/failover/feature.ts';
import { fencing, hibernation } from './features/hibernation/feature.ts';
import { fence } from './features/hibernation/fence.ts';
import { hibernate } from './features/hibernation/hibernate.ts';
import { defragment } from './features/maintenance/defragmentation.ts';
import { maintenance } from './features/maintenance/feature.ts';
import { reclaimSpace } from './features/maintenance/reclaim-space.ts';
import { refuseWindows } from './features/maintenance/windows.ts';
import {
  awaitRecordedClusterId,
  bootstrapMembers,
  switchFoundersToExisting,
} from './features/membership/bootstrap.ts';
import { membership } from './features/membership/feature.ts';
import { replaceOnRequest } from './features/membership/replacement.ts';
import { ensureDisruptionBudget, ensureServices } from './features/membership/services.ts';
import {
  recreateWorkloads,
  removeLeftovers,
  resetReplicas,
} from './features/membership/workloads.ts';
import { monitoring } from './features/monitoring/feature.ts';
import { admittedClients } from './features/network/admitted-clients.ts';
import { blockedBuckets } from './features/network/blocked-buckets.ts';
import { network } from './features/network/service.ts';
import { ensureNetworkPolicy, followDefaultPolicy } from './features/network/steps.ts';
import { unreachablePeers } from './features/network/unreachable-peers.ts';
import { leaveCordonedNodes } from './features/placement/cordoned-nodes.ts';
import { rebuildStranded } from './features/placement/dead-nodes.ts';
import { placement, transferLeaderOnCordon } from './features/placement/feature.ts';
import { rebalance } from './features/placement/spread.ts';
import { disarmAlarms } from './features/recovery/disarm-alarms.ts';
import { awaitSurvivors, recovery } from './features/recovery/feature.ts';
import { deleteExpiredVolume, rebuildFailed } from './features/recovery/rebuild-failed.ts';
import { recoverQuorum } from './features/recovery/recover-quorum.ts';
import { replica } from './features/replica/feature.ts';
import { ensureFollower } from './features/replica/follower.ts';
import { promote } from './features/replica/promotion.ts';
import { failedSeed, refuseForReplica } from './features/replica/refusals.ts';
import { restore } from './features/restore/feature.ts';
import { laterHistory } from './features/restore/later-history.ts';
import { refusedRestore } from './features/restore/refused-restore.ts';
import { restoreInPlace } from './features/restore/restore-in-place.ts';
import { keepExpiringVolumes, revisionDrop } from './features/restore/revision-drop.ts';
import { skippedRestore } from './features/restore/skipped-restore.ts';
import { awaitTrial, tryRestore } from './features/restore/try-restore.ts';
import { rollout } from './features/rollout/feature.ts';
import { deleteLingeringPods } from './features/rollout/lingering-pods.ts';
import { memoryLimits, restartForLoweredMemory } from './features/rollout/lowered-memory.ts';
import { holdRestarts, rollOut } from './features/rollout/roll-out.ts';
import { acceptRestoredClaims, adoptVolumes } from './features/storage/adopt-volumes.ts';
import { expandVolumes, withdrawExpansions } from './features/storage/expand-volumes.ts';
import { storage } from './features/storage/feature.ts';
import { labelVolumes } from './features/storage/label-volumes.ts';
import { restartBootstrap, trackVolumes } from './features/storage/memory-volumes.ts';
import { modifyVolumes } from './features/storage/modify-volumes.ts';
import {
  leaveDeletedClaims,
  moveVolumes,
  refuseMove,
  volumeMoves,
} from './features/storage/move-volumes.ts';
import { applyRetention, applyRetentionWhileHalted } from './features/storage/retention.ts';
import {
  awaitTakeover,
  moveMembers,
  reconcileOldObjects,
  releaseClusterVersion,
  takeover,
} from './features/takeover/feature.ts';
import { failedJoin } from './features/takeover/warnings.ts';
import { defaultPeers, markVolumes } from './features/tls/default-peers.ts';
import { tls } from './features/tls/feature.ts';
import {
  awaitCertificates,
  changePeerUrls,
  deliverCertificates,
  ensureCertificates,
} from './features/tls/steps.ts';
import { newerData, upgrades } from './features/upgrades/feature.ts';
import { awaitCanary, awaitUpdate, backUpFirst } from './features/upgrades/steps.ts';
import { changeUsers, users } from './features/users/feature.ts';

export const operatorParts: Parts = {
  features: [
    ...[membership, rollout, upgrades, failover, placement, storage, volumeMoves],
    ...[tls, users, backup, recovery, restore, revisionDrop, maintenance, fencing, hibernation],
    ...[
      network,
      admittedClients,
      blockedBuckets,
      unreachablePeers,
      monitoring,
      takeover,
      memoryLimits,
    ],
    ...[skippedRestore, laterHistory, sharedDestination, clients, replica],
    ...[defaultPeers, unsupportedMembers],
    // This one sums up what the others have said.
    readiness,
  ],
  holds: [applyRetentionWhileHalted, reconcileOldObjects, haltReconcile],
  chores: [
    ...[forgetDeadLeader, applyRetention, keepExpiringVolumes, deliverCertificates],
    ...[ensureServices, ensureNetworkPolicy, ensureCertificates, ensureDisruptionBudget],
    followDefaultPolicy,
    // The selectors and policies must be ready for the trial's pod.
    tryRestore,
    ...[resetReplicas, trackVolumes, holdRestarts, deleteLingeringPods, transferLeaderOnCordon],
    ...[backUpFirst, changeUsers, reclaimSpace, disarmAlarms],
    ...[acceptRestoredClaims, labelVolumes, expandVolumes, withdrawExpansions, modifyVolumes],
    ...[markVolumes, deleteExpiredVolume, reportRefusals, ensureFollower],
  ],
  requesters: [
    ...[hibernate, fence, restoreInPlace, recoverQuorum, promote],
    ...[awaitCertificates, adoptVolumes, recreateUnprovisioned, restartBootstrap],
    ...[bootstrapMembers, awaitRecordedClusterId, switchFoundersToExisting],
    ...[
      awaitCanary,
      rollOut,
      restartForLoweredMemory,
      recreateWorkloads,
      removeLeftovers,
      changePeerUrls,
    ],
    ...[rebuildFailed, rebuildStranded, replaceOnRequest, leaveDeletedClaims, leaveCordonedNodes],
    ...[moveMembers, releaseClusterVersion, moveVolumes, rebalance, defragment],
    ...[
      awaitTrial,
      awaitSurvivors,
      awaitHealth,
      awaitUpdate,
      refuseMove,
      refuseWindows,
      awaitTakeover,
      refuseForReplica,
      refuseImage,
    ],
  ],
  obstacles: [newerData, failedJoin, refusedPods, refusedRestore, failedSeed],
};

/** Plans one pass. The same input gives the same result. */
export function reconcile(seen: StepInput, parts = operatorParts): ReconcileResult {
  return planPass(seen, parts);
}
