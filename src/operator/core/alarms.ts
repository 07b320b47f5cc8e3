import type { Cause } from '../api/conditions.ts';
import { defaultQuotaBytes } from '../resources/store-quota.ts';
import type { MemberReport } from './observed.ts';
import type { ClusterState } from './state.ts';

export type RaisedAlarm = {
  readonly memberName: string;
  readonly memberId: bigint;
  readonly alarm: string;
};

/**
 * The distinct alarms that any member reports. One member's alarm blocks the whole cluster and
 * outlasts that member, so all reports are searched.
 */
export function alarmsOf(state: ClusterState): readonly RaisedAlarm[] {
  const found = new Map<string, RaisedAlarm>();
  const add = (memberName: string, memberId: bigint, alarm: string): void => {
    found.set(`${memberName} ${alarm}`, { memberName, memberId, alarm });
  };
  const nameOf = (id: bigint): string => {
    // If no hash has a majority, etcd's corruption check raises its alarm for the ID 0.
    if (id === 0n) return '(unknown)';
    const member = state.members.find((one) => (one.report?.memberId ?? one.listed?.id) === id);
    return member?.name ?? id.toString(16);
  };
  for (const { name, report } of state.members) {
    for (const alarm of report?.alarms ?? []) add(name, report?.memberId ?? 0n, alarm);
    for (const { id, alarm } of alarmsIn(report?.errors ?? [])) add(nameOf(id), id, alarm);
  }
  return [...found.values()];
}

export function isOutOfSpace(state: ClusterState): boolean {
  return alarmsOf(state).some(({ alarm }) => alarm === 'NOSPACE');
}

/** The member ids in CORRUPT alarms, including removed members; 0 if an alarm names no member. */
export function corruptAlarmsOf(state: ClusterState): readonly bigint[] {
  const found = state.members.flatMap(({ report }) => alarmsIn(report?.errors ?? []));
  return [...new Set(found.flatMap(({ id, alarm }) => (alarm === 'CORRUPT' ? id : [])))];
}

/** Status names an alarm as `memberID:<decimal> alarm:<NAME>`, without the ID if it is 0. */
export function alarmsIn(errors: readonly string[]) {
  return errors.flatMap((error) => {
    const [, id = 0, alarm] = /(?:memberID:\s*(\d+)\s+|^\s*)alarm:\s*(\w+)/.exec(error) ?? [];
    return alarm === undefined ? [] : { id: BigInt(id), alarm };
  });
}

/** Why etcd refuses writes although it has a leader; undefined when it does not. */
export function writeBlockingAlarm(state: ClusterState): Cause | undefined {
  const alarms = alarmsOf(state);
  const raisedBy = (wanted: string): string =>
    alarms.flatMap(({ memberName, alarm }) => (alarm === wanted ? [memberName] : [])).join(', ');
  const corrupt = raisedBy('CORRUPT');
  if (corrupt !== '') {
    const message =
      `all requests except reads are refused: alarm CORRUPT, the data of ${corrupt} differs. The stores ` +
      'are being compared: a member that differs from a quorum is replaced';
    return { reason: 'AlarmCorrupt', message };
  }
  const full = raisedBy('NOSPACE');
  if (full === '') return undefined;
  const message = `writes are refused: alarm NOSPACE of ${full}`;
  return { reason: 'AlarmNoSpace', message };
}

/**
 * Whether a quarter of the quota is used. A member without a quota is compared with the default
 * quota.
 */
export function isFilling({ dbSizeInUse, dbSizeQuota = 0 }: MemberReport): boolean {
  return dbSizeInUse > (dbSizeQuota > 0 ? dbSizeQuota : defaultQuotaBytes) / 4;
}
