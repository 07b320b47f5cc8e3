import { utf8Bytes } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { outageReasons } from '../../base/reports/outage.ts';
import { unlessDamaged } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { decodeRangeRequest, encodeRangeRequest } from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';
import { rpcTable } from '../api/grpc/rpcs.ts';
import type { HealthSource } from '../api/http/health.ts';
import { HttpServer } from '../api/http/server.ts';
import type { VersionSource } from '../api/http/version.ts';
import { meteredRpcs } from '../api/metered-rpcs.ts';
import { type Config, requestTimeoutMs } from '../config/config.ts';
import { limits } from '../config/limits.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { LiveState } from '../state/live-state.ts';
import { fileDescriptors } from '../state/state-meter.ts';
import type { VolumeGuard } from '../storage/volume/volume-guard.ts';
import { AuditLog } from '../telemetry/audit/audit-log.ts';
import { openAuditOutput } from '../telemetry/audit/audit-output.ts';
import type { EtcdMetrics } from '../telemetry/metrics/etcd-metrics.ts';
import type { RequestTiming } from '../telemetry/timing/timing.ts';
import { ConnectionLimit, clientConnectionsMax } from '../transport/connection-limit.ts';
import { Http2GrpcServer } from '../transport/grpc/http2-grpc-server.ts';
import type { Rpc, RpcTable } from '../transport/rpc.ts';
import { ClientPorts } from './client-ports.ts';
import type { MemberServices } from './services.ts';

export type MemberPortsParts = {
  readonly config: Config;
  readonly consensus: Consensus;
  readonly state: LiveState;
  readonly services: MemberServices;
  readonly metrics: EtcdMetrics;
  readonly timing: RequestTiming;
  readonly volume: VolumeGuard | undefined;
  readonly security: TlsSettings;
  readonly version: VersionSource;
  readonly isStopping: () => boolean;
  readonly clock: Clock;
  readonly log: Log;
};

/** Builds the client ports: gRPC and the JSON gateway over one RPC table, health and metrics. */
export async function openClientPorts(parts: MemberPortsParts): Promise<ClientPorts> {
  const { config, consensus, metrics, clock } = parts;
  const { access, page, outageDrain } = parts.services;
  const { sharing } = parts.state.current.store;
  const log = parts.log.child('api');
  const telemetry = await openTelemetry(parts);
  const audit = openAuditLog(parts);
  const metered = memberRpcs(parts, audit);
  const rpcs = telemetry === undefined ? metered : telemetry.traced(metered);
  const receiveBytesMax = config.requestBytesMax + limits.requestOverheadBytes;
  const common = {
    health: healthSource(parts),
    healthObserver: metrics,
    healthTimeoutMs: requestTimeoutMs(config),
    readyzTimeoutMs: config.readyzTimeoutMs,
    metrics,
    browsers: config.http,
    endings: sharing.endings,
    clock,
    log,
  };
  const grpc = new Http2GrpcServer({
    rpcs: withLargeReplays(rpcs, parts, receiveBytesMax),
    receiveBytesMax,
    concurrentStreamsMax: config.concurrentStreamsMax,
    keepalive: config.keepalive,
    sharing,
    clock,
    log,
  });
  parts.services.failover.drain.dismissClients = () => grpc.dismissClients('draining');
  outageDrain?.start(() => grpc.dismissClients('unhealthy'));
  page.open();
  return new ClientPorts({
    clientUrls: config.listenClientUrls,
    httpUrls: config.http.listenUrls,
    metricsUrls: config.listenMetricsUrls,
    sharesPorts: config.sharesPorts,
    tls: parts.security,
    clients: parts.services.clients,
    drainTimeoutMs: config.shutdownDelayMs > 0 ? requestTimeoutMs(config) : undefined,
    connections: new ConnectionLimit(clientConnectionsMax(fileDescriptors()?.limit), sharing, log),
    log,
    stopped: async () => {
      page.close();
      await audit?.close();
      await telemetry?.stop();
    },
    grpc,
    http: new HttpServer({
      ...common,
      client: {
        rpcs,
        receiveBytesMax,
        sharing,
        clientOf: (call) => access.clientOf(call),
        version: parts.version,
        servingJson: outageDrain && (() => outageDrain.servingJson()),
        servesGateway: config.http.servesGateway,
        isAuthEnabled: () => access.isEnabled,
        page: { source: page, access },
        servesProfiles: config.http.servesProfiles,
        debug: { commandLine: config.commandLine, raftStatus: () => raftStatus(consensus) },
      },
    }),
    metricsHttp: new HttpServer({ ...common, client: undefined }),
  });
}

/**
 * Only a replica (a live copy of another cluster) accepts a Replay request above the usual size.
 * Other members must not buffer such a request for an unauthenticated client.
 */
function withLargeReplays(rpcs: RpcTable, { state }: MemberPortsParts, usualBytes: number): Rpc[] {
  const largeBytes = Math.max(usualBytes, limits.replay.bytesMax + limits.requestOverheadBytes);
  const requestBytesMax = () => (state.current.replica.isActive ? largeBytes : usualBytes);
  return [...rpcs.values()].map((rpc) =>
    rpc.path === methods.Replica.Replay.path ? { ...rpc, requestBytesMax } : rpc,
  );
}

