/** How one stand-in member answers the operator. Its Failover service is the server's own. */
import { randomUUID } from 'node:crypto';
import { type Clock, systemClock } from '../../src/base/clock.ts';
import { silentLog } from '../../src/base/log.ts';
import { systemRandom } from '../../src/base/random.ts';
import { serveObserve } from '../../src/etcd/api/grpc/failover.ts';
import { ResponseHeader } from '../../src/etcd/api/grpc/response-header.ts';
import { Drain } from '../../src/etcd/api/service/drain.ts';
import { FailoverService } from '../../src/etcd/api/service/failover.ts';
import type { Consensus } from '../../src/etcd/consensus/consensus.ts';
import { StoreDamage } from '../../src/etcd/state/store-damage.ts';
import type { Call, RpcStream } from '../../src/etcd/transport/rpc.ts';
import { EtcdError, StatusError } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import * as messages from '../../src/proto/generated/etcdserverpb.ts';
import { decodeForgetLeaderRequest } from '../../src/proto/generated/etcdtspb.ts';
import {
  encodeHealthCheckResponse,
  HealthCheckResponse_ServingStatus,
} from '../../src/proto/generated/healthpb.ts';
import { servedEtcdVersion } from '../../src/version.ts';
import { type Handler, on } from '../sim/operator/rpc.ts';
import { alwaysHealthy } from '../support/member/health.ts';
import { HEARTBEAT_MS, type Listed, type StandInCluster } from './stand-in-cluster.ts';

const { Auth, Cluster, Failover, Health, Maintenance } = methods;

/** The server's default. */
const TOKEN_MS = 300_000;
/** The store of an idle cluster. */
const store = { revision: 1, dbSize: 65_536, dbSizeInUse: 65_536 };
const noClients = { groups: [] };

const serving = encodeHealthCheckResponse({ status: HealthCheckResponse_ServingStatus.SERVING });

export type UnaryMethod = {
  readonly name: string;
  readonly path: string;
  readonly response: string;
  readonly decodeRequest: (bytes: Uint8Array) => unknown;
};

export class StandInMember {
  readonly cluster: StandInCluster;
  readonly listed: Listed;
  /** When it last answered Status, and how many Observe streams it has. */
  askedMs = -Infinity;
  streams = 0;
  readonly #quotaBytes: number;
  readonly #header: ResponseHeader;
  readonly #failover: FailoverService;
  /** A token expires at each member that it was not shown to for a while. */
  readonly #tokensUsedMs = new Map<string, number>();

