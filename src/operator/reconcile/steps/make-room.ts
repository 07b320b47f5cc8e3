import type { Action } from '../../model/action.ts';
import { timeOf } from '../../model/defragmentation.ts';
import { isGuarded } from '../../model/guarded-members.ts';
import { reconcileLimits } from '../../model/limits.ts';
import type { StepOutcome } from '../../model/outcome.ts';
import { via } from '../../model/picture.ts';
import type { PlanInput } from '../../model/step.ts';
import { commonRevision, hasRoom } from '../../model/store-room.ts';
import { alarmsOf } from '../../status/alarms.ts';
import { event, waitFor } from '../member-changes.ts';

/**
 * Remedies a NOSPACE alarm, which stops all writes and which etcd never clears itself. If the spec
 * asks for it, the step compacts to the revision that all members have applied, and disarms the
 * alarm once there is room. No revision is compacted twice, so if that is not enough, later steps
 * still run and may grow the volumes.
 */
export function makeRoom(input: PlanInput): StepOutcome {
  const { cluster, picture, nowMs } = input;
  if (cluster.spec.maintenance?.nospace !== 'Remediate' || isGuarded(input)) {
    return { then: 'continue' };
  }
  const alarms = alarmsOf(picture);
  const full = alarms.filter(({ alarm }) => alarm === 'NOSPACE');
  if (full.length === 0 || alarms.some(({ alarm }) => alarm === 'CORRUPT')) {
    return { then: 'continue' };
  }
  const { compactedRevision = 0, compactedTime, disarmedTime } = cluster.status?.maintenance ?? {};
  const since = (time: string | undefined): number => nowMs - (timeOf(time) ?? -Infinity);
  const able = via(picture);
  if (hasRoom(picture)) {
    if (since(disarmedTime) < reconcileLimits.roomPauseMs) return { then: 'continue' };
    const names = full.map(({ memberName }) => memberName).join(', ');
    const disarm = full.map(
      ({ memberName, memberId }): Action => ({
        kind: 'disarm-alarm',
        memberName,
        memberId,
        via: able,
      }),
    );
    const message = `there is room again: disarmed the alarm NOSPACE of ${names}`;
    const actions = [...disarm, event('Normal', 'AlarmDisarmed', message)];
    return { then: 'act', reason: 'MakingRoom', actions };
  }
  const available = cluster.status?.conditions.find(({ type }) => type === 'Available');
  const isRecorded = available?.reason === 'AlarmNoSpace';
  if (!isRecorded || since(available.lastTransitionTime) < reconcileLimits.watchersMs) {
    return waitFor('MakingRoom', 'watchers are given time to read what was written last');
  }
  if (since(compactedTime) < reconcileLimits.compactionMs) {
    return waitFor('MakingRoom', `removing what was before revision ${compactedRevision}`);
  }
  const revision = commonRevision(picture);
  const isTooSoon = since(compactedTime) < reconcileLimits.roomPauseMs;
  // A lower revision does not count as compacted: the cluster was restored from a backup.
  if (revision === compactedRevision || isTooSoon) return { then: 'continue' };
  const message = `the store is full: removed old versions of keys before revision ${revision}`;
  return {
    then: 'act',
    reason: 'MakingRoom',
    actions: [{ kind: 'compact', revision, via: able }, event('Warning', 'Compacted', message)],
  };
}
