import type { Log } from '../../base/log.ts';
import { outageReasons } from '../../base/reports/outage.ts';
import { AlarmType } from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';
import { servedEtcdVersion } from '../../version.ts';
import type { Contention } from '../api/top/contention.ts';
import type { Config } from '../config/config.ts';
import { type GateName, gateStage } from '../config/feature-gates.ts';
import type { LeaderFailureDetector } from '../consensus/leader-failure-detector.ts';
import type { ReplicatedLog } from '../consensus/replicated-log.ts';
import type { Sharing } from '../scheduling/sharing.ts';
import type { LiveState } from '../state/live-state.ts';
import { fileDescriptors } from '../state/state-meter.ts';
import type { WatchHub } from '../state/watch/watch-hub.ts';
import type { ComparisonRecord } from '../storage/data-dir/comparison-record.ts';
import type { StorageMonitor } from '../storage/volume/storage-monitor.ts';
import type { Endings } from '../telemetry/calls/endings.ts';
import type { EtcdMetrics } from '../telemetry/metrics/etcd-metrics.ts';
import { sampleReplica } from '../telemetry/metrics/replica-metrics.ts';
import { MemberTiming } from '../telemetry/timing/request-timing.ts';
import type { RequestTiming } from '../telemetry/timing/timing.ts';
import type { Environment } from './environment.ts';
import { NodeMemory } from './process-memory.ts';

type Sampled = {
  readonly config: Config;
  readonly metrics: EtcdMetrics;
  readonly state: LiveState;
  readonly environment: Environment;
};

/** Registers gauges that are sampled at each scrape and cost nothing in between. */
export function sampleBeforeScrapes(
  { config, metrics, state, environment: { clock } }: Sampled,
  replicatedLog: ReplicatedLog,
  hub: WatchHub,
): void {
  const { loop } = replicatedLog;
  metrics.server.version.set({ server_version: servedEtcdVersion }, 1);
  metrics.server.id.set({ server_id: formatId(loop.memberId) }, 1);
  metrics.server.quotaBytes.set(config.quotaShownBytes);
  for (const [name, on] of Object.entries(config.gates)) {
    const stage = gateStage(name as GateName);
    metrics.server.featureEnabled.set({ name, stage }, on ? 1 : 0);
  }
  metrics.beforeScrape(() => {
    sampleServer(metrics, state, replicatedLog);
    if (loop.failureDetector !== undefined) sampleFailureDetector(metrics, loop.failureDetector);
    sampleProcess(metrics);
    sampleStore(metrics, state, hub);
    const { replica, store } = state.current;
    const record = replica.recordAt(clock.monotonicMs());
    sampleReplica(metrics.replica, record, store.currentRevision, clock.wallMs());
  });
}

export function sampleSharing(
  { server }: EtcdMetrics,
  contention: Contention,
  { memory, scheduler: { threads } }: Sharing,
): void {
  const { queueWaitSeconds, queueLongWaits, queueRefusals } = server;
  for (const counter of [queueWaitSeconds, queueLongWaits, queueRefusals]) counter.reset();
  for (const [resource, { waitedMs, longWaits, refused }] of Object.entries(contention.totals)) {
    queueWaitSeconds.inc({ resource }, waitedMs / 1_000);
    queueLongWaits.inc({ resource }, longWaits);
    queueRefusals.inc({ resource }, refused);
  }
  setTotal(server.longSlices, contention.longSlices);
  server.readThreads.set(threads?.count ?? 0);
  setTotal(server.readThreadSlices, threads?.totals.slices ?? 0);
  setTotal(server.readThreadFailures, threads?.totals.failures ?? 0);
  server.clientBytes.set(memory.heldBytes);
  server.clientCapacityBytes.set(memory.capacityBytes);
}

export function sampleEndings({ server }: EtcdMetrics, { totals }: Endings): void {
  server.endings.reset();
  for (const [reason, total] of Object.entries(totals)) server.endings.inc({ reason }, total);
}

export function sampleComparison({ server }: EtcdMetrics, record: ComparisonRecord): void {
  server.membersEqualSeconds.set(record.equalAtMs === 0 ? undefined : record.equalAtMs / 1_000);
  server.memberDiffers.reset();
  for (const id of record.differing) server.memberDiffers.set({ server_id: formatId(id) }, 1);
}

function sampleFailureDetector({ server }: EtcdMetrics, watch: LeaderFailureDetector): void {
  server.leaderSuspicions.reset();
  server.leadersForgotten.reset();
  for (const reason of ['refused', 'silent'] as const) {
    server.leaderSuspicions.inc({ reason }, watch.suspected[reason]);
    server.leadersForgotten.inc({ reason }, watch.forgotten[reason]);
  }
  const { suspicionTimeoutMs } = watch;
  server.leaderPatienceSeconds.set(
    Number.isFinite(suspicionTimeoutMs) ? suspicionTimeoutMs / 1_000 : 0,
  );
}

