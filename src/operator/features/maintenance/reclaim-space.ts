import { isReplica } from '../../api/cluster/replica.ts';
import { conditionIn, isoSeconds, timeOf } from '../../api/conditions.ts';
import { type Action, event } from '../../core/action.ts';
import { alarmsOf } from '../../core/alarms.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { type ClusterState, type MemberState, membersToCall } from '../../core/state.ts';
import { act, type PlanInput, pauseUntil, proceed, subReconciler } from '../../core/step.ts';
import { usedShareMax } from '../../core/template/volume-quota.ts';
import { defaultQuotaBytes } from '../../resources/store-quota.ts';

/**
 * Remedies a NOSPACE alarm, which stops all writes and which etcd never clears itself. The step
 * disarms it once there is room. If the spec asks for it, the step first compacts to the revision
 * that all members have applied. No revision is compacted twice, so if that is not enough, later
 * steps still run and may grow the volumes.
 */
export const reclaimSpace = subReconciler({ needs: ['quorum', 'login'] }, (input) => {
  const { cluster, state, nowMs } = input;
  if (!isDisarmedByOperator(input)) return proceed;
  const alarms = alarmsOf(state);
  const full = alarms.filter(({ alarm }) => alarm === 'NOSPACE');
  if (full.length === 0 || alarms.some(({ alarm }) => alarm === 'CORRUPT')) {
    return proceed;
  }
  const { compactedRevision = 0, compactedTime, disarmedTime } = cluster.status?.maintenance ?? {};
  const since = (time: string | undefined): number => nowMs - (timeOf(time) ?? -Infinity);
  const able = membersToCall(state);
  if (fullestStore(state).usedShare <= usedShareMax && memberOnFullVolume(state) === undefined) {
    if (since(disarmedTime) < reconcileLimits.reclaimPauseMs) return proceed;
    const names = full.map(({ memberName }) => memberName).join(', ');
    const disarm = full.map(
      ({ memberName, memberId }): Action => ({
        kind: 'disarm-alarm',
        what: `disarming the NOSPACE alarm of ${memberName}`,
        memberName,
        memberId,
        via: able,
      }),
    );
    const message = `the stores are within their quota: disarmed the alarm NOSPACE of ${names}`;
    const actions = [...disarm, event('Normal', 'AlarmDisarmed', message)];
    return act('MakingRoom', actions);
  }
  // A replica compacts only where its source has.
  if (cluster.spec.maintenance?.nospace !== 'Remediate' || isReplica(cluster)) return proceed;
  const available = conditionIn(cluster.status, 'Available');
  const isRecorded = available?.reason === 'AlarmNoSpace';
  const pause = (time: string | undefined, ms: number, message: string) =>
    pauseUntil(input, nowMs - since(time) + ms, { reason: 'MakingRoom', message });
  const fullTime = isRecorded ? available.lastTransitionTime : isoSeconds(nowMs);
  const paused =
    pause(
      fullTime,
      reconcileLimits.watchersMs,
      'waiting for watchers to catch up before compacting',
    ) ??
    pause(
      compactedTime,
      reconcileLimits.compactionMs,
      `compacting to revision ${compactedRevision}`,
    );
  if (paused !== undefined) return paused;
  const { isCompacting, isHeldBack } = input.observed.storeWork ?? {};
  if (isCompacting || isHeldBack?.compact) return proceed;
  const revision = commonRevision(state);
  const isTooSoon = since(compactedTime) < reconcileLimits.reclaimPauseMs;
  // A lower revision does not count as compacted: the cluster was restored from a backup.
  if (revision === compactedRevision || isTooSoon) return proceed;
  const message = `the store is full: compacted to revision ${revision}`;
  return act('MakingRoom', [
    { kind: 'compact', what: 'compacting', revision, via: able },
    event('Warning', 'Compacted', message),
  ]);
});

/** An old member of a takeover may hide its quota, and counts free pages against it. */
export function isDisarmedByOperator({ cluster, state }: PlanInput): boolean {
  if (state.isLoginRefused) return false;
  return cluster.spec.maintenance?.nospace === 'Remediate' || !state.members.some(({ old }) => old);
}

/** The answering member that uses the largest share of its quota. */
export function fullestStore({ members }: ClusterState) {
  const stores = members.flatMap(({ name, report, listed }) => {
    if (report === undefined || listed === undefined) return [];
    // A negative quota means no limit, and gives a share below any other.
    return { name, usedShare: report.dbSizeInUse / (report.dbSizeQuota || defaultQuotaBytes) };
  });
  return stores.sort((a, b) => b.usedShare - a.usedShare)[0] ?? { name: '', usedShare: 0 };
}

/**
 * A member that has raised the alarm, and has room neither on its volume nor in its store's free
 * pages. Other members do not count, because the quorum may be able to do without them.
 */
export function memberOnFullVolume(state: ClusterState): MemberState | undefined {
  const alarms = alarmsOf(state).filter(({ alarm }) => alarm === 'NOSPACE');
  return state.members.find(
    ({ name, report, fullVolumeBytes }) =>
      fullVolumeBytes !== undefined &&
      alarms.some(({ memberName }) => memberName === name) &&
      report !== undefined &&
      report.dbSizeInUse > report.dbSize * usedShareMax,
  );
}

/**
 * The revision that all members have applied. The alarm prevents new keys, so watchers have
 * received everything up to it.
 */
export function commonRevision({ members }: ClusterState): number {
  const revisions = members.flatMap(({ report, listed }) =>
    report && listed ? report.revision : [],
  );
  return Math.min(...revisions);
}
