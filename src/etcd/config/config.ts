import {
  formatGoDuration,
  type Parsed,
  parsed,
  parseGoDurationMs,
  refused,
} from '../../base/text/go-values.ts';
import { adjustNumbers } from './adjusted-numbers.ts';
import { type AuditSettings, readAuditSettings } from './audit-settings.ts';
import { type AuthSettings, authWarnings, readAuthSettings } from './auth-settings.ts';
import { advertiseDefaultHost } from './default-host.ts';
import {
  type DiscoverySettings,
  discoveryProblem,
  initialClusterOf,
  readDiscovery,
} from './discovery-settings.ts';
import { type FeatureGates, isGateSet, readGates } from './feature-gates.ts';
import { defaultInitialCluster } from './flag-table.ts';
import { limits } from './limits.ts';
import { type LogSettings, logLevelProblem, readLogSettings } from './log-settings.ts';
import type { Settings } from './settings.ts';
import {
  listenerProblem,
  readSecurity,
  type Security,
  securityProblem,
  securityWarnings,
} from './tls-settings.ts';
import { readTracing, type TracingSettings, tracingProblem } from './tracing-settings.ts';
import {
  advertiseProblem,
  bindProblem,
  type MemberUrl,
  type NamedPeerUrls,
  parseInitialCluster,
} from './urls.ts';

export type ComparisonSettings = {
  /** The time between two comparisons of whole stores. */
  readonly intervalMs: number;
  /** The time between two checks of whether a comparison is due. */
  readonly checkMs: number;
  readonly isPeriodic: boolean;
  readonly followsCompactions: boolean;
};

/** Everything a member needs to know before it starts. Checked once, then frozen. */
export type Config = {
  readonly name: string;
  readonly dataDir: string;
  /** Empty when the WAL is inside `dataDir`. */
  readonly walDir: string;
  readonly listenPeerUrls: readonly MemberUrl[];
  readonly listenClientUrls: readonly MemberUrl[];
  readonly listenMetricsUrls: readonly MemberUrl[];
  /** SO_REUSEPORT on the ports of clients and members. */
  readonly sharesPorts: boolean;
  readonly initialAdvertisePeerUrls: readonly string[];
  readonly advertiseClientUrls: readonly string[];
  readonly initialCluster: readonly NamedPeerUrls[];
  readonly initialClusterState: 'new' | 'existing';
  readonly initialClusterToken: string;
  readonly discovery: DiscoverySettings;
  /** Starts a one-member cluster from this member's data. */
  readonly forceNewCluster: boolean;
  /** Like `forceNewCluster`, but only once for each distinct value; '' disables it. */
  readonly forceNewClusterOnce: string;
  readonly forceNewClusterBumpFrom: number;
  readonly forceNewClusterCutsLog: boolean;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  /** Whole heartbeats per election timeout, rounded down. */
  readonly electionTimeoutTicks: number;
  readonly initialElectionTickAdvance: boolean;
  readonly preVote: boolean;
  readonly failsOverFast: boolean;
  readonly hasReadThreads: boolean;
  readonly hasMemoryController: boolean;
  /** The path of the quota file, or '' if there is none. */
  readonly prefixQuotaFile: string;
  /**
   * How long a member keeps serving after it is told to stop. With 0 it stops at once, like etcd.
   */
  readonly shutdownDelayMs: number;
  /** How long /readyz waits for a quorum; 0 leaves that to the read's own timeout. */
  readonly readyzTimeoutMs: number;
  readonly drainsWhenUnhealthy: boolean;
  readonly strictReconfigCheck: boolean;
  readonly learnersMax: number;
  readonly snapshotCount: number;
  readonly snapshotCatchUpEntries: number;
  readonly walFilesMax: number;
  readonly requestBytesMax: number;
  readonly txnOpsMax: number;
  readonly concurrentStreamsMax: number;
  readonly keepalive: KeepaliveSettings;
  /** How long a read or write on a peer connection may stall. */
  readonly peerReadTimeoutMs: number;
  readonly peerWriteTimeoutMs: number;
  /** Undefined if there is no quota. */
  readonly quotaBytes: number | undefined;
  /** The quota as given; 0 means the default. */
  readonly quotaSetting: number;
  /** The quota as etcd reports it; negative means no quota. */
  readonly quotaShownBytes: number;
  /** The store is defragmented at startup if it has this much free space; 0 disables that. */
  readonly defragmentAboveBytes: number;
  /** When false, writes are not synced and a power loss can lose data. */
  readonly isSynced: boolean;
  readonly autoCompaction: AutoCompaction;
  readonly compactionBatchLimit: number;
  readonly compactionSleepIntervalMs: number;
  readonly watchProgressNotifyIntervalMs: number;
  readonly warningApplyDurationMs: number;
  readonly downgradeCheckMs: number;
  readonly holdsClusterVersion: boolean;
  /** The interval between full corruption checks; 0 disables them. */
  readonly corruptCheckMs: number;
  readonly compactHashCheckMs: number;
  readonly storeCheckMs: number;
  /** Undefined without `--compare-members-time`. */
  readonly comparison: ComparisonSettings | undefined;
  readonly gates: FeatureGates;
  readonly warningUnaryRequestDurationMs: number;
  readonly metrics: 'basic' | 'extensive';
  /** Undefined if requests are not traced. */
  readonly tracing: TracingSettings | undefined;
  /** The server's command line, kept for diagnostics. */
  readonly commandLine: readonly string[];
  readonly security: Security;
  readonly http: HttpSettings;
  readonly auth: AuthSettings;
  readonly log: LogSettings;
  readonly audit: AuditSettings | undefined;
};

