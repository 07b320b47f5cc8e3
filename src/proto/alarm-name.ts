import { AlarmType } from './generated/etcdserverpb.ts';

/** A later etcd may have alarms that this one does not know. */
export function alarmName(alarm: number, unknown = 'UNKNOWN'): string {
  return Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? unknown;
}
