import { emptyBytes } from '../../../base/bytes.ts';
import {
  type AlarmMember,
  AlarmType,
  decodeAlarmMember,
  encodeAlarmMember,
} from '../../../proto/generated/etcdserverpb.ts';
import type { ReadTxn, WriteTxn } from '../../storage/backend/backend.ts';

/** The replicated set of alarms by member. An alarm stays active until it is disarmed. */
export class AlarmStore {
  readonly #alarms = new Map<string, AlarmMember>();

  static load(txn: ReadTxn): AlarmStore {
    const store = new AlarmStore();
    for (const [key] of txn.range('alarm', emptyBytes, undefined)) {
      const alarm = decodeAlarmMember(key);
      store.#alarms.set(nameOf(alarm), alarm);
    }
    return store;
  }

  /** Lists alarms sorted by type, then by member; `type` NONE lists all. */
  list(type: AlarmType = AlarmType.NONE): readonly AlarmMember[] {
    return [...this.#alarms.values()]
      .filter(({ alarm }) => type === AlarmType.NONE || alarm === type)
      .sort((a, b) => a.alarm - b.alarm || (a.memberID < b.memberID ? -1 : 1));
  }

  has(type: AlarmType): boolean {
    for (const { alarm } of this.#alarms.values()) if (alarm === type) return true;
    return false;
  }

  /** Activation is idempotent. */
  activate(txn: WriteTxn, memberID: bigint, alarm: AlarmType): AlarmMember {
    const raised: AlarmMember = { memberID, alarm };
    this.#alarms.set(nameOf(raised), raised);
    txn.put('alarm', encodeAlarmMember(raised), emptyBytes);
    return raised;
  }

  /** undefined when there was no such alarm. */
  deactivate(txn: WriteTxn, memberID: bigint, alarm: AlarmType): AlarmMember | undefined {
    const lowered: AlarmMember = { memberID, alarm };
    if (!this.#alarms.delete(nameOf(lowered))) return undefined;
    txn.delete('alarm', encodeAlarmMember(lowered));
    return lowered;
  }
}

function nameOf({ memberID, alarm }: AlarmMember): string {
  return `${alarm}/${memberID}`;
}
