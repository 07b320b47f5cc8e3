import { quantityValue } from '../../../base/text/quantity.ts';
import { timeOf } from '../../api/conditions.ts';
import { nextCronMs } from '../../api/cron.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { event } from '../../core/action.ts';
import { isOutOfSpace } from '../../core/alarms.ts';
import { reconcileLimits } from '../../core/limits.ts';
import { healthyCount } from '../../core/operations/gate.ts';
import { memberSubject, type OperationRequest, requester } from '../../core/operations/request.ts';
import { type MemberState, ownMembers, voters } from '../../core/state.ts';
import { act, blockedBy, type PlanInput, type StepInput, waitFor } from '../../core/step.ts';
import { reclaimSpace } from './reclaim-space.ts';
import { windowWait } from './windows.ts';

/**
 * Returns the members due for defragmentation, followers first. Finished members are recognised by
 * a time in the status, which is written before the work starts. An operator that dies in between
 * skips one member and never repeats a member.
 */
function dueMembers(input: PlanInput): readonly MemberState[] {
  const due = ownMembers(input.state).filter((member) => isDue(input, member));
  return due.toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader));
}

function isDue({ cluster, nowMs }: StepInput, member: MemberState): boolean {
  const { report, name } = member;
  if (report === undefined) return false;
  const { maintenance: policy } = cluster.spec;
  const lastMs = defragmentedMs(cluster, name);
  const free = report.dbSize - report.dbSizeInUse;
  if (needsDefragAfterAlarm(cluster, member)) return true;
  if (policy?.defrag === undefined) return false;
  const { schedule, freeSpaceAbove = '0' } = policy.defrag;
  if (free <= (quantityValue(freeSpaceAbove) ?? 0)) return false;
  if (schedule === undefined) return nowMs - lastMs >= reconcileLimits.defragPauseMs;
  const dueMs = scheduledMs(cluster);
  return dueMs !== undefined && dueMs <= nowMs && lastMs < dueMs;
}

/**
 * Whether the compaction after a NOSPACE alarm has left space to release. That defragmentation
 * needs no maintenance window.
 */
export function needsDefragAfterAlarm(
  cluster: EtcdCluster,
  { name, report }: MemberState,
): boolean {
  if (cluster.spec.maintenance?.nospace !== 'Remediate' || report === undefined) return false;
  const compactedMs = timeOf(cluster.status?.maintenance?.compactedTime) ?? -Infinity;
  const free = report.dbSize - report.dbSizeInUse;
  return defragmentedMs(cluster, name) < compactedMs && free > report.dbSize / 10;
}

export function lastDefragTime({ status }: EtcdCluster, name: string): string | undefined {
  return status?.members.find((one) => one.name === name)?.defragmentedTime;
}

function defragmentedMs(cluster: EtcdCluster, name: string): number {
  return timeOf(lastDefragTime(cluster, name)) ?? -Infinity;
}

/**
 * The next scheduled time, for the status. A time that has arrived stays until every member is
 * done, so missing members or an ongoing change only postpone the work.
 */
export function nextDefragMs(input: PlanInput): number | undefined {
  const { cluster, state, nowMs } = input;
  const schedule = cluster.spec.maintenance?.defrag?.schedule;
  if (schedule === undefined) return undefined;
  const presentMs = scheduledMs(cluster);
  if (presentMs !== undefined && presentMs > nowMs) return presentMs;
  const isOver = state.members.every(({ report }) => report !== undefined);
  if (presentMs !== undefined && (!isOver || dueMembers(input).length > 0)) {
    return presentMs;
  }
  return nextCronMs(schedule, nowMs);
}

/**
 * The time of the next scheduled defragmentation; undefined if the status has none for this
 * schedule yet.
 */
function scheduledMs({ spec, status }: EtcdCluster): number | undefined {
  const { defragSchedule, nextDefragTime } = status?.maintenance ?? {};
  const isSame = defragSchedule === spec.maintenance?.defrag?.schedule;
  return isSame ? timeOf(nextDefragTime) : undefined;
}

const subject = { kind: 'Defragment', cause: 'FreeSpace' } as const;

/**
 * Defragments one member at a time, and only while nothing else is going on: copying a whole
 * database loads the disk.
 */
export const defragment = requester({ order: 'Optional', needs: ['quorum', 'login'] }, (input) => {
  if (reclaimSpace.plan(input).then !== 'continue') return [];
  const { defragmenting, isCompacting, isHeldBack } = input.observed.storeWork ?? {};
  if (defragmenting !== undefined) return awaitEnd(input, defragmenting);
  if (isCompacting) return [];
  const others = isHeldBack?.defragment ? 'the defragmentations of other clusters' : undefined;
  return dueMembers(input).map((member) => {
    const { dbSize = 0, dbSizeInUse = 0 } = member.report ?? {};
    const free = `${Math.round((dbSize - dbSizeInUse) / 1_024 ** 2)} MiB of ${member.name}'s file`;
    return {
      ...subject,
      ...memberSubject(member),
      phase: 'Starting',
      window:
        (needsDefragAfterAlarm(input.cluster, member) ? undefined : windowWait(input)) ?? others,
      outcome: act('Defragmenting', [
        {
          kind: 'defragment',
          what: `defragmenting ${member.name}`,
          memberName: member.name,
          via: [member.name],
        },
        event('Normal', 'Defragmented', `${free} were unused and have been released`),
      ]),
    };
  });
});

/**
 * Holds other planned work back until the defragmentation ends, unless the cluster lacks a voter or
 * takes no writes.
 */
function awaitEnd({ cluster, state }: PlanInput, name: string): readonly OperationRequest[] {
  const member = ownMembers(state).find((own) => own.name === name);
  if (member === undefined) return [];
  // This limit is long enough that the call's own timeout comes first.
  const limitMs = 2 * reconcileLimits.phaseMsMax;
  const request = {
    ...subject,
    ...memberSubject(member),
    phase: 'Verifying',
    isBegun: true,
    limitMs,
  } as const;
  const message = `${name} is being defragmented`;
  const isClusterHealthy = healthyCount(voters(state)) >= cluster.spec.size && !isOutOfSpace(state);
  return isClusterHealthy
    ? [{ ...request, outcome: waitFor('Defragmenting', message, reconcileLimits.stableWaitMs) }]
    : [{ ...request, rank: 'Last', outcome: blockedBy('Defragmenting', message) }];
}