/** Keepalive settings, in milliseconds, which tell idle client connections from dead ones. */
export type KeepaliveSettings = {
  /** The minimum interval between a client's pings. */
  readonly clientPingMsMin: number;
  /** The idle time before the server pings, and the timeout for the reply. */
  readonly intervalMs: number;
  readonly timeoutMs: number;
};

/** The HTTP/1 endpoints and their access rules. */
export type HttpSettings = {
  /** HTTP-only URLs. If set, the client URLs serve only gRPC; otherwise they serve both. */
  readonly listenUrls: readonly MemberUrl[];
  readonly allowedOrigins: readonly string[];
  /** The names allowed in the Host header of plaintext requests. */
  readonly allowedHosts: readonly string[];
  readonly servesGateway: boolean;
  readonly servesProfiles: boolean;
};

export type AutoCompaction =
  | { readonly kind: 'off' }
  | { readonly kind: 'periodic'; readonly retentionMs: number }
  | { readonly kind: 'revision'; readonly retentionRevisions: number };

export type ConfigRead =
  | {
      readonly kind: 'config';
      readonly config: Config;
      readonly warnings: readonly string[];
      /** The machine's address, where it is advertised in place of the default. */
      readonly defaultHost: string | undefined;
    }
  | { readonly kind: 'refused'; readonly exitCode: 1 | 2; readonly message: string };

/** The inputs to a configuration other than its settings. */
export type ConfigInputs = {
  readonly argv: readonly string[];
  /** DNS servers to use instead of the system's, for tests and unusual networks. */
  readonly dnsServers: readonly string[];
  /** An address under which others reach this machine. */
  readonly hostOf: () => string | undefined;
};

/** etcd's timeout for a client request: queue and disk time plus two elections. */
export function requestTimeoutMs(config: Config): number {
  return 5_000 + 2 * config.electionTimeoutTicks * config.heartbeatIntervalMs;
}

/** etcd's timeout for dialling a peer: one second plus one election. */
export function peerDialTimeoutMs(config: Config): number {
  return 1_000 + config.electionTimeoutTicks * config.heartbeatIntervalMs;
}

