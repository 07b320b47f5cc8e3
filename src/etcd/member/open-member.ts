import type { Log } from '../../base/log.ts';
import { memoryLimit } from '../../base/system/memory-share.ts';
import { Contention } from '../api/top/contention.ts';
import { boot } from '../bootstrap/boot.ts';
import { withLogHole } from '../bootstrap/cut-log.ts';
import { recordForceToken } from '../bootstrap/force-once.ts';
import { requireOwnData } from '../bootstrap/own-data.ts';
import type { Config } from '../config/config.ts';
import type { Boot } from '../consensus/boot-state.ts';
import { membersOf } from '../consensus/replicated-log.ts';
import { capacityUnder } from '../scheduling/memory-account.ts';
import type { Sharing } from '../scheduling/sharing.ts';
import { createSharing } from '../scheduling/sharing.ts';
import { quotaNotices } from '../state/alarm/quota.ts';
import { readFirstRevision, recordFirstRevision } from '../state/first-revision.ts';
import { LiveState } from '../state/live-state.ts';
import { readLogIdentity, recordLogIdentity } from '../state/log-identity.ts';
import { StateMeter } from '../state/state-meter.ts';
import { CopiedStore } from '../storage/data-dir/copied-store.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import { type Origin, openOrigin } from '../storage/data-dir/origin.ts';
import type { Disk, DiskLock } from '../storage/file-system/disk.ts';
import { unsyncedDisk } from '../storage/file-system/unsynced-disk.ts';
import { StorageMonitor } from '../storage/volume/storage-monitor.ts';
import type { WalOptions } from '../storage/wal/wal.ts';
import { Endings } from '../telemetry/calls/endings.ts';
import { EtcdMetrics } from '../telemetry/metrics/etcd-metrics.ts';
import { type MemberAuth, openAuth } from './auth.ts';
import type { Environment } from './environment.ts';
import { sampleEndings, sampleSharing, walMetrics } from './metrics.ts';
import { NodeMemory } from './process-memory.ts';
import { recoverQuorum } from './recover-quorum.ts';
import { responseMemoryGuard } from './response-memory-guard.ts';
import type { MemberSecurity } from './security.ts';

/** A member's files, keys and meters: opened and checked, with nothing running yet. */
export type OpenedMember = {
  readonly config: Config;
  readonly log: Log;
  readonly environment: Environment;
  readonly dir: DataDir;
  readonly lock: DiskLock;
  readonly security: MemberSecurity;
  readonly state: LiveState;
  readonly auth: MemberAuth;
  readonly boot: Boot;
  readonly origin: Origin;
  readonly copied: CopiedStore;
  readonly metrics: EtcdMetrics;
  readonly storage: StorageMonitor;
  readonly contention: Contention;
};

/**
 * Locks the data directory, opens the state and the WAL, and checks that they are this member's.
 */
export async function openMember(
  config: Config,
  log: Log,
  environment: Environment,
): Promise<OpenedMember> {
  const { clock } = environment;
  const { dir, lock, anchored, security, isForced } = await environment.claim(config, log);
  const ownDisk = anchored ?? environment.disk;
  const disk = config.isSynced ? ownDisk : unsyncedDisk(ownDisk);
  const metrics = new EtcdMetrics({ isExtensive: config.metrics === 'extensive' });
  const storage = await StorageMonitor.open({
    dataDir: dir.root,
    walDir: dir.wal,
    disk,
    clock,
    log: log.child('storage'),
    gauge: metrics.disk.storageWarnings,
    readFacts: (path) => environment.storageFacts(path),
  });
  const meter = new StateMeter(metrics, clock);
  const auth = await openAuth(config.auth, environment, log.child('auth'));
  const contention = new Contention(clock, log.child('sharing'));
  const sharing = openSharing(config, environment, contention, log);
  metrics.beforeScrape(() => sampleSharing(metrics, contention, sharing));
  metrics.beforeScrape(() => sampleEndings(metrics, sharing.endings));
  const state = await openState({ config, dir, auth, log, environment }, disk, meter, sharing);
  const bootOptions = {
    config,
    dir,
    disk,
    dialer: security.dialer,
    clock,
    log: log.child('boot'),
    logIdentity: state.current.backend.read(readLogIdentity),
    isRemoved: (id: bigint) => state.current.membership.isRemoved(id),
    walOptions: walOptionsOf({ config, environment, metrics, storage }),
  };
  if (isForced) {
    await recoverQuorum(state, bootOptions);
    // The logins that were replayed from the log belong to an earlier process.
    auth.simpleTokens.clear();
    await recordForceToken(dir, config.forceNewClusterOnce);
  }
  const origin = await openOrigin({
    dir,
    disk,
    log,
    isJoining: config.initialClusterState === 'existing',
    isForced: config.forceNewCluster && !isForced,
    revision: state.current.store.currentRevision,
    random: environment.random,
  });
  const booted = await boot({ ...bootOptions, state: state.position() }).catch(async (error) => {
    throw await withLogHole(error, bootOptions, state.position(), state.current.store);
  });
  await requireOwnData(config, booted, membersOf(state, booted), security.dialer, clock);
  state.identify(booted.memberId);
  for (const folder of [dir.state, dir.snap, dir.wal]) await anchored?.anchor(folder);
  recordLogIdentity(state.current.backend, booted.wal.metadata);
  await recordFirstRevision(state.current, booted);
  // The revision at which the store began (first-revision.ts) is read only here, so that later
  // damage to its record cannot break the connections to the peers.
  const firstRevision = state.current.backend.read(readFirstRevision);
  auth.simpleTokens.ignoreUpTo(booted.entries.at(-1)?.index ?? booted.snapshotIndex);
  const copied = await CopiedStore.open(dir, disk, () => state.current.backend.dir);
  const opened = { dir, lock, security, state, auth, origin, metrics, storage, contention, copied };
  return { config, log, environment, boot: { ...booted, firstRevision }, ...opened };
}

