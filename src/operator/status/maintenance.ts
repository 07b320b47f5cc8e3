import type { Condition, EtcdCluster, MemberStatus } from '../api/etcd-cluster.ts';
import type { MaintenanceStatus } from '../api/maintenance-status.ts';
import type { Action } from '../model/action.ts';
import { dueMembers, nextDefragMs } from '../model/defragmentation.ts';
import type { StepOutcome } from '../model/outcome.ts';
import type { PlanInput } from '../model/step.ts';
import { commonRevision } from '../model/store-room.ts';
import { roomByHand } from './alarms.ts';

/**
 * Records planned maintenance. The status is written before the actions, so the work may not have
 * happened; the record keeps a crashing or failing operator from repeating it endlessly.
 */
export function maintenanceStatus(
  input: PlanInput,
  outcome: StepOutcome,
  now: string,
): MaintenanceStatus | undefined {
  const { cluster, picture } = input;
  if (cluster.spec.maintenance === undefined) return undefined;
  const { defragSchedule: _, nextDefragTime: __, ...before } = cluster.status?.maintenance ?? {};
  const actions = outcome.then === 'act' ? outcome.actions : [];
  const compaction = actions.find((action) => action.kind === 'compact');
  const isDisarmed = actions.some(({ kind }) => kind === 'disarm-alarm');
  const schedule = cluster.spec.maintenance.defrag?.schedule;
  const nextMs = nextDefragMs(input, picture);
  return {
    ...before,
    ...(compaction && { compactedRevision: compaction.revision, compactedTime: now }),
    ...(isDisarmed && { disarmedTime: now }),
    ...(schedule !== undefined &&
      nextMs !== undefined && {
        defragSchedule: schedule,
        nextDefragTime: new Date(nextMs).toISOString().replace('.000', ''),
      }),
  };
}

export function defragmentedTime(
  { status }: EtcdCluster,
  outcome: StepOutcome,
  name: string,
  now: string,
): Pick<MemberStatus, 'defragmentedTime'> {
  const isDone = (action: Action): boolean =>
    action.kind === 'defragment' && action.memberName === name;
  if (outcome.then === 'act' && outcome.actions.some(isDone)) return { defragmentedTime: now };
  const last = status?.members.find((one) => one.name === name)?.defragmentedTime;
  return last === undefined ? {} : { defragmentedTime: last };
}

/** Describes the automatic remedy in the message if the operator makes room itself. */
export function withSpaceAdvice<Verdict extends Pick<Condition, 'reason' | 'message'>>(
  input: PlanInput,
  verdict: Verdict,
): Verdict {
  const { spec, status } = input.cluster;
  if (verdict.reason !== 'AlarmNoSpace' || spec.maintenance?.nospace !== 'Remediate') {
    return verdict;
  }
  const { compactedRevision } = status?.maintenance ?? {};
  const isTried =
    compactedRevision !== undefined &&
    commonRevision(input.picture) === compactedRevision &&
    dueMembers(input, input.picture).length === 0;
  const advice = isTried
    ? 'Old versions of keys are removed and the data itself is that large: it needs a larger ' +
      'volume (spec.storageSpec; or --quota-backend-bytes where etcdOptions have it), or fewer keys'
    : 'Old versions of keys are being removed to make room';
  return { ...verdict, message: verdict.message.replace(roomByHand, advice) };
}