/** Validates the settings, with etcd's order and messages, and computes derived values. */
export function buildConfig(
  settings: Settings,
  source: 'flags' | 'file',
  surroundings: ConfigInputs,
): ConfigRead {
  const fatal = (message: string): ConfigRead => ({ kind: 'refused', exitCode: 1, message });
  const levelProblem = logLevelProblem(settings);
  if (levelProblem !== undefined) return { kind: 'refused', exitCode: 2, message: levelProblem };
  const log = readLogSettings(settings);
  if (!log.ok) return fatal(log.error);
  if (settings.text('discovery-fallback') === 'proxy') {
    return fatal(`v2 proxy is deprecated, and --discovery-fallback can't be configured as "proxy"`);
  }
  const adjustments = adjustNumbers(settings, source);
  const problem =
    urlsProblem(settings) ??
    discoveryProblem(settings) ??
    timingProblem(settings) ??
    otherProblem(settings, source) ??
    checksProblem(settings) ??
    tracingProblem(settings) ??
    securityProblem(settings) ??
    listenerProblem(settings);
  if (problem !== undefined) return fatal(problem);

  const defaultHost = advertiseDefaultHost(settings, surroundings.hostOf);
  const autoCompaction = readAutoCompaction(settings);
  if (!autoCompaction.ok) return fatal(autoCompaction.error);
  const auth = readAuthSettings(settings);
  if (!auth.ok) return fatal(auth.error);
  const cluster = parseInitialCluster(initialClusterText(settings));
  if (!cluster.ok) return fatal(`error setting up initial cluster: ${cluster.error}`);
  const config = freeze(
    settings,
    log.value,
    autoCompaction.value,
    auth.value,
    cluster.value,
    surroundings,
  );
  const warnings = [...advise(settings, config), ...adjustments];
  return { kind: 'config', config, warnings, defaultHost };
}

function urlsProblem(settings: Settings): string | undefined {
  const unbindable =
    bindProblem(settings.urls('listen-peer-urls')) ??
    bindProblem(settings.urls('listen-client-urls')) ??
    bindProblem(settings.urls('listen-client-http-urls')) ??
    bindProblem(settings.urls('listen-metrics-urls'));
  if (unbindable !== undefined) return unbindable;
  const peerProblem = advertiseProblem(settings.urls('initial-advertise-peer-urls'));
  if (peerProblem !== undefined) {
    const urls = JSON.stringify(joined(settings.urls('initial-advertise-peer-urls')));
    return `--initial-advertise-peer-urls ${urls} must be "host:port" (${peerProblem})`;
  }
  const clientProblem = advertiseProblem(settings.urls('advertise-client-urls'));
  if (clientProblem !== undefined) {
    const urls = JSON.stringify(joined(settings.urls('advertise-client-urls')));
    return (
      `--advertise-client-urls ${urls} must be in the format "host:port", ` +
      `"unix:/path/to/socket" or "unixs:/path/to/socket" (${clientProblem})`
    );
  }
  return undefined;
}

function timingProblem(settings: Settings): string | undefined {
  const heartbeat = settings.number('heartbeat-interval');
  const election = settings.number('election-timeout');
  if (heartbeat === 0) return '--heartbeat-interval must be >0 (set to 0ms)';
  if (election === 0) return '--election-timeout must be >0 (set to 0ms)';
  if (5 * heartbeat > election) {
    return `--election-timeout[${election}ms] should be at least as 5 times as --heartbeat-interval[${heartbeat}ms]`;
  }
  if (election > limits.electionTimeoutMsMax) {
    return `--election-timeout[${election}ms] is too long, and should be set less than ${limits.electionTimeoutMsMax}ms`;
  }
  const storeCheckMs = settings.number('store-check-interval');
  if (storeCheckMs <= 0) {
    return `--store-check-interval must be >0 (set to ${formatGoDuration(storeCheckMs)})`;
  }
  for (const name of ['shutdown-delay', 'readyz-timeout', 'compare-members-time']) {
    const ms = settings.number(name);
    if (ms < 0) return `--${name} must be >=0 (set to ${formatGoDuration(ms)})`;
  }
  return undefined;
}