/** Every method of a member, counted and timed. */
export function memberRpcs(parts: MemberPortsParts, audit?: AuditLog): RpcTable {
  const { config, consensus, metrics, clock } = parts;
  const table = rpcTable(parts.services, {
    consensus,
    clock,
    electionTimeoutMs: config.electionTimeoutMs,
    drainsWhenUnhealthy: config.drainsWhenUnhealthy,
    requestBytesMax: config.requestBytesMax,
    countRequest: requestCounter(metrics),
    audit,
  });
  return meteredRpcs(table, metrics.rpcs, parts.timing);
}

function openAuditLog({ config, clock, log, metrics }: MemberPortsParts): AuditLog | undefined {
  if (config.audit === undefined) return undefined;
  const output = openAuditOutput(config.audit, clock);
  log.info('writing an audit log', { path: config.audit.path });
  const countLost = (): void => metrics.server.auditLinesLost.inc();
  return new AuditLog({ member: config.name, output, clock, log: log.child('api'), countLost });
}

type Telemetry = {
  readonly traced: (table: RpcTable) => RpcTable;
  readonly stop: () => Promise<void>;
};

/** Loads the tracing libraries only if tracing is enabled, because they double the load time. */
async function openTelemetry({
  config,
  log,
  clock,
}: MemberPortsParts): Promise<Telemetry | undefined> {
  if (config.tracing === undefined) return undefined;
  const [{ OpenTelemetry }, { tracedRpcs }] = await Promise.all([
    import('../api/tracing/otel.ts'),
    import('../api/tracing/traced-rpcs.ts'),
  ]);
  const telemetry = new OpenTelemetry(config.tracing, log.child('tracing'), clock);
  const { address, serviceName, instanceId, samplesPerMillion } = config.tracing;
  log.debug('distributed tracing enabled', {
    address,
    'service-name': serviceName,
    'service-instance-id': instanceId,
    'sampling-rate': samplesPerMillion,
  });
  log.info('distributed tracing setup enabled');
  return { traced: (table) => tracedRpcs(table, telemetry), stop: () => telemetry.stop() };
}

/**
 * Counts requests by API version. This is on the hot path, so it uses plain numbers and flushes
 * them to the metric before a scrape or when the version changes.
 */
function requestCounter(metrics: EtcdMetrics): (type: 'unary' | 'stream', version: string) => void {
  const counts = { unary: 0, stream: 0 };
  let counted = '';
  const handOver = (): void => {
    for (const type of ['unary', 'stream'] as const) {
      if (counts[type] === 0) continue;
      metrics.server.clientRequests.inc({ type, client_api_version: counted }, counts[type]);
      counts[type] = 0;
    }
  };
  metrics.beforeScrape(handOver);
  return (type, version) => {
    if (version !== counted) {
      handOver();
      counted = version;
    }
    counts[type] += 1;
  };
}

/** The raft status in /debug/vars, with ids in hex as in etcd. */
function raftStatus(consensus: Consensus): Readonly<Record<string, unknown>> {
  const { leader, role, term, commitIndex, appliedIndex } = consensus.status();
  return {
    id: formatId(consensus.memberId),
    term,
    commit: commitIndex,
    applied: appliedIndex,
    lead: formatId(leader),
    raftState: role,
  };
}

/** etcd's health check reads the first key, without its value. */
const healthRange = decodeRangeRequest(
  encodeRangeRequest({ key: utf8Bytes('\0'), rangeEnd: utf8Bytes('\0'), limit: 1, keysOnly: true }),
);

/** What the health endpoints see of a member. */
function healthSource(parts: MemberPortsParts): HealthSource {
  const { config, consensus, state, timing } = parts;
  /** The read is timed like any other Range. */
  const read = async (ready: () => Promise<void> | undefined): Promise<void> => {
    const startedMs = timing.nowMs();
    let readMs = Number.POSITIVE_INFINITY;
    try {
      await ready();
      readMs = timing.nowMs();
      // Damage does not fail the probe. A restart would not repair it, and the last remaining
      // member must go on serving its other keys.
      const result = unlessDamaged(() => state.current.store.range(healthRange));
      timing.rangeEnded(healthRange, startedMs, readMs, result, undefined);
    } catch (error) {
      timing.rangeEnded(healthRange, startedMs, readMs, undefined, error);
      throw error;
    }
  };
  return {
    memberId: consensus.memberId,
    // A member that loads a snapshot is alive, and a restart would only begin the load again.
    serializableRead: async () => {
      if (state.loading === undefined) await read(() => undefined);
    },
    linearizableRead: (signal) => read(() => consensus.readBarrier(signal)),
    checkWritable: async () => {
      // A store whose disk has failed throws its error at every write, even an empty one.
      state.current.backend.write(() => {});
      const advice = await parts.volume?.fullVolume();
      if (advice !== undefined) throw new Error(advice);
    },
    isLearner: () => consensus.status().isLearner,
    isLeaving: () =>
      config.shutdownDelayMs > 0 && (parts.isStopping() || parts.services.failover.drain.isUnready),
    isDraining: () => consensus.refusal !== undefined,
    // Of the states in which the member cannot serve, only those that block reads count. If all
    // disks hang, all members stay ready for the reads that they can still serve.
    outage: () => {
      const outage = parts.services.outageDrain?.outage;
      return outage?.blocksReads === true ? outageReasons[outage.cause] : undefined;
    },
    isSubstituted: () => consensus.health.outage?.cause === 'Damaged',
    appliedIndex: () => consensus.status().appliedIndex,
    hasLeader: () => consensus.status().leader !== 0n,
    alarms: () =>
      state.current.alarms.list().map(({ memberID, alarm }) => ({ memberId: memberID, alarm })),
  };
}
