import type { Clock } from '../../base/clock.ts';
import type { Turns } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import type { Random } from '../../base/random.ts';
import { LoadingError } from '../../proto/errors.ts';
import { AlarmType } from '../../proto/generated/etcdserverpb.ts';
import { encodeOriginResponse, type OriginResponseInit } from '../../proto/generated/etcdtspb.ts';
import { servedEtcdVersion } from '../../version.ts';
import type { RpcServices } from '../api/grpc/rpcs.ts';
import type { VersionSource } from '../api/http/version.ts';
import { MemberPage } from '../api/page/member-page.ts';
import { AbandonedKeys } from '../api/service/abandoned-keys.ts';
import { Access, asRoot } from '../api/service/access.ts';
import { AuthService } from '../api/service/auth.ts';
import { ClusterService } from '../api/service/cluster.ts';
import { ConnectedClients } from '../api/service/connected-clients.ts';
import { CostlyWrites } from '../api/service/costly-writes.ts';
import { DamageOutage } from '../api/service/damage-outage.ts';
import { DowngradeService } from '../api/service/downgrade.ts';
import { Drain } from '../api/service/drain.ts';
import { FailoverService } from '../api/service/failover.ts';
import { flagAdvice } from '../api/service/flag-advice.ts';
import { KvService, type KvServiceOptions } from '../api/service/kv.ts';
import { LeaseService } from '../api/service/lease.ts';
import { MaintenanceService, type SnapshotSource } from '../api/service/maintenance.ts';
import { OutageDrain } from '../api/service/outage-drain.ts';
import { PrefixGuard } from '../api/service/prefix-guard.ts';
import { PrefixQuotas } from '../api/service/prefix-quotas.ts';
import { ReplicaService } from '../api/service/replica.ts';
import { ServingStatus } from '../api/service/serving-status.ts';
import { SpaceGuard } from '../api/service/space-guard.ts';
import { WatchService } from '../api/service/watch.ts';
import type { Contention } from '../api/top/contention.ts';
import { TopService } from '../api/top/top.ts';
import { type Config, requestTimeoutMs } from '../config/config.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { ConsensusLoop } from '../consensus/loop.ts';
import type { PeerTransport } from '../consensus/peer/transport.ts';
import type { State } from '../state/apply/state.ts';
import type { AttachedKeys } from '../state/auth/request-permission.ts';
import type { LiveState } from '../state/live-state.ts';
import type { Machine } from '../state/machine.ts';
import type { Member } from '../state/membership/member.ts';
import type { MvccStore } from '../state/mvcc/store.ts';
import { WatchHub } from '../state/watch/watch-hub.ts';
import { attachedKeys } from '../storage/backend/lease-keys.ts';
import type { StorageWarning } from '../storage/volume/storage-warnings.ts';
import type { VolumeGuard } from '../storage/volume/volume-guard.ts';
import type { Client } from '../telemetry/calls/client.ts';
import type { EtcdMetrics } from '../telemetry/metrics/etcd-metrics.ts';
import { SampledLog } from '../telemetry/timing/sampled-log.ts';
import { pageTiming, type RequestTiming } from '../telemetry/timing/timing.ts';
import type { MemberAuth } from './auth.ts';
import { OtherVoters } from './other-voters.ts';
import { type PeerRequests, peerRequests } from './peer-requests.ts';
import type { MemberSecurity } from './security.ts';

/** The part of the live state that services use. */
type ServedState = Pick<LiveState, 'hash' | 'defragment' | 'loading' | 'damage'> & {
  readonly current: State & Pick<LiveState['current'], 'applier'>;
  openDatabase(reader: 'client', client: Client, signal?: AbortSignal): Promise<SnapshotSource>;
};

type ServiceParts = {
  readonly config: Config;
  readonly consensus: Consensus;
  readonly state: ServedState;
  readonly auth: Pick<MemberAuth, 'tokens' | 'passwords'>;
  readonly hub: WatchHub;
  readonly members: () => readonly Member[];
  readonly version: VersionSource;
  readonly compactionDone: (revision: number) => Promise<void>;
  readonly storageWarnings: () => readonly StorageWarning[];
  readonly volume?: Pick<VolumeGuard, 'refusal' | 'fullVolumeBytes'> | undefined;
  readonly origin: () => OriginResponseInit;
  readonly clock: Clock;
  readonly turns: Turns;
  readonly secretRandom: Random;
  readonly log: Log;
  readonly timing: RequestTiming;
  readonly metrics: EtcdMetrics;
  readonly contention: Contention;
};

type MemberParts = ServiceParts &
  Pick<MemberSecurity, 'dialer' | 'clientPortDialer'> & {
    readonly consensus: ConsensusLoop;
    readonly isUnfit: () => boolean;
    readonly state: LiveState;
    readonly peers: PeerTransport;
  };

