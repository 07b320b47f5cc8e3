/** The copies of the data that are left after a lost quorum, and which of them is the newest. */

import type { DataCopy, DataLossStatus, QuorumLossStatus } from '../../api/cluster/recovery.ts';
import { isReplica } from '../../api/cluster/replica.ts';
import { isoSeconds } from '../../api/conditions.ts';
import { logHoleOf } from '../../core/lost-data.ts';
import { backupsOfOwnHistory } from '../../core/restore-advice.ts';
import type { MemberState } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import type { LostQuorum } from './lost-quorum.ts';

/**
 * The recommended copy comes first. Only statuses are read, so that a slow destination cannot delay
 * a recovery. A replica cluster gets what it lacks from its source cluster, so its backups are left
 * out.
 */
export function copiesOf(input: PlanInput, { best, others }: LostQuorum): DataCopy[] {
  const { cluster, state, settings } = input;
  const members = [best, ...others].flatMap((name) =>
    state.members.filter((one) => one.name === name),
  );
  const backups = (isReplica(cluster) ? [] : backupsOfOwnHistory(input)).map(
    ({ name, history, flags }): DataCopy => ({
      name,
      revision: history.revision,
      time: isoSeconds(Date.parse(history.time) || 0),
      restore: settings.advice.restore(cluster, flags),
    }),
  );
  const reach = reachOf(input, members[0]);
  return [
    ...backups.filter(({ revision }) => revision > reach),
    ...members.map((member) => memberCopy(input, member)),
    ...backups.filter(({ revision }) => revision <= reach),
  ];
}

/**
 * The highest revision that a recovery may reach. It also applies the end of the survivor's log,
 * where each entry may add one revision.
 */
function reachOf(input: PlanInput, survivor: MemberState | undefined): number {
  const hole = survivor && logHoleOf(input, survivor);
  if (hole !== undefined) return hole.revision + hole.index - hole.appliedIndex;
  const { revision = 0, raftAppliedIndex = 0 } = survivor?.report ?? {};
  return revision + Math.max(0, (survivor?.logEnd?.index ?? 0) - raftAppliedIndex);
}

/**
 * A member does not know the time of its last write. The copy's time is therefore when the member
 * stopped being ready, or else now.
 */
function memberCopy(input: PlanInput, member: MemberState): DataCopy {
  const [{ cluster, nowMs }, { name, report }] = [input, member];
  const { members = [], recovery } = cluster.status ?? {};
  const known = recovery?.quorumLoss?.copies?.find((one) => one.name === name);
  const recorded = members.find((one) => one.name === name);
  const since = recorded?.phase === 'Ready' ? undefined : recorded?.lastTransitionTime;
  const time = known?.time ?? since ?? isoSeconds(nowMs);
  return { name, revision: (report ?? logHoleOf(input, member))?.revision ?? 0, time };
}

/** The backup that has writes which the survivor lacks, if there is one. */
export function newerBackupOf({ copies }: Pick<QuorumLossStatus, 'copies'>): DataCopy | undefined {
  return copies?.[0]?.restore === undefined ? undefined : copies[0];
}

/** The writes that a recovery gives up. */
export function lostWrites({ lostMembers, hasLogHole }: QuorumLossStatus | DataLossStatus): string {
  return hasLogHole
    ? 'write after the hole in its log'
    : `later write that only ${lostMembers.join(' or ')} had`;
}

/** Such as `EtcdBackupSchedule nightly (revision 90 of 2026-12-23T13:00:00Z)`. */
export function describeCopy({ name, revision, time }: DataCopy): string {
  return `${name} (revision ${revision} of ${time})`;
}