function otherProblem(settings: Settings, source: 'flags' | 'file'): string | undefined {
  // With a configuration file, etcd keeps the default advertised URL and does not complain.
  const clientsMoved = source === 'flags' && settings.isExplicit('listen-client-urls');
  if (clientsMoved && !settings.isExplicit('advertise-client-urls')) {
    return '--advertise-client-urls is required when --listen-client-urls is set explicitly';
  }
  if (settings.flag('memory-mlock')) {
    return (
      '--memory-mlock: this server cannot lock its memory (Node has no call for it); ' +
      'forbid swapping from outside, for instance by MemorySwapMax=0 of systemd'
    );
  }
  const mode = settings.text('auto-compaction-mode');
  if (mode === '') return 'undefined auto-compaction-mode';
  if (mode !== 'periodic' && mode !== 'revision') {
    return `unknown auto-compaction-mode ${JSON.stringify(mode)}`;
  }
  return undefined;
}

/** Validates the corruption-check intervals and the dependencies between feature gates. */
function checksProblem(settings: Settings): string | undefined {
  const gates = readGates(settings.text('feature-gates'));
  if (gates.LeaseCheckpointPersist && !gates.LeaseCheckpoint) {
    return 'enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint';
  }
  const hashMs = settings.number('compact-hash-check-time');
  if (hashMs <= 0) {
    return `--compact-hash-check-time must be >0 (set to ${formatGoDuration(hashMs)})`;
  }
  // etcd accepts a negative interval but exits when it creates the ticker.
  const corruptMs = settings.number('corrupt-check-time');
  return corruptMs < 0
    ? `--corrupt-check-time must be >=0 (set to ${formatGoDuration(corruptMs)})`
    : undefined;
}

/**
 * A bare number means hours or revisions, depending on the mode. Anything else is a duration. In
 * revision mode, etcd takes the duration's nanoseconds as the number of revisions.
 */
function readAutoCompaction(settings: Settings): Parsed<AutoCompaction> {
  const periodic = settings.text('auto-compaction-mode') === 'periodic';
  const text = settings.text('auto-compaction-retention');
  let amount: number;
  if (/^\+?[0-9]+$/.test(text)) {
    amount = periodic ? Number(text) * 3_600_000 : Number(text);
  } else {
    const ms = parseGoDurationMs(text);
    if (!ms.ok) return refused(`error parsing CompactionRetention: ${ms.error}`);
    amount = periodic ? ms.value : Math.round(ms.value * 1e6);
  }
  if (amount <= 0) return parsed({ kind: 'off' });
  if (periodic) return parsed({ kind: 'periodic', retentionMs: amount });
  return parsed({ kind: 'revision', retentionRevisions: amount });
}

/** With only a name given, the cluster is this member under its advertised URLs. */
function initialClusterText(settings: Settings): string {
  const name = settings.text('name');
  const text = initialClusterOf(settings);
  if (settings.isExplicit('discovery-endpoints')) return ownCluster(settings);
  if (name === 'default' || text !== defaultInitialCluster) return text;
  return ownCluster(settings);
}

function ownCluster(settings: Settings): string {
  const owner = settings.text('name') || 'default';
  return settings
    .urls('initial-advertise-peer-urls')
    .map((url) => `${owner}=${url.text}`)
    .join(',');
}