  constructor(cluster: StandInCluster, listed: Listed, quotaBytes: number) {
    this.cluster = cluster;
    this.listed = listed;
    this.#quotaBytes = quotaBytes;
    const consensus = {
      clusterId: cluster.id,
      memberId: listed.id,
      get term() {
        return cluster.term;
      },
      get leader() {
        return cluster.leader;
      },
      health: alwaysHealthy,
      status: () => cluster.statusOf(listed),
      missedPeers: (ms) => cluster.missedBy(listed, ms),
      onChange: (listener) => cluster.onChange(listener),
      forgetLeader: (request) => cluster.forgetLeader(listed, request),
    } satisfies Partial<Consensus> as Consensus;
    this.#header = new ResponseHeader(consensus);
    const clock: Clock = {
      ...systemClock,
      every: (ms, run) =>
        ms === HEARTBEAT_MS ? cluster.onHeartbeat(run) : systemClock.every(ms, run),
    };
    this.#failover = new FailoverService({
      consensus,
      clock,
      heartbeatMs: HEARTBEAT_MS,
      random: systemRandom,
      drain: new Drain(0, systemClock, silentLog),
      currentRevision: () => store.revision,
      storageWarnings: () => [],
      damage: new StoreDamage(),
      clients: () => noClients,
      stateSummary: () => cluster.summary,
    });
  }

  observe(stream: RpcStream, call: Call): void {
    stream.onMessage = () => {
      try {
        this.#admit(call);
      } catch (error) {
        return stream.fail(error);
      }
      this.streams += 1;
      call.signal.addEventListener('abort', () => (this.streams -= 1), { once: true });
      serveObserve(stream, call, this.#header, this.#failover);
    };
  }

  /** Returns undefined for a method that has no stand-in. */
  answer(method: UnaryMethod, bytes: Uint8Array, call: Call): Uint8Array | undefined {
    const { path } = method;
    if (path === Health.Check.path) return serving;
    if (path !== Auth.Authenticate.path && path !== Auth.AuthStatus.path) this.#admit(call);
    if (path === Failover.ForgetLeader.path) {
      return this.#header.prepend(this.#failover.forgetLeader(decodeForgetLeaderRequest(bytes)));
    }
    const request = method.decodeRequest(bytes);
    const isLocal =
      path === Maintenance.Status.path ||
      (path === Cluster.MemberList.path && !(request as messages.MemberListRequest).linearizable);
    if (this.listed.isLearner && path !== Maintenance.Status.path) {
      throw new EtcdError('NotSupportedForLearner');
    }
    if (!isLocal && !this.cluster.isLed) throw new EtcdError('NoLeader');
    const isAuth = path.includes('.Auth/');
    // As in etcd, even questions about users go through the log.
    if (isAuth) this.cluster.index += 1;
    const handlers = isAuth ? this.#authHandlers() : this.#clusterHandlers();
    const handler = handlers.find(([one]) => one === path)?.[1];
    if (handler === undefined) return undefined;
    const response = asServer(() => handler(request as never)) ?? {};
    const encoders = messages as unknown as Record<string, (message: unknown) => Uint8Array>;
    const encode = encoders[`encode${method.response.split('.')[1]}`];
    const body = encode?.(response) ?? new Uint8Array();
    return this.#header.prepend({ body, revision: store.revision });
  }

  /** The metrics that the operator reads of a member without a leader. */
  metrics(): string {
    const { cluster, listed } = this;
    const status = cluster.statusOf(listed);
    const labelled = ({ id }: Listed): string => `{server_id="${id.toString(16)}"} 1`;
    const voters = cluster.members.filter(({ isLearner }) => !isLearner);
    return [
      `etcd_server_id${labelled(listed)}`,
      ...voters.map((one) => `etcd_ts_voter${labelled(one)}`),
      `etcd_server_has_leader ${Number(status.leader !== 0n)}`,
      `etcd_server_is_leader ${Number(status.role === 'leader')}`,
      `etcd_server_is_learner ${Number(status.isLearner)}`,
      `etcd_server_proposals_committed_total ${status.commitIndex}`,
      `etcd_server_proposals_applied_total ${status.appliedIndex}`,
      `etcd_ts_log_last_term ${status.lastTerm}`,
      `etcd_ts_log_last_index ${status.lastIndex}\n`,
    ].join('\n');
  }

  #admit(call: Call): void {
    const token = call.metadata('token');
    const nowMs = performance.now();
    if (token !== undefined && nowMs - (this.#tokensUsedMs.get(token) ?? nowMs) > TOKEN_MS) {
      throw new EtcdError('InvalidAuthToken');
    }
    asServer(() => this.cluster.auth.requireRoot(token, this.listed.peerUrl));
    if (token !== undefined) this.#tokensUsedMs.set(token, nowMs);
  }

  #authHandlers(): readonly Handler[] {
    const { auth, members } = this.cluster;
    const running = () => members.flatMap(({ isUp, peerUrl }) => (isUp ? peerUrl : []));
    return [
      on(Auth.Authenticate, (user) => ({ token: auth.logIn(user, running(), randomUUID()) })),
      ...auth.handlers(),
    ];
  }

  #clusterHandlers(): readonly Handler[] {
    const { cluster, listed } = this;
    return [
      on(Maintenance.Status, () => {
        this.askedMs = performance.now();
        const { leader, term, commitIndex, appliedIndex, isLearner } = cluster.statusOf(listed);
        return {
          ...store,
          dbSizeQuota: this.#quotaBytes,
          version: servedEtcdVersion,
          leader,
          isLearner,
          raftTerm: term,
          raftIndex: commitIndex,
          raftAppliedIndex: appliedIndex,
          errors: leader === 0n ? [new EtcdError('NoLeader').message] : [],
        };
      }),
      on(Cluster.MemberList, () => ({
        members: cluster.members.map(({ id, name, peerUrl, isLearner }) => ({
          ID: id,
          name,
          isLearner,
          peerURLs: [peerUrl],
          clientURLs: name === '' ? [] : [peerUrl.replace(/2380$/, '2379')],
        })),
      })),
      on(Cluster.MemberAdd, ({ peerURLs: [peerUrl = ''] }) => cluster.addLearner(peerUrl)),
      on(Cluster.MemberPromote, ({ ID }) => cluster.promote(ID)),
      on(Cluster.MemberRemove, ({ ID }) => cluster.remove(ID)),
      on(Maintenance.MoveLeader, ({ targetID }) => cluster.lead(cluster.listed(targetID))),
      on(Failover.Drain, () => {}),
    ];
  }
}

/** The simulation's model of users throws errors as a client sees them. */
function asServer<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    const [, code, message] = /^(\d+) \w+: (.*)/.exec((error as Error).message) ?? [];
    throw message === undefined ? error : new StatusError(Number(code) as never, message);
  }
}