export type MemberServices = RpcServices & {
  readonly page: MemberPage;
  readonly otherVoters: OtherVoters;
  readonly damageOutage: DamageOutage;
};

/** Creates a member's RPC services and its status page. */
export function createServices(parts: MemberParts): MemberServices {
  const peers = peerRequests(parts);
  const otherVoters = new OtherVoters(parts);
  const drains = parts.config.drainsWhenUnhealthy ? createDrainServices(parts, otherVoters) : {};
  const services = createRpcServices(parts, peers, drains);
  const page = new MemberPage({
    ...parts,
    connectedForMs: peers.connectedForMs,
    quotaShownBytes: parts.config.quotaShownBytes,
    prefixUses: () => services.prefixQuotas?.report() ?? [],
  });
  const damageOutage = new DamageOutage({
    damage: parts.state.damage,
    health: parts.consensus.health,
    serving: services.serving,
    otherVoters: otherVoters.ids,
    serves: otherVoters.serves,
    electionTimeoutMs: parts.config.electionTimeoutMs,
    clock: parts.clock,
    log: parts.log,
  });
  return { ...services, page, otherVoters, damageOutage };
}

type DrainServices = Pick<RpcServices, 'outageDrain' | 'abandonedKeys'>;

function createDrainServices(parts: MemberParts, voters: OtherVoters): DrainServices {
  const { config, consensus, state, hub, clock, log } = parts;
  return {
    outageDrain: new OutageDrain({
      consensus,
      askVoters: (onServing) => void voters.ask(onServing),
      isUnfit: parts.isUnfit,
      notifyWatchers: () => hub.notifyLastProgress(),
      heartbeatMs: config.heartbeatIntervalMs,
      electionTimeoutMs: config.electionTimeoutMs,
      clock,
      log,
    }),
    abandonedKeys: new AbandonedKeys({
      consensus,
      proposeAsRoot: (request) => consensus.proposeOwn(asRoot(state.current.auth, request)),
      doAllVotersDrain: voters.doAllAnswer,
      clock,
      log,
    }),
  };
}

/** Wires the services to the log and the current state. Their unit tests run this wiring too. */
export function createRpcServices(
  parts: ServiceParts,
  peers: PeerRequests,
  drains: DrainServices = {},
): RpcServices {
  const { config, consensus, state, hub, clock } = parts;
  const currentRevision = (): number => state.current.store.currentRevision;
  const store = (): MvccStore => state.current.store;
  const access = createAccess(parts, () => clients);
  const clients: ConnectedClients = new ConnectedClients(access, clock);
  const serving = new ServingStatus();
  const prefixQuotas = createPrefixQuotas(parts);
  const kv: KvServiceOptions = {
    consensus,
    access,
    store,
    loaded: () => loaded(parts),
    isReplica: () => state.current.replica.isActive,
    space: createSpaceGuard(parts),
    writes: createWrites(parts, access, prefixQuotas),
    txnOpsMax: config.txnOpsMax,
    compactionDone: parts.compactionDone,
  };
  return {
    ...drains,
    kv: new KvService({ ...kv, timing: parts.timing }),
    kvPages: new KvService({ ...kv, timing: pageTiming(parts.timing) }),
    watch: new WatchService(hub, access),
    lease: createLeaseService(parts, peers, kv),
    cluster: createClusterService(parts, peers, access),
    maintenance: new MaintenanceService({
      consensus,
      store,
      backend: () => state.current.backend,
      members: parts.members,
      alarms: () => state.current.alarms.list(),
      damage: state.damage,
      version: servedEtcdVersion,
      storageVersion: () => parts.version.storageVersion(),
      downgrade: () => state.current.membership.downgrade,
      quotaShownBytes: config.quotaShownBytes,
      defragment: () => defragment(parts, serving),
      hash: (signal, client) => state.hash(signal, client),
      threads: state.current.store.sharing.scheduler.threads,
      openSnapshot: (client, signal) => state.openDatabase('client', client, signal),
    }),
    downgrade: createDowngradeService(parts),
    failover: createFailoverService(parts, clients, drains, prefixQuotas),
    origin: () => ({ body: encodeOriginResponse(parts.origin()), revision: currentRevision() }),
    replica: createReplicaService(parts, kv),
    top: createTopService(parts, prefixQuotas),
    prefixQuotas,
    auth: createAuthService(parts, access),
    access,
    clients,
    serving,
  };
}

function createSpaceGuard({ config, consensus, state, volume }: ServiceParts): SpaceGuard {
  const { quotaBytes } = config;
  return new SpaceGuard({
    consensus,
    sizeBytes: () => usedBytes(state, quotaBytes),
    quotaBytes,
    hasAlarm: () => hasOwnAlarm(state, consensus.memberId),
    volumeRefusal: () => volume?.refusal(),
  });
}