function freeze(
  settings: Settings,
  log: LogSettings,
  autoCompaction: AutoCompaction,
  auth: AuthSettings,
  initialCluster: readonly NamedPeerUrls[],
  { argv, dnsServers }: ConfigInputs,
): Config {
  const heartbeatIntervalMs = settings.number('heartbeat-interval');
  const electionTimeoutMs = settings.number('election-timeout');
  const discovery = readDiscovery(settings, dnsServers);
  const quota = settings.number('quota-backend-bytes');
  const name = settings.text('name');
  return Object.freeze({
    name,
    dataDir: settings.text('data-dir') || `${name}.etcd`,
    walDir: settings.text('wal-dir'),
    listenPeerUrls: settings.urls('listen-peer-urls'),
    listenClientUrls: settings.urls('listen-client-urls'),
    listenMetricsUrls: settings.urls('listen-metrics-urls'),
    sharesPorts: settings.flag('socket-reuse-port'),
    initialAdvertisePeerUrls: texts(settings.urls('initial-advertise-peer-urls')),
    advertiseClientUrls: texts(settings.urls('advertise-client-urls')),
    initialCluster,
    initialClusterState: settings.text('initial-cluster-state') === 'new' ? 'new' : 'existing',
    initialClusterToken:
      discovery.kind === 'service' ? discovery.token : settings.text('initial-cluster-token'),
    discovery,
    ...readRecovery(settings),
    heartbeatIntervalMs,
    electionTimeoutMs,
    electionTimeoutTicks: Math.floor(electionTimeoutMs / heartbeatIntervalMs),
    strictReconfigCheck: settings.flag('strict-reconfig-check'),
    learnersMax: settings.number('max-learners'),
    snapshotCount: settings.number('snapshot-count'),
    snapshotCatchUpEntries: settings.number('snapshot-catchup-entries'),
    walFilesMax: settings.number('max-wals'),
    requestBytesMax: settings.number('max-request-bytes'),
    txnOpsMax: settings.number('max-txn-ops'),
    concurrentStreamsMax: settings.number('max-concurrent-streams'),
    keepalive: readKeepalive(settings),
    peerReadTimeoutMs: settings.number('raft-read-timeout'),
    peerWriteTimeoutMs: settings.number('raft-write-timeout'),
    quotaBytes: quota < 0 ? undefined : quota === 0 ? limits.quotaBytesDefault : quota,
    quotaSetting: quota,
    quotaShownBytes: quota === 0 ? limits.quotaBytesDefault : quota,
    defragmentAboveBytes: settings.number('bootstrap-defrag-threshold-megabytes') * 1024 * 1024,
    isSynced: !settings.flag('unsafe-no-fsync'),
    autoCompaction,
    ...readCompactionBatch(settings),
    watchProgressNotifyIntervalMs: settings.number('watch-progress-notify-interval'),
    warningApplyDurationMs: settings.number('warning-apply-duration'),
    ...readVersionSettings(settings),
    ...readAvailability(settings),
    ...readCorruptionChecks(settings),
    gates: readGates(settings.text('feature-gates')),
    warningUnaryRequestDurationMs: settings.number('warning-unary-request-duration'),
    // As in etcd, any other value means basic.
    metrics: settings.text('metrics') === 'extensive' ? 'extensive' : 'basic',
    tracing: readTracing(settings),
    commandLine: ['etcd-ts', 'server', ...argv],
    security: readSecurity(settings),
    http: readHttp(settings, log.level),
    audit: readAuditSettings(settings),
    auth,
    log,
  } satisfies Config);
}

function readRecovery(settings: Settings) {
  return {
    forceNewCluster: settings.flag('force-new-cluster'),
    forceNewClusterOnce: settings.text('force-new-cluster-once'),
    forceNewClusterBumpFrom: settings.number('force-new-cluster-bump-from'),
    forceNewClusterCutsLog: settings.flag('force-new-cluster-cut-log'),
  };
}

function readAvailability(settings: Settings) {
  return {
    initialElectionTickAdvance: settings.flag('initial-election-tick-advance'),
    preVote: settings.flag('pre-vote'),
    failsOverFast: settings.flag('fast-failover'),
    hasReadThreads: settings.flag('read-threads'),
    hasMemoryController: settings.flag('memory-controller'),
    prefixQuotaFile: settings.text('prefix-quota-file'),
    shutdownDelayMs: settings.number('shutdown-delay'),
    readyzTimeoutMs: settings.number('readyz-timeout'),
    drainsWhenUnhealthy: settings.flag('drain-when-unhealthy'),
  };
}

/**
 * `--compare-members-time` turns on two checks: a periodic one, and one after compactions. etcd has
 * its own check and its own setting for each of the two. If such a setting is given, whether on or
 * off, it replaces our corresponding check.
 */
