import type { Log } from '../../base/log.ts';
import { unlessDamaged } from '../../proto/errors.ts';
import { AlarmRequest_AlarmAction, AlarmType } from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';
import { asRoot } from '../api/service/access.ts';
import { type ComparisonSettings, type Config, requestTimeoutMs } from '../config/config.ts';
import { ComparisonMonitor } from '../consensus/leader/comparison-monitor.ts';
import { CorruptionChecker } from '../consensus/leader/corruption-checker.ts';
import { CorruptionMonitor } from '../consensus/leader/corruption-monitor.ts';
import { type Leadership, LeaderTasks } from '../consensus/leader/leader-tasks.ts';
import { VersionMonitor } from '../consensus/leader/version-monitor.ts';
import { serverVersions } from '../consensus/peer/peer-client.ts';
import { peerHashes, reachPeers } from '../consensus/peer/peer-hashes.ts';
import type { ReplicatedLog } from '../consensus/replicated-log.ts';
import { versionForPeers, versionText } from '../state/membership/etcd-version.ts';
import type { Member } from '../state/membership/member.ts';
import { isStorageBehind, updateStorageVersion } from '../state/membership/storage-version.ts';
import {
  readComparisonRecord,
  writeComparisonRecord,
} from '../storage/data-dir/comparison-record.ts';
import { comparedHash, comparedUsers } from './compared-state.ts';
import { sampleComparison } from './metrics.ts';
import type { OpenedMember } from './open-member.ts';

/** A member's background work. Most of it runs only while the member leads; see `leader/`. */
export class BackgroundTasks {
  readonly #all: readonly { start(): void; stop(): void }[];
  readonly #comparison: ComparisonMonitor | undefined;
  readonly #stopping = new AbortController();