function createPrefixQuotas(parts: ServiceParts): PrefixQuotas | undefined {
  const { config, state, clock, turns, log } = parts;
  if (config.prefixQuotaFile === '') return undefined;
  return new PrefixQuotas({
    store: () => state.current.store,
    storeBytes: () => usedBytes(state, config.quotaBytes),
    backendQuotaBytes: config.quotaBytes,
    clock,
    yieldToLoop: turns.yieldToLoop,
    log,
  });
}

function createFailoverService(
  parts: ServiceParts,
  clients: ConnectedClients,
  { outageDrain }: DrainServices,
  quotas: PrefixQuotas | undefined,
): FailoverService {
  const { config, consensus, state, clock } = parts;
  return new FailoverService({
    consensus,
    currentRevision: () => state.current.store.currentRevision,
    isReplica: () => state.current.replica.isActive,
    storageWarnings: parts.storageWarnings,
    volume: parts.volume,
    damage: state.damage,
    stateSummary: () => stateSummary(parts) + (quotas?.summary ?? ''),
    clients: () => clients.summary(),
    clock,
    random: parts.secretRandom,
    heartbeatMs: config.heartbeatIntervalMs,
    drain: new Drain(config.shutdownDelayMs, clock, parts.log),
    outageDrain,
  });
}

/**
 * A text that changes when the operator should look at the member again. Sizes are rounded to
 * twentieths of the quota, so that ordinary writes do not change it.
 */
function stateSummary({ config, state, members }: ServiceParts): string {
  const { alarms, auth, backend, store, replica } = state.current;
  if (store.isLoading) return 'loading';
  const sizes = [backend.sizeBytes(), backend.sizeInUseBytes()];
  return [
    members().map(({ id, name, peerUrls, isLearner }) => [id, name, peerUrls, isLearner]),
    alarms.list().map(({ memberID, alarm }) => [memberID, alarm]),
    [auth.isEnabled, auth.revision],
    [replica.isActive, replica.record?.stop?.reason, replica.record?.request?.reason],
    sizes.map((bytes) => Math.floor((20 * bytes) / (config.quotaBytes ?? Infinity))),
  ].join(';');
}

/**
 * Reports NOT_SERVING during defragmentation if etcd's feature gate for that is on, although
 * requests do not block here as they do in etcd.
 */
async function defragment({ config, state }: ServiceParts, serving: ServingStatus) {
  const resume = config.gates.StopGRPCServiceOnDefrag ? serving.suspend() : undefined;
  try {
    await state.defragment();
  } finally {
    resume?.();
  }
}

/**
 * As in etcd, a read waits while a snapshot loads; unlike there, not beyond the request timeout.
 */
async function loaded({ state, clock, config }: ServiceParts): Promise<void> {
  const over = new AbortController();
  const late = clock.after(requestTimeoutMs(config), over.signal).then(() => {
    throw new LoadingError();
  });
  await Promise.race([state.loading, late]).finally(() => over.abort());
}

function createDowngradeService({ consensus, state, log }: ServiceParts): DowngradeService {
  return new DowngradeService({
    consensus,
    clusterVersion: () => state.current.membership.clusterVersion,
    downgrade: () => state.current.membership.downgrade,
    currentRevision: () => state.current.store.currentRevision,
    log,
  });
}

function createReplicaService(
  { config, consensus, state, clock }: ServiceParts,
  { access, space }: KvServiceOptions,
): ReplicaService {
  return new ReplicaService({
    consensus,
    access,
    space,
    clock,
    auth: () => state.current.auth,
    role: () => state.current.replica,
    unsureLeases: () => state.current.lessor.unsure(),
    flagAdvice: (record) => flagAdvice(record, config, state.current.store),
    store: () => state.current.store,
    storeBytes: () => state.current.backend.sizeBytes(),
  });
}

function createTopService(parts: ServiceParts, quotas: PrefixQuotas | undefined): TopService {
  const { config, state, hub, clock, turns, log, contention } = parts;
  return new TopService({
    contention,
    quotas,
    name: config.name,
    store: () => state.current.store,
    lessor: () => state.current.lessor,
    hub,
    clock,
    yieldToLoop: turns.yieldToLoop,
    log,
  });
}

function createWrites(
  { config, consensus, state, clock }: ServiceParts,
  access: Access,
  quotas: PrefixQuotas | undefined,
): CostlyWrites {
  const store = (): MvccStore => state.current.store;
  const { sharing } = store();
  const isReplica = (): boolean => state.current.replica.isActive;
  const guarded = { consensus, access, store, isReplica, clock };
  return new CostlyWrites({
    access,
    prefixes:
      quotas && new PrefixGuard({ ...guarded, quotas, backendQuotaBytes: config.quotaBytes }),
    store,
    refusal: () => consensus.refusal,
    sharing,
    clock,
    electionTimeoutMs: config.electionTimeoutMs,
    requestTimeoutMs: requestTimeoutMs(config),
  });
}