function walOptionsOf({
  config,
  environment: { clock, limits },
  metrics,
  storage,
}: Pick<OpenedMember, 'config' | 'environment' | 'metrics' | 'storage'>): WalOptions {
  return {
    clock,
    segmentBytes: limits.walSegmentBytes,
    fillStepBytes: limits.walFillStepBytes,
    largeWriteBytes: storage.mayLoseFileSize ? Number.POSITIVE_INFINITY : limits.walLargeWriteBytes,
    segmentsKept: config.walFilesMax,
    isSynced: config.isSynced,
    metrics: walMetrics(metrics, storage),
  };
}

function openSharing(
  config: Config,
  environment: Environment,
  meter: Contention,
  log: Log,
): Sharing {
  const { clock, turns } = environment;
  const threads = config.hasReadThreads ? environment.threads : undefined;
  return createSharing({
    clock,
    atEndOfTurn: turns.atEndOfTurn,
    meter,
    endings: new Endings(log.child('endings'), clock),
    threads: threads && { source: threads, log: log.child('sharing') },
    capacityBytes: capacityUnder(memoryLimit()),
    responseMemoryGuard: responseMemoryGuard(new NodeMemory(), memoryLimit(), log),
  });
}

/** Opens the state on disk, and defragments it if the flags ask for that. */
async function openState(
  {
    config,
    dir,
    auth,
    log,
    environment,
  }: Pick<OpenedMember, 'config' | 'dir' | 'auth' | 'log' | 'environment'>,
  disk: Disk,
  meter: StateMeter,
  sharing: Sharing,
): Promise<LiveState> {
  for (const { level, message, fields } of quotaNotices(config.quotaSetting)) {
    log[level](message, fields);
  }
  const { clock, turns, stores, limits } = environment;
  const state: LiveState = await LiveState.open({
    clock,
    turns,
    stores,
    limits,
    disk,
    dir,
    isSynced: config.isSynced,
    log: log.child('state'),
    leaseTtlSecondsMin: Math.ceil((1.5 * config.electionTimeoutMs) / 1_000),
    leaseCheckpoints: {
      intervalMs: config.gates.LeaseCheckpoint ? limits.leaseCheckpointMs : undefined,
      areStored: config.gates.LeaseCheckpointPersist,
    },
    sharing,
    waitsForDisk: () => waitsForDisk(),
    rereadsHistory: config.gates.CompactHashCheck,
    compactionBatch: {
      recordsMax: config.compactionBatchLimit,
      sleepMs: config.compactionSleepIntervalMs,
      sleep: (ms, signal) => clock.after(ms, signal),
    },
    quotaBytes: config.quotaBytes,
    learnersMax: config.learnersMax,
    tokens: auth.simpleTokens,
    storeCheckMs: config.storeCheckMs,
    meter,
  });
  const waitsForDisk = environment.diskWaits(() => state.current.backend.sizeBytes());
  const { defragmentAboveBytes } = config;
  if (defragmentAboveBytes > 0) await state.defragmentAbove(defragmentAboveBytes);
  return state;
}