function readCorruptionChecks(settings: Settings) {
  const comparison: ComparisonSettings = {
    intervalMs: settings.number('compare-members-time'),
    checkMs: settings.number('compact-hash-check-time'),
    isPeriodic: !settings.isExplicit('corrupt-check-time'),
    followsCompactions: !isGateSet(settings.text('feature-gates'), 'CompactHashCheck'),
  };
  return {
    corruptCheckMs: settings.number('corrupt-check-time'),
    compactHashCheckMs: comparison.checkMs,
    storeCheckMs: settings.number('store-check-interval'),
    comparison: comparison.intervalMs > 0 ? comparison : undefined,
  };
}

function readVersionSettings(
  settings: Settings,
): Pick<Config, 'downgradeCheckMs' | 'holdsClusterVersion'> {
  return {
    downgradeCheckMs: settings.number('downgrade-check-time'),
    holdsClusterVersion: settings.flag('hold-cluster-version'),
  };
}

/** As in etcd, gRPC-Go's defaults apply unless both the ping interval and timeout are set. */
function readKeepalive(settings: Settings): KeepaliveSettings {
  const clientPingMs = settings.number('grpc-keepalive-min-time');
  const intervalMs = settings.number('grpc-keepalive-interval');
  const timeoutMs = settings.number('grpc-keepalive-timeout');
  const isSet = intervalMs > 0 && timeoutMs > 0;
  return {
    clientPingMsMin: clientPingMs > 0 ? clientPingMs : limits.grpcUnsetPingMsMin,
    intervalMs: isSet ? Math.max(intervalMs, limits.grpcKeepaliveMsMin) : limits.grpcKeepaliveMs,
    timeoutMs: isSet ? timeoutMs : limits.grpcKeepaliveTimeoutMs,
  };
}

function readHttp(settings: Settings, logLevel: LogSettings['level']): HttpSettings {
  const hosts = settings.list('host-whitelist').filter((host) => host !== '');
  return {
    listenUrls: settings.urls('listen-client-http-urls'),
    allowedOrigins: settings.list('cors'),
    allowedHosts: hosts.length === 0 ? ['*'] : hosts,
    servesGateway: settings.flag('enable-grpc-gateway'),
    // As in etcd, the debug log level also enables profiling.
    servesProfiles: settings.flag('enable-pprof') || logLevel === 'debug',
  };
}

function advise(settings: Settings, config: Config): readonly string[] {
  const warnings: string[] = [];
  if (config.name === 'default') {
    warnings.push(
      'the name "default" is not recommended: members that share a name are taken for one member, set --name',
    );
  }
  if (settings.text('data-dir') === '') {
    warnings.push(`'data-dir' was empty; using default: ${config.dataDir}`);
  }
  if (config.requestBytesMax > limits.requestBytesRecommended) {
    warnings.push(
      `exceeded recommended request limit: --max-request-bytes ${config.requestBytesMax}, recommended ${limits.requestBytesRecommended}`,
    );
  }
  if (!config.isSynced) {
    warnings.push(
      'unsafe-no-fsync: nothing that is acknowledged waits for the disk; a power loss can cost ' +
        'data, the whole store or the consistency of the cluster',
    );
  }
  if (config.gates.LeaseCheckpoint && !config.gates.LeaseCheckpointPersist) {
    warnings.push(
      'Detected that checkpointing is enabled without persistence. Consider enabling feature gate LeaseCheckpointPersist',
    );
  }
  return [...warnings, ...securityWarnings(settings), ...authWarnings(settings)];
}

/** A negative limit means none. */
function readCompactionBatch(
  settings: Settings,
): Pick<Config, 'compactionBatchLimit' | 'compactionSleepIntervalMs'> {
  const limit = settings.number('compaction-batch-limit');
  return {
    compactionBatchLimit: limit < 0 ? Number.POSITIVE_INFINITY : limit,
    compactionSleepIntervalMs: settings.number('compaction-sleep-interval'),
  };
}

function texts(urls: readonly MemberUrl[]): readonly string[] {
  return urls.map((url) => url.text);
}

function joined(urls: readonly MemberUrl[]): string {
  return texts(urls).join(',');
}
