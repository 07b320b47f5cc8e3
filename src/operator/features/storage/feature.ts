import { bytesOf } from '../../../base/text/quantity.ts';
import { shortened } from '../../../base/text/shortened.ts';
import { warn } from '../../api/cluster/warnings.ts';
import {
  type BareCondition,
  type Cause,
  foreignReason,
  withRemedies,
} from '../../api/conditions.ts';
import type { Reason } from '../../api/reasons.ts';
import type { StorageWarning } from '../../core/observed/failover.ts';
import { type ClusterState, isInMemory, ownMembers } from '../../core/state.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { isGrowing, volumeGrowth } from '../../core/template/volume-growth.ts';
import { persistentWarning } from '../../core/warnings.ts';
import type { Feature } from '../../feature.ts';
import { acceptRestoredClaims, adoptVolumes } from './adopt-volumes.ts';
import { copyLimitWarning } from './copy-limit.ts';
import { expandVolumes, withdrawExpansions } from './expand-volumes.ts';
import { labelVolumes } from './label-volumes.ts';
import { trackVolumes } from './memory-volumes.ts';
import { modifyVolumes, unmodifiedVolumes } from './modify-volumes.ts';
import { leaveDeletedClaims, moveVolumes, refuseMove, volumeMoves } from './move-volumes.ts';
import { offlineExpansion } from './offline-expansion.ts';
import { applyRetention, applyRetentionWhileHalted } from './retention.ts';

const report: Reporter = (input) => {
  const copy = persistentWarning(input, 'StoreOutgrowsVolume', copyLimitWarning(input));
  const warnings = [
    ...warn('VolumeExpanding', ...growingVolumes(input.state)),
    ...warn('VolumeNotModified', ...unmodifiedVolumes(input)),
    ...copy.warnings,
  ];
  return { conditions: [storageHealthy(input)], warnings, events: copy.events };
};

/**
 * Reports failed volume expansions first, then the members' full volumes and storage warnings. The
 * members send those on their Failover.Observe streams, so the condition is Unknown until a member
 * has reported.
 */
export function storageHealthy(input: PlanInput): BareCondition {
  const type = 'StorageHealthy';
  const trouble = growthTrouble(input) ?? fullVolumes(input.state);
  if (trouble !== undefined) return { type, status: 'False', ...trouble };
  const { cluster, observed } = input;
  const reports = observed.streams.flatMap(({ memberName, last }) =>
    last === undefined ? [] : [{ memberName, warnings: last.storageWarnings }],
  );
  if (reports.length === 0) {
    const message = 'no member has reported on its storage';
    return { type, status: 'Unknown', reason: 'NotReported', message };
  }
  const isExpected = ({ name }: StorageWarning): boolean =>
    name === 'memory' && isInMemory(cluster);
  const found = reports.flatMap(({ memberName, warnings }) =>
    warnings
      .filter((warning) => !isExpected(warning))
      .map((warning) => ({ memberName, ...warning })),
  );
  if (found.length === 0) {
    const message = 'no member reports a storage problem';
    return { type, status: 'True', reason: 'NoWarnings', message };
  }
  const names = new Set(found.map(({ name }) => name));
  const [first = ''] = names;
  const reason = names.size === 1 ? warningReason(first) : 'SeveralWarnings';
  const message = found
    .map(({ memberName, message: text }) => `${memberName}: ${shortened(text, warningCharsMax)}`)
    .sort()
    .join('; ');
  return { type, status: 'False', reason, message };
}

function growthTrouble(input: PlanInput): Cause | undefined {
  const { cluster, state } = input;
  const { size, isAtLimit } = volumeGrowth(cluster, state);
  const held = ownMembers(state).flatMap(({ volume }) => {
    if (volume?.state !== 'bound') return [];
    const { name, sizeRequest, refusedSize, resizeProblem = '' } = volume;
    const isWanted = bytesOf(size) > bytesOf(sizeRequest);
    const why = isWanted ? (refusedSize?.why ?? '') : resizeProblem;
    return why === '' ? [] : [`${name}: ${shortened(why, warningCharsMax)}`];
  });
  if (held.length > 0) {
    const cause: Cause = { reason: 'VolumeCannotGrow', message: held.join('; ') };
    return withRemedies(cause, ...offlineExpansion(input));
  }
  if (!isAtLimit) return undefined;
  const message = `the data needs volumes of more than ${size}: raise spec.storageSpec.autoGrow.max`;
  return { reason: 'GrowthLimitReached', message };
}

function fullVolumes({ members }: ClusterState): Cause | undefined {
  const full = members.flatMap(({ name, fullVolumeBytes }) =>
    fullVolumeBytes === undefined ? [] : `${name}: its volume is nearly full`,
  );
  return full.length > 0 ? { reason: 'VolumeNearlyFull', message: full.join('; ') } : undefined;
}

/** Lists pending expansions, because some storage classes accept one and never carry it out. */
export function growingVolumes(state: ClusterState): readonly string[] {
  return ownMembers(state).flatMap(({ volume }) => {
    if (volume === undefined || !isGrowing(volume)) return [];
    const { name, sizeRequest, bytes = 0 } = volume;
    return `${name} is being expanded to ${sizeRequest} and has ${Math.floor(bytes / 1_024 ** 2)}Mi so far`;
  });
}

const warningCharsMax = 500;

/** Kubernetes' form of a reason: `slow-disk` is `SlowDisk`. */
export function warningReason(name: string): Reason {
  return foreignReason(
    name.replace(/(?:^|-)([a-z0-9])/g, (_, letter: string) => letter.toUpperCase()),
  );
}

export const storage: Feature = {
  hold: applyRetentionWhileHalted,
  subReconcilers: [
    applyRetention,
    trackVolumes,
    acceptRestoredClaims,
    labelVolumes,
    expandVolumes,
    withdrawExpansions,
    modifyVolumes,
  ],
  requests: [adoptVolumes, leaveDeletedClaims, moveVolumes, refuseMove],
  reports: [report, volumeMoves],
};
