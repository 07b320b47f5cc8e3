import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { quotaNotices } from '../alarm/quota.ts';
import type { Boot } from '../bootstrap/booted.ts';
import type { DataDir } from '../bootstrap/data-dir.ts';
import type { Config } from '../config/config.ts';
import { limits } from '../config/limits.ts';
import type { Disk } from '../io/disk.ts';
import type { Member } from '../membership/member.ts';
import { LiveState } from '../state/live-state.ts';
import { PageWaits } from '../state/page-waits.ts';
import type { StateMeter } from '../state/state-meter.ts';
import type { MemberAuth } from './auth.ts';

export type OpenStateParts = {
  readonly config: Config;
  readonly dir: DataDir;
  readonly disk: Disk;
  readonly auth: MemberAuth;
  readonly meter: StateMeter;
  readonly log: Log;
};

/** The member's state as it is on disk, made smaller first where the flags ask for it. */
export async function openState(parts: OpenStateParts): Promise<LiveState> {
  const { config, dir, disk, auth, meter, log } = parts;
  for (const { level, message, fields } of quotaNotices(config.quotaSetting)) {
    log[level](message, fields);
  }
  const waits = new PageWaits(systemClock);
  const state = await LiveState.open({
    dir,
    disk,
    isSynced: config.isSynced,
    clock: systemClock,
    log: log.child('state'),
    leaseTtlSecondsMin: Math.ceil((1.5 * config.electionTimeoutMs) / 1_000),
    leaseCheckpoints: {
      intervalMs: config.gates.LeaseCheckpoint ? limits.leaseCheckpointMs : undefined,
      areStored: config.gates.LeaseCheckpointPersist,
    },
    waitsForDisk: () => waits.areFrequent,
    compactionBatch: {
      recordsMax: config.compactionBatchLimit,
      rest: (signal) => systemClock.after(config.compactionSleepIntervalMs, signal),
    },
    quotaBytes: config.quotaBytes,
    learnersMax: config.learnersMax,
    tokens: auth.simpleTokens,
    meter,
  });
  const { defragmentAboveBytes } = config;
  if (defragmentAboveBytes > 0) await state.defragmentAbove(defragmentAboveBytes);
  return state;
}

/** Before the first log entry or snapshot came, a joining member knows the others from its peers. */
export function membersOf(state: LiveState, { knownMembers }: Boot): readonly Member[] {
  const members = state.current.membership.members();
  return members.length > 0 ? members : knownMembers;
}