function sampleServer(
  metrics: EtcdMetrics,
  state: LiveState,
  { loop, proposals }: ReplicatedLog,
): void {
  const { server, network } = metrics;
  const status = loop.status();
  server.hasLeader.set(status.leader === 0n ? 0 : 1);
  server.isLeader.set(status.role === 'leader' ? 1 : 0);
  server.isLearner.set(status.isLearner ? 1 : 0);
  const { outage } = loop.health;
  for (const cause of Object.keys(outageReasons)) {
    server.outageSeconds.set({ cause }, outage?.cause === cause ? outage.forMs / 1_000 : 0);
  }
  server.storeDamaged.set(state.damage.finding === undefined ? 0 : 1);
  server.proposalsCommitted.set(status.commitIndex);
  server.logLastIndex.set(status.lastIndex);
  server.logLastTerm.set(status.lastTerm);
  server.proposalsApplied.set(status.appliedIndex);
  server.proposalsPending.set(proposals.pendingCount);
  setTotal(server.proposalsFailed, proposals.failedCount);
  setTotal(server.slowReadIndexes, loop.readCounts.slow);
  setTotal(server.readIndexesFailed, loop.readCounts.failed);
  setTotal(server.heartbeatSendFailures, loop.lateHeartbeats);
  const { membership, alarms } = state.current;
  server.clusterVersion.reset();
  const setVersion = (version: string, value: number): void => {
    const [major, minor] = version.split('.');
    server.clusterVersion.set({ cluster_version: `${major}.${minor}` }, value);
  };
  for (const former of membership.formerVersions) setVersion(former, 0);
  if (membership.clusterVersion !== undefined) setVersion(membership.clusterVersion, 1);
  server.voters.reset();
  for (const { id, isLearner } of membership.members()) {
    if (!isLearner) server.voters.set({ server_id: formatId(id) }, 1);
  }
  server.alarms.reset();
  for (const { memberID, alarm } of alarms.list()) {
    const name = Object.entries(AlarmType).find(([, value]) => value === alarm)?.[0] ?? 'NONE';
    server.alarms.set({ server_id: formatId(memberID), alarm_type: name }, 1);
  }
  network.knownPeers.reset();
  const setKnown = (id: bigint, value: number): void =>
    network.knownPeers.set({ Local: formatId(loop.memberId), Remote: formatId(id) }, value);
  // As in etcd, a member counts itself.
  for (const { id } of membership.members()) setKnown(id, 1);
  for (const id of membership.removedIds()) setKnown(id, 0);
}

function sampleStore(metrics: EtcdMetrics, state: LiveState, hub: WatchHub): void {
  const { backend, store, lessor, auth } = state.current;
  metrics.store.dbSizeBytes.set(backend.sizeBytes());
  metrics.store.dbSizeInUseBytes.set(backend.sizeInUseBytes());
  metrics.store.openReads.set(backend.pinCount);
  metrics.store.keys.set(store.keyCount ?? Number.NaN);
  metrics.store.authRevision.set(auth.revision);
  metrics.store.currentRevision.set(store.currentRevision);
  metrics.store.compactRevision.set(store.compactRevision);
  setTotal(metrics.store.ranges, store.counts.ranges);
  setTotal(metrics.store.puts, store.counts.puts);
  setTotal(metrics.store.deletes, store.counts.deletes);
  setTotal(metrics.store.txns, store.counts.txns);
  metrics.store.putBytes.set(store.counts.putBytes);
  setTotal(metrics.store.leasesGranted, lessor.counts.granted);
  setTotal(metrics.store.leasesRevoked, lessor.counts.revoked);
  setTotal(metrics.store.leasesRenewed, lessor.counts.renewed);
  setTotal(metrics.store.events, hub.eventsSent);
  const { streams, synced, catchingUp } = hub.counts;
  metrics.store.watchStreams.set(streams);
  metrics.store.watchers.set(synced + catchingUp);
  metrics.store.slowWatchers.set(catchingUp);
}

function sampleProcess({ server }: EtcdMetrics): void {
  const { anonymousBytes, limitBytes = 0 } = new NodeMemory().sample();
  server.anonymousBytes.set(anonymousBytes);
  server.memoryLimitBytes.set(limitBytes);
  const files = fileDescriptors();
  if (files === undefined) return;
  server.filesOpen.set(files.used);
  server.filesMax.set(files.limit);
}

type Total = { reset(): void; inc(by: number): void };

/** Sets a counter from a total that the hot path keeps as a plain number. */
function setTotal(counter: Total, total: number): void {
  counter.reset();
  counter.inc(total);
}

/** Reports WAL writes and syncs to the metrics and to the monitor that warns of a slow disk. */
export function walMetrics(metrics: EtcdMetrics, storage: StorageMonitor) {
  const { walFsyncSeconds, walWriteBytes, walWriteSeconds } = metrics.disk;
  return {
    onFsync: (seconds: number) => {
      walFsyncSeconds.observe(seconds);
      storage.noteSync(seconds);
    },
    onWrite: (bytes: number, seconds: number) => {
      walWriteBytes.inc(bytes);
      walWriteSeconds.observe(seconds);
    },
  };
}

/** Creates the request timer with the member's thresholds. */
export function requestTiming(
  config: Config,
  metrics: EtcdMetrics,
  { clock, random }: Environment,
  log: Log,
): RequestTiming {
  return new MemberTiming({
    metrics: metrics.server,
    clock,
    random,
    log: log.child('requests'),
    warnApplyMs: config.warningApplyDurationMs,
    warnCallMs: config.warningUnaryRequestDurationMs,
    logsEachCall: config.log.level === 'debug',
  });
}