function createAccess(parts: ServiceParts, clients: () => ConnectedClients): Access {
  const { consensus, state, clock } = parts;
  return new Access({
    consensus,
    auth: () => state.current.auth,
    attachedKeys: (...which) => keysOfLease(state, ...which),
    tokens: parts.auth.tokens,
    predatesAuth: (call) => clients().predatesAuth(call),
    appliedIndex: () => state.current.applier.appliedIndex,
    clock,
    log: new SampledLog(parts.log.child('auth'), clock),
  });
}

function createAuthService(parts: ServiceParts, access: Access): AuthService {
  const { consensus, state, clock } = parts;
  const { tokens, passwords } = parts.auth;
  return new AuthService({
    consensus,
    access,
    auth: () => state.current.auth,
    currentRevision: () => state.current.store.currentRevision,
    tokens,
    passwords,
    sharing: state.current.store.sharing,
    random: parts.secretRandom,
    clock,
    log: new SampledLog(parts.log.child('auth'), clock),
  });
}

function keysOfLease(
  state: ServedState,
  ...which: Parameters<AttachedKeys>
): readonly Uint8Array[] {
  const { backend, store } = state.current;
  // While a snapshot loads, every lease would seem to have no keys, and so to need no permission.
  if (store.isLoading) throw new LoadingError();
  return backend.read((txn) => attachedKeys(txn, ...which));
}

function createLeaseService(
  parts: ServiceParts,
  peers: PeerRequests,
  { access, space, writes, isReplica }: KvServiceOptions,
): LeaseService {
  const { config, consensus, state, clock } = parts;
  return new LeaseService({
    consensus,
    access,
    lessor: () => state.current.lessor,
    attachedKeys: (id, job) => state.current.store.leaseKeys(id, job),
    currentRevision: () => state.current.store.currentRevision,
    isReplica,
    space,
    writes,
    sharing: state.current.store.sharing,
    clock,
    requestTimeoutMs: requestTimeoutMs(config),
    renewsFast: config.gates.FastLeaseKeepAlive,
    renewAtLeader: peers.renewAtLeader,
    timeToLiveAtLeader: peers.timeToLiveAtLeader,
  });
}

function createClusterService(
  parts: ServiceParts,
  peers: PeerRequests,
  access: Access,
): ClusterService {
  const { config, consensus, clock } = parts;
  return new ClusterService({
    consensus,
    access,
    members: parts.members,
    connectedForMs: peers.connectedForMs,
    isUnfit: peers.isUnfit,
    clock,
    strictReconfigCheck: config.strictReconfigCheck,
    promotionEnded: (failure) => countPromotion(parts.metrics, failure),
    requestTimeoutMs: requestTimeoutMs(config),
    promoteAtLeader: peers.promoteAtLeader,
  });
}

function countPromotion({ server }: EtcdMetrics, failure: Error | undefined): void {
  if (failure === undefined) return server.learnerPromoteSuccesses.inc();
  server.learnerPromoteFailures.inc({ Reason: failure.message });
}

/**
 * The size that counts against the quota. Free pages do not count, as in the applier. Finding them
 * means reading lmdb's whole free list, so it is done only when the file exceeds half the quota.
 */
function usedBytes(state: ServedState, quotaBytes: number | undefined): number {
  const { backend } = state.current;
  const sizeBytes = backend.sizeBytes();
  const isClose = quotaBytes !== undefined && sizeBytes > quotaBytes / 2;
  return isClose ? backend.sizeInUseBytes() : sizeBytes;
}

function hasOwnAlarm(state: ServedState, memberId: bigint): boolean {
  const alarms = state.current.alarms.list(AlarmType.NOSPACE);
  return alarms.some(({ memberID }) => memberID === memberId);
}

/** The member's watchers, with etcd's bounds. */
export function createHub(
  config: Config,
  store: MvccStore,
  { clock, random, limits }: Machine & { readonly random: Random },
): WatchHub {
  return new WatchHub({
    store,
    clock,
    random,
    sharing: store.sharing,
    fanOutMax: limits.watchFanOutMax,
    progressIntervalMs: config.watchProgressNotifyIntervalMs,
    streamLimits: {
      fragmentBytesMax: config.requestBytesMax + limits.requestOverheadBytes,
      responseBytesSoftMax: limits.watchResponseBytesSoftMax,
      unreadRepliesMax: limits.watchUnreadRepliesMax,
    },
    catchUpLimits: {
      changesMax: limits.watchCatchUpChangesMax,
      bytesTarget: limits.watchCatchUpBytesTarget,
      watchersMax: limits.watchCatchUpWatchersMax,
    },
  });
}
