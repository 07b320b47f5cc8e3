import { isReplica } from '../../api/cluster/replica.ts';
import { conditionIn, isoSeconds, timeOf } from '../../api/conditions.ts';
import { type Action, event } from '../../core/action.ts';
import { alarmsOf } from '../../core/alarms.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { type ClusterState, type MemberState, membersToCall } from '../../core/state.ts';
import {
  act,
  type PlanInput,
  pauseUntil,
  proceed,
  type SubReconcilerOutcome,
  subReconciler,
} from '../../core/step.ts';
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
  if (fullestStore(state).usedShare <= usedShareMax && memberOnFullVolume(state) === undefined) {
    const disarmedMs = timeOf(cluster.status?.maintenance?.disarmedTime) ?? -Infinity;
    if (nowMs - disarmedMs < reconcileLimits.reclaimPauseMs) return proceed;
    const names = full.map(({ memberName }) => memberName).join(', ');
    const disarm = full.map(
      ({ memberName, memberId }): Action => ({
        kind: 'disarm-alarm',
        what: `disarming the NOSPACE alarm of ${memberName}`,
        memberName,
        memberId,
        via: membersToCall(state),
      }),
    );
    const message = `the stores are within their quota: disarmed the alarm NOSPACE of ${names}`;
    const actions = [...disarm, event('Normal', 'AlarmDisarmed', message)];
    return act('MakingRoom', actions);
  }
  const available = conditionIn(cluster.status, 'Available');
  const isRecorded = available?.reason === 'AlarmNoSpace';
  const time = isRecorded ? available.lastTransitionTime : isoSeconds(nowMs);
  return compactIfAsked(input, { revision: commonRevision(state), time, why: 'the store is full' });
});

/** Compacts if the spec says `Remediate`, but gives watchers some time after `due.time` first. */
export function compactIfAsked(
  input: PlanInput,
  due: { readonly revision: number; readonly time: string; readonly why: string },
): SubReconcilerOutcome {
  const { cluster, state, nowMs } = input;
  // A replica, which is a live copy of another cluster, compacts only at the revisions at which
  // that cluster has compacted.
  if (cluster.spec.maintenance?.nospace !== 'Remediate' || isReplica(cluster)) return proceed;
  const { compactedRevision = 0, compactedTime } = cluster.status?.maintenance ?? {};
  const compactedMs = timeOf(compactedTime) ?? -Infinity;
  const { watchersMs, compactionMs, reclaimPauseMs } = reconcileLimits;
  const pause = (untilMs: number, message: string) =>
    pauseUntil(input, untilMs, { reason: 'MakingRoom', message });
  const paused =
    pause(
      Date.parse(due.time) + watchersMs,
      'waiting for watchers to catch up before compacting',
    ) ?? pause(compactedMs + compactionMs, `compacting to revision ${compactedRevision}`);
  if (paused !== undefined) return paused;
  const { isCompacting, isHeldBack } = input.observed.storeWork ?? {};
  if (isCompacting || isHeldBack?.compact) return proceed;
  const { revision, why } = due;
  // A revision below `compactedRevision` does not count as compacted, because the cluster was then
  // restored from a backup.
  if (revision === compactedRevision || nowMs - compactedMs < reclaimPauseMs) return proceed;
  return act('MakingRoom', [
    { kind: 'compact', what: 'compacting', revision, via: membersToCall(state) },
    event('Warning', 'Compacted', `${why}: compacted to revision ${revision}`),
  ]);
}

/**
 * Whether the operator clears a NOSPACE alarm. A member of the etcd that is being taken over may
 * hide its quota, and counts free pages against it, so by default the alarm is then left alone.
 */
export function isDisarmedByOperator({ cluster, state }: PlanInput): boolean {
  if (state.isLoginRefused) return false;
  return cluster.spec.maintenance?.nospace === 'Remediate' || !state.members.some(({ old }) => old);
}

/** The answering member that uses the largest share of its quota. */
export function fullestStore({ members }: ClusterState) {
  const stores = members.flatMap(({ name, report, listed }) => {
    if (report === undefined || listed === undefined) return [];
    // A negative quota means no limit, and gives a negative share, which sorts last.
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
