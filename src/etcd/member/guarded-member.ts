import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { AlarmRequest_AlarmAction, AlarmType } from '../../proto/generated/etcdserverpb.ts';
import type { PeerTransport } from '../consensus/peer/transport.ts';
import type { ReplicatedLog } from '../consensus/replicated-log.ts';
import { dataName } from '../storage/backend/lmdb/prepare-file.ts';
import { type GuardedMember, VolumeGuard } from '../storage/volume/volume-guard.ts';
import type { OpenedMember } from './open-member.ts';

/** The grace period after startup, in which an unconnected peer does not count as down. */
const connectingMs = 10_000;

/** Connects the guard of the volumes to a member. Undefined if its volumes cannot be measured. */
export function createVolumeGuard(
  { config, dir, state, boot, environment, log }: OpenedMember,
  replicatedLog: ReplicatedLog,
  peers: PeerTransport,
): VolumeGuard | undefined {
  const { volumeSpace, disk, clock } = environment;
  if (volumeSpace === undefined) return undefined;
  const { memberId: memberID } = boot;
  const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID, alarm: AlarmType.NOSPACE };
  const connectedAtMs = clock.monotonicMs() + connectingMs;
  const isReached = (id: bigint): boolean =>
    peers.activeSinceMs(id) !== undefined || clock.monotonicMs() < connectedAtMs;
  const member: GuardedMember = {
    dataDir: dir.root,
    walDir: config.walDir === '' ? undefined : dir.wal,
    quotaBytes: config.quotaBytes,
    spaceOf: volumeSpace,
    fileBytes: async () => (await stat(join(state.current.backend.dir, dataName))).size,
    inUseBytes: () => state.current.backend.sizeInUseBytes(),
    revision: () => state.current.store.currentRevision,
    proposedBytes: () => replicatedLog.proposals.pendingBytes,
    hasAlarm: () =>
      state.current.alarms.list(AlarmType.NOSPACE).some((it) => it.memberID === memberID),
    mayRaiseAlarm: async () =>
      !replicatedLog.loop.isLearner && !(await dir.hasReceivedDatabase(disk)),
    isDispensable: () => {
      const voters = replicatedLog.members().filter(({ isLearner }) => !isLearner);
      const reached = voters.filter(({ id }) => id !== memberID && isReached(id));
      return reached.length > voters.length / 2;
    },
    raiseAlarm: () => replicatedLog.loop.propose({ alarm }),
    releaseLog: () => boot.wal.releaseUnneeded(),
    defragment: () => state.defragment(),
    releaseCopy: () => state.releaseCopy(),
  };
  return new VolumeGuard(member, clock, log.child('storage'));
}
