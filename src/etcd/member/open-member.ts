import { join } from 'node:path';
import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { quotaNotices } from '../alarm/quota.ts';
import { type Boot, boot } from '../bootstrap/boot.ts';
import { DataDir } from '../bootstrap/data-dir.ts';
import { checkDataDirKind } from '../bootstrap/data-dir-kind.ts';
import { noteFirstRevision } from '../bootstrap/first-revision.ts';
import { isToBeForced, noteForced } from '../bootstrap/force-once.ts';
import { requireOwnData } from '../bootstrap/own-data.ts';
import { takeOverEtcd } from '../bootstrap/takeover.ts';
import type { Config } from '../config/config.ts';
import { limits } from '../config/limits.ts';
import { membersOf } from '../consensus/replicated-log.ts';
import type { Disk, DiskLock } from '../io/disk.ts';
import { nodeDisk } from '../io/node-disk.ts';
import { unsyncedDisk } from '../io/unsynced-disk.ts';
import { EtcdMetrics } from '../metrics/etcd-metrics.ts';
import { LiveState } from '../state/live-state.ts';
import { PageWaits, processPageFacts } from '../state/page-waits.ts';
import { fileDescriptors, StateMeter } from '../state/state-meter.ts';
import { StorageWatch } from '../storage/storage-watch.ts';
import { clientConnectionsMax } from '../transport/connection-limit.ts';
import { answerRoom } from './answer-room.ts';
import { type MemberAuth, openAuth } from './auth.ts';
import { tryPortsAtFirst } from './listening-trial.ts';
import { walMetrics } from './metrics.ts';
import { NodeMemory } from './process-memory.ts';
import { type MemberSecurity, openSecurity } from './security.ts';

/** A member's files, keys and meters: opened and checked, with nothing running yet. */
export type OpenedMember = {
  readonly config: Config;
  readonly log: Log;
  readonly dir: DataDir;
  readonly lock: DiskLock;
  readonly security: MemberSecurity;
  readonly state: LiveState;
  readonly auth: MemberAuth;
  readonly boot: Boot;
  readonly metrics: EtcdMetrics;
  readonly storage: StorageWatch;
};

/** Locks the data directory, opens the state and the WAL, and checks that they are this member's. */
export async function openMember(config: Config, log: Log): Promise<OpenedMember> {
  clientConnectionsMax(fileDescriptors()?.limit); // Throws before anything is touched.
  const dir = new DataDir(config.dataDir, config.walDir);
  await checkDataDirKind(nodeDisk, dir.root, log);
  const disk = config.isSynced ? nodeDisk : unsyncedDisk(nodeDisk);
  await dir.refuseUnfinished(nodeDisk);
  await tryPortsAtFirst(config, dir, nodeDisk);
  await nodeDisk.makeDir(join(dir.root, 'member'));
  const lock = await nodeDisk.lock(join(dir.root, 'member', 'lock'));
  const { electionTimeoutMs, quotaBytes, holdsClusterVersion } = config;
  const takeover = { dir, disk: nodeDisk, clock: systemClock, log: log.child('takeover') };
  await takeOverEtcd({ ...takeover, electionTimeoutMs, quotaBytes, holdsClusterVersion });
  const isForced = await isToBeForced(dir, config.forceNewClusterOnce, log.child('boot'));
  const metrics = new EtcdMetrics({ isExtensive: config.metrics === 'extensive' });
  const storage = await StorageWatch.open({
    dataDir: dir.root,
    walDir: dir.wal,
    disk,
    clock: systemClock,
    log: log.child('storage'),
    gauge: metrics.disk.storageWarnings,
  });
  const meter = new StateMeter(metrics, systemClock);
  const auth = await openAuth(config.auth);
  const state = await openState({ config, dir, auth, log }, disk, meter);
  const security = await openSecurity(config, log);
  const booted = await boot({
    config: isForced ? { ...config, forceNewCluster: true } : config,
    dir,
    disk,
    state: state.position(),
    dialer: security.dialer,
    clock: systemClock,
    log: log.child('boot'),
    walOptions: {
      segmentsKept: config.walFilesMax,
      isSynced: config.isSynced,
      metrics: walMetrics(metrics, storage),
    },
  });
  if (isForced) await noteForced(dir, config.forceNewClusterOnce);
  await requireOwnData(config, booted, membersOf(state, booted), security.dialer, systemClock);
  state.identify(booted.memberId);
  await noteFirstRevision(state.current, booted);
  auth.simpleTokens.ignoreUpTo(booted.entries.at(-1)?.index ?? booted.snapshotIndex);
  return { config, log, dir, lock, security, state, auth, boot: booted, metrics, storage };
}

/** Opens the state on disk, and defragments it if the flags ask for that. */
async function openState(
  { config, dir, auth, log }: Pick<OpenedMember, 'config' | 'dir' | 'auth' | 'log'>,
  disk: Disk,
  meter: StateMeter,
): Promise<LiveState> {
  for (const { level, message, fields } of quotaNotices(config.quotaSetting)) {
    log[level](message, fields);
  }
  const state: LiveState = await LiveState.open({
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
    answerRoom: answerRoom(new NodeMemory(), process.constrainedMemory(), log),
    waitsForDisk: () => waits.areFrequent,
    compactionBatch: {
      recordsMax: config.compactionBatchLimit,
      rest: (signal, restedMs) =>
        systemClock.after(Math.max(0, config.compactionSleepIntervalMs - restedMs), signal),
    },
    quotaBytes: config.quotaBytes,
    learnersMax: config.learnersMax,
    tokens: auth.simpleTokens,
    meter,
  });
  const facts = processPageFacts(() => state.current.backend.sizeBytes());
  const waits = new PageWaits(systemClock, facts);
  const { defragmentAboveBytes } = config;
  if (defragmentAboveBytes > 0) await state.defragmentAbove(defragmentAboveBytes);
  return state;
}