  constructor(member: OpenedMember, replicatedLog: ReplicatedLog) {
    const duties = createLeaderDuties(member, replicatedLog);
    const versions = createVersionMonitor(member, replicatedLog);
    const corruption = createCorruptionMonitor(member, replicatedLog, this.#stopping.signal);
    this.#all = [duties, versions, corruption];
    this.#comparison = createComparisonMonitor(member, replicatedLog, this.#stopping.signal);
    replicatedLog.on('leadershipStarted', () => {
      duties.leadershipStarted();
      versions.leadershipStarted();
    });
    replicatedLog.on('leadershipEnded', () => duties.leadershipEnded());
  }

  start(): void {
    for (const duty of this.#all) duty.start();
    void this.#comparison?.run();
  }

  stop(): void {
    for (const duty of this.#all) duty.stop();
    this.#stopping.abort();
  }
}

function createLeaderDuties(member: OpenedMember, replicatedLog: ReplicatedLog): LeaderTasks {
  const { config, state, metrics, log } = member;
  return new LeaderTasks({
    ...leadershipOf(member, replicatedLog),
    clock: member.environment.clock,
    log: log.child('leader'),
    leases: () => state.current.lessor,
    appliedIndex: () => state.current.applier.appliedIndex,
    isStalled: () => replicatedLog.loop.health.isStalled,
    ensureLeadership: () => replicatedLog.loop.ensureLeadership(),
    currentRevision: () => state.current.store.currentRevision,
    isReplica: () => state.current.replica.isActive,
    electionTimeoutMs: config.electionTimeoutMs,
    requestTimeoutMs: requestTimeoutMs(config),
    autoCompaction: config.autoCompaction,
    onLeaseExpired: (count) => metrics.server.leaseExpired.inc(count),
  });
}

function createVersionMonitor(member: OpenedMember, replicatedLog: ReplicatedLog): VersionMonitor {
  const { config, boot, state, security } = member;
  const log = member.log.child('version');
  const clusterVersion = (): string | undefined => state.current.membership.clusterVersion;
  if (config.holdsClusterVersion) {
    log.info("holding the cluster's version until no member runs with --hold-cluster-version", {
      'cluster-version': clusterVersion() ?? 'not_decided',
    });
  }
  return new VersionMonitor({
    ...leadershipOf(member, replicatedLog),
    clock: member.environment.clock,
    log,
    downgradeCheckMs: config.downgradeCheckMs,
    serverVersions: () => {
      const version = versionForPeers(config.holdsClusterVersion, clusterVersion());
      const self = { id: boot.memberId, version };
      return serverVersions(
        self,
        replicatedLog.members(),
        security.dialer,
        member.environment.clock,
      );
    },
    clusterVersion,
    downgrade: () => state.current.membership.downgrade,
    followClusterVersion: (cluster) => {
      const { backend } = state.current;
      if (!unlessDamaged(() => backend.read((txn) => isStorageBehind(txn, cluster)))) return;
      backend.write((txn) => updateStorageVersion(txn, cluster));
      log.info('updated storage version', { 'new-storage-version': versionText(cluster) });
    },
  });
}

/** A leader's own proposals are made as root. */
function leadershipOf({ state }: OpenedMember, replicatedLog: ReplicatedLog): Leadership {
  const { loop } = replicatedLog;
  return {
    isLeader: () => replicatedLog.isLeader(),
    term: () => loop.term,
    proposeAsLeader: async (request, term) => {
      const { ID } = request.leaseRevoke ?? {};
      const checked =
        ID === undefined ? ID : state.current.store.checkWrite({ leaseRevoke: { ID } });
      if (checked !== undefined) await checked;
      return await loop.proposeAsLeader(asRoot(state.current.auth, request), term);
    },
  };
}

function createCorruptionMonitor(
  opened: OpenedMember,
  replicatedLog: ReplicatedLog,
  stopping: AbortSignal,
): CorruptionMonitor {
  const { config, boot } = opened;
  const { loop } = replicatedLog;
  const log = opened.log.child('corruption');
  return new CorruptionMonitor({
    memberId: boot.memberId,
    clock: opened.environment.clock,
    log,
    isLeader: () => replicatedLog.isLeader(),
    periodicMs: config.corruptCheckMs,
    compactHashMs: config.gates.CompactHashCheck ? config.compactHashCheckMs : undefined,
    checks: checkerOf(opened, {
      members: () => replicatedLog.members(),
      stopping,
      raiseAlarm: (member) => raiseAlarm(replicatedLog, log, member),
      readBarrier: () => loop.readBarrier(stopping),
    }),
  });
}

function createComparisonMonitor(
  opened: OpenedMember,
  replicatedLog: ReplicatedLog,
  stopping: AbortSignal,
): ComparisonMonitor | undefined {
  const { config, boot, state, dir, copied, security, environment, metrics, log: parent } = opened;
  const settings = comparisonSettingsOf(config);
  if (settings === undefined) return undefined;
  const { clock, disk } = environment;
  const log = parent.child('corruption');
  const common = {
    memberId: boot.memberId,
    clock,
    log,
    stopping,
    requestTimeoutMs: requestTimeoutMs(config),
    members: () => replicatedLog.members(),
  };
  const monitor = new ComparisonMonitor({
    ...common,
    settings,
    copied,
    isLoading: () => state.loading !== undefined,
    isLeader: () => replicatedLog.isLeader(),
    reachPeers: () => reachPeers({ ...common, clusterId: boot.clusterId, dialer: security.dialer }),
    store: () => state.current.store,
    storeBytes: () => state.current.backend.sizeBytes(),
    hash: (revision, signal) => comparedHash(opened, revision, signal),
    users: () => comparedUsers(opened),
    lastCompaction: () => {
      const last = state.current.store.compactionHashes().at(-1);
      return last && { ...last, isCopy: copied.isCopy };
    },
    hasAlarm: () => state.current.alarms.has(AlarmType.CORRUPT),
    raiseAlarm: (member) => raiseAlarm(replicatedLog, log, member),
    readRecord: () => readComparisonRecord(dir, disk),
    writeRecord: (record) => writeComparisonRecord(dir, disk, record),
  });
  metrics.beforeScrape(() => sampleComparison(metrics, monitor.record));
  return monitor;
}

/**
 * If only etcd's corruption checks are enabled, a member whose store was copied from another member
 * must still compare it with the others. Otherwise that member would never count towards the
 * majority that is needed after those checks have raised a CORRUPT alarm.
 */
function comparisonSettingsOf(config: Config): ComparisonSettings | undefined {
  const { comparison, corruptCheckMs, gates, compactHashCheckMs: checkMs } = config;
  if (comparison !== undefined || !(corruptCheckMs > 0 || gates.CompactHashCheck))
    return comparison;
  return { intervalMs: 24 * 3_600_000, checkMs, isPeriodic: false, followsCompactions: false };
}

function raiseAlarm({ loop }: ReplicatedLog, log: Log, memberID: bigint): void {
  const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID, alarm: AlarmType.CORRUPT };
  loop.propose({ alarm }).catch((error: unknown) => {
    log.warn('failed to raise an alarm', { 'member-id': formatId(memberID), error });
  });
}

/**
 * Runs the InitialCorruptCheck, if enabled, before a restarted member serves or votes. Throws if
 * its store differs from that of a reachable peer.
 */
export async function runInitialCorruptCheck(member: OpenedMember): Promise<void> {
  const { config, boot, state } = member;
  if (!boot.isRestart || !config.gates.InitialCorruptCheck || state.loading !== undefined) return;
  const checker = checkerOf(member, {
    members: () => state.current.membership.members(),
    stopping: new AbortController().signal,
    raiseAlarm: () => {},
    readBarrier: async () => {},
  });
  try {
    await checker.initialCheck();
  } catch (error) {
    member.log.error('checkInitialHashKV failed', { error });
    throw error;
  }
}

type Actions = {
  readonly members: () => readonly Member[];
  readonly stopping: AbortSignal;
  readonly raiseAlarm: (member: bigint) => void;
  readonly readBarrier: () => Promise<void>;
};

function checkerOf(member: OpenedMember, actions: Actions): CorruptionChecker {
  const { config, boot, state, security } = member;
  const { memberId, clusterId } = boot;
  const common = {
    memberId,
    requestTimeoutMs: requestTimeoutMs(config),
    log: member.log.child('corruption'),
    ...actions,
  };
  const asking = { ...common, clusterId, dialer: security.dialer, clock: member.environment.clock };
  return new CorruptionChecker({
    ...common,
    hash: (revision) => state.current.store.hashKv(revision),
    isCopy: () => member.copied.isCopy,
    compactionHashes: () => state.current.store.compactionHashes(),
    peerHashes: (revision) => peerHashes(asking, revision),
  });
}
