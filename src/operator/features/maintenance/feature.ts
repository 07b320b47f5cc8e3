import type { MaintenanceStatus } from '../../api/cluster/maintenance.ts';
import { isoSeconds } from '../../api/conditions.ts';
import type { Action } from '../../core/action.ts';
import type { PlanInput, Reporter } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';
import type { Feature } from '../../feature.ts';
import { uncompactedWarning } from './compaction.ts';
import { defragment, lastDefragTime, nextDefragMs } from './defragmentation.ts';
import { alarmConditions, awaitScan } from './explain-alarm.ts';
import { maintenanceIo } from './io/store-work.ts';
import { reclaimSpace } from './reclaim-space.ts';
import { refuseWindows } from './windows.ts';

const report: Reporter = (input, _, soFar, actions) => {
  const now = isoSeconds(input.nowMs);
  const begun = actions.flatMap((one) => (one.kind === 'defragment' ? one.memberName : []));
  const members = soFar.members.map((one) => {
    const defragmentedTime = begun.includes(one.name)
      ? now
      : lastDefragTime(input.cluster, one.name);
    return defragmentedTime === undefined ? one : { ...one, defragmentedTime };
  });
  return {
    ...persistentWarning(input, 'NotCompacted', uncompactedWarning(input)),
    status: { members, maintenance: maintenanceStatus(input, actions, now) },
    conditions: alarmConditions(input, soFar),
  };
};

/**
 * Records planned maintenance. The status is written before the actions, so the work may not have
 * happened; the record keeps a crashing or failing operator from repeating it endlessly.
 */
function maintenanceStatus(
  input: PlanInput,
  actions: readonly Action[],
  now: string,
): MaintenanceStatus | undefined {
  const { cluster } = input;
  const { defragSchedule: _, nextDefragTime: __, ...before } = cluster.status?.maintenance ?? {};

  const compaction = actions.find((action) => action.kind === 'compact');
  const isDisarmed = actions.some(({ kind }) => kind === 'disarm-alarm');
  if (cluster.spec.maintenance === undefined && !isDisarmed && !before.disarmedTime)
    return undefined;
  const schedule = cluster.spec.maintenance?.defrag?.schedule;
  const nextMs = nextDefragMs(input);
  return {
    ...before,
    ...(compaction && { compactedRevision: compaction.revision, compactedTime: now }),
    ...(isDisarmed && { disarmedTime: now }),
    ...(schedule !== undefined &&
      nextMs !== undefined && {
        defragSchedule: schedule,
        nextDefragTime: isoSeconds(nextMs),
      }),
  };
}

export const maintenance: Feature = {
  subReconcilers: [reclaimSpace, awaitScan],
  requests: [defragment, refuseWindows],
  reports: [report],
  // No event tells the operator that a member has scanned its full database again, so the cluster
  // is polled.
  polls: ({ observed }) => observed.storeContents !== undefined,
  io: maintenanceIo,
};
