/**
 * The RPC table: one row per method in proto/, with the rights it requires and the service that
 * answers it. A method without a row, or a row without `rights`, does not compile. The columns are
 * defined in interceptors.ts.
 */

import { methods } from '../../../proto/generated/descriptors.ts';
import {
  AlarmRequest_AlarmAction as AlarmAction,
  type InternalRaftRequestInit,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  encodeCampaignResponse,
  encodeLeaderResponse,
  encodeProclaimResponse,
  encodeResignResponse,
} from '../../../proto/generated/v3electionpb.ts';
import { encodeLockResponse, encodeUnlockResponse } from '../../../proto/generated/v3lockpb.ts';
import type { Answer } from '../../consensus/consensus.ts';
import type { CallObserver } from '../../telemetry/calls/observer.ts';
import type { Call, Rpc, RpcTable } from '../../transport/rpc.ts';
import { ObservedCalls, ObservedStream } from '../observed-calls.ts';
import type { AbandonedKeys } from '../service/abandoned-keys.ts';
import type { Access } from '../service/access.ts';
import type { AuthService } from '../service/auth.ts';
import type { ClusterService } from '../service/cluster.ts';
import type { ConnectedClients } from '../service/connected-clients.ts';
import type { DowngradeService } from '../service/downgrade.ts';
import { campaign, leader, observe, proclaim, resign } from '../service/election.ts';
import type { FailoverService } from '../service/failover.ts';
import type { KvService } from '../service/kv.ts';
import type { LeaseService } from '../service/lease.ts';
import type { MaintenanceService } from '../service/maintenance.ts';
import { lock, unlock } from '../service/mutex.ts';
import type { OutageDrain } from '../service/outage-drain.ts';
import type { PrefixQuotas } from '../service/prefix-quotas.ts';
import { raiseRevision } from '../service/raise-revision.ts';
import type { ReplicaService } from '../service/replica.ts';
import type { ServingStatus } from '../service/serving-status.ts';
import type { WatchService } from '../service/watch.ts';
import type { TopService } from '../top/top.ts';
import { serveObserve } from './failover.ts';
import { checkHealth, listHealth, watchHealth } from './health.ts';
import { type InterceptorOptions, Interceptors, type RowOf } from './interceptors.ts';
import { RangeCaller, serveRangeStream } from './kv.ts';
import { KeepAliveStream } from './lease.ts';
import { InProcessClient } from './local-client.ts';
import { AnswerCaller, ResponseHeader } from './response-header.ts';
import { serveWatch } from './watch.ts';

export type RpcServices = {
  readonly kv: KvService;
  /** Reads the pages of a RangeStream, which are not timed as requests of their own. */
  readonly kvPages: KvService;
  readonly watch: WatchService;
  readonly lease: LeaseService;
  readonly cluster: ClusterService;
  readonly maintenance: MaintenanceService;
  readonly downgrade: DowngradeService;
  readonly failover: FailoverService;
  readonly origin: () => Answer;
  readonly replica: ReplicaService;
  readonly top: TopService;
  /** Set with `--prefix-quota-file`. */
  readonly prefixQuotas: PrefixQuotas | undefined;
  readonly auth: AuthService;
  readonly access: Access;
  readonly clients: ConnectedClients;
  readonly serving: ServingStatus;
  /** These two are set with `--drain-when-unhealthy`. */
  readonly outageDrain?: OutageDrain;
  readonly abandonedKeys?: AbandonedKeys;
};

type RpcOptions = InterceptorOptions & {
  /** `--max-request-bytes`, which is also the target size of one page of a RangeStream. */
  readonly requestBytesMax: number;
  readonly audit?: CallObserver | undefined;
};

type Methods = typeof methods;
type Rows = {
  readonly [S in keyof Methods]: { readonly [M in keyof Methods[S]]: RowOf<Methods[S][M]> };
};

/** Binds every row to its generated descriptor, which supplies path, kind and decoder. */
export function rpcTable(services: RpcServices, options: RpcOptions): RpcTable {
  const header = new ResponseHeader(options.consensus);
  const { access, top } = services;
  const observed = new ObservedCalls(top.traffic, options.audit, access, options.clock);
  const interceptors = new Interceptors(options, services, header, observed);
  const table = new Map<string, Rpc>();
  const rows: Rows = {
    KV: kvRows(services, header, observed, options.requestBytesMax),
    Watch: watchRows(services, header, observed),
    Lease: leaseRows(services, header, observed),
    Cluster: clusterRows(services),
    Maintenance: maintenanceRows(services, observed),
    Auth: authRows(services),
    Lock: lockRows(services, table),
    Election: electionRows(services, table),
    Health: healthRows(services),
    Failover: failoverRows(services, header),
    Data: dataRows(services),
    Replica: replicaRows(services),
    Top: topRows(services),
  };
  for (const service of Object.keys(methods) as (keyof Methods)[]) {
    for (const rpc of interceptors.bind(methods[service], rows[service])) table.set(rpc.path, rpc);
  }
  return table;
}

function kvRows(
  { kv, kvPages }: RpcServices,
  header: ResponseHeader,
  observed: ObservedCalls,
  pageBytesTarget: number,
): Rows['KV'] {
  const streamParts = { kv: kvPages, header, observed, pageBytesTarget };
  return {
    Range: {
      rights: 'per-key',
      onLearner: (request) => request.serializable,
      serve: (request, call, reply): undefined => {
        kv.range(request, call, new RangeCaller(header, call, reply));
      },
    },
    RangeStream: {
      rights: 'per-key',
      serve: (request, call, stream) => serveRangeStream(request, call, stream, streamParts),
    },
    Put: {
      rights: 'per-key',
      serve: (request, call, reply): undefined => {
        kv.put(request, call, new AnswerCaller(header, call, reply));
      },
    },
    DeleteRange: {
      rights: 'per-key',
      serve: (request, call, reply): undefined => {
        kv.deleteRange(request, call, new AnswerCaller(header, call, reply));
      },
    },
    Txn: {
      rights: 'per-key',
      serve: (request, call, reply): undefined => {
        kv.txn(request, call, new AnswerCaller(header, call, reply));
      },
    },
    Compact: { rights: 'root', serve: (request, call) => kv.compact(request, call) },
  };
}

function watchRows(
  { watch }: RpcServices,
  header: ResponseHeader,
  observed: ObservedCalls,
): Rows['Watch'] {
  return {
    Watch: {
      rights: 'per-key',
      open: (stream, call) =>
        serveWatch(stream, call, header, watch, new ObservedStream(observed, 'Watch', call)),
    },
  };
}

/** Beyond these rights, a user needs permission for the keys that are attached to a lease. */
function leaseRows(
  { lease }: RpcServices,
  header: ResponseHeader,
  observed: ObservedCalls,
): Rows['Lease'] {
  return {
    LeaseGrant: {
      before: () => lease.beforeGrant(),
      rights: 'user',
      serve: (request, call) => lease.grant(request, call),
    },
    LeaseRevoke: { rights: 'user', serve: (request, call) => lease.revoke(request, call) },
    LeaseKeepAlive: {
      rights: 'per-key',
      open: (stream, call) => {
        const renewals = new ObservedStream(observed, 'LeaseKeepAlive', call);
        new KeepAliveStream(stream, call, header, lease, renewals).start();
      },
    },
    LeaseTimeToLive: { rights: 'user', serve: (request, call) => lease.timeToLive(request, call) },
    LeaseLeases: { rights: 'user', serve: (request, call) => lease.leases(request, call) },
  };
}

function clusterRows({ cluster, clients }: RpcServices): Rows['Cluster'] {
  return {
    MemberAdd: {
      before: (request) => cluster.beforeAdd(request),
      rights: 'root',
      serve: (request, call) => cluster.add(request, call),
    },
    MemberRemove: { rights: 'root', serve: (request, call) => cluster.remove(request, call) },
    MemberUpdate: { rights: 'root', serve: (request, call) => cluster.update(request, call) },
    MemberList: {
      before: (request, call) => cluster.beforeList(request, call),
      rights: 'user',
      serve: (_, call) => cluster.list(clients.usesTls(call)),
    },
    MemberPromote: {
      rights: 'root-in-service',
      serve: (request, call) => cluster.promote(request, call),
    },
  };
}

function maintenanceRows(
  { maintenance, downgrade }: RpcServices,
  observed: ObservedCalls,
): Rows['Maintenance'] {
  return {
    Status: { rights: 'user', onLearner: () => true, serve: () => maintenance.status() },
    Alarm: {
      rights: ({ action }) => (action === AlarmAction.GET ? 'user' : 'root'),
      serve: (request, call) => maintenance.alarm(request, call),
    },
    Hash: {
      rights: 'root',
      serve: (request, call) => maintenance.hash(request, call, observed.clientOf(call)),
    },
    HashKV: {
      rights: 'root',
      serve: (request, call) => maintenance.hashKv(request, call, observed.clientOf(call)),
    },
    Defragment: { rights: 'root', serve: () => maintenance.defragment() },
    MoveLeader: { rights: 'root', serve: (request, call) => maintenance.moveLeader(request, call) },
    Downgrade: { rights: 'root', serve: (request, call) => downgrade.answer(request, call) },
    Snapshot: {
      rights: 'root',
      onLearner: () => true,
      serve: async (_request, call, stream) => {
        const download = new ObservedStream(observed, 'Snapshot', call);
        for await (const { head, blob } of maintenance.snapshot(download.client, call.signal)) {
          call.signal.throwIfAborted();
          download.sent(blob.length);
          if (!stream.writeParts(head, head.length, blob)) await stream.drained();
        }
        stream.end();
      },
    },
  };
}

function authRows({ auth, access, clients }: RpcServices): Rows['Auth'] {
  /** Proposes the request unchanged, as this field of a log entry. */
  const propose =
    <F extends keyof InternalRaftRequestInit>(field: F) =>
    (request: InternalRaftRequestInit[F], call: Call) =>
      access.propose({ [field]: request }, call);
  return {
    Authenticate: {
      rights: 'anyone',
      serve: (request, call) => {
        clients.triedLogin(call, request.name);
        return auth.authenticate(request, call);
      },
    },
    AuthEnable: { rights: 'at-apply', serve: propose('authEnable') },
    AuthDisable: { rights: 'at-apply', serve: propose('authDisable') },
    AuthStatus: { rights: 'anyone', serve: propose('authStatus') },
    UserAdd: { rights: 'at-apply', serve: (request, call) => auth.addUser(request, call) },
    UserChangePassword: {
      rights: 'at-apply',
      serve: (request, call) => auth.changePassword(request, call),
    },
    UserGet: { rights: 'at-apply', serve: propose('authUserGet') },
    UserList: { rights: 'at-apply', serve: propose('authUserList') },
    UserDelete: { rights: 'at-apply', serve: propose('authUserDelete') },
    UserGrantRole: { rights: 'at-apply', serve: propose('authUserGrantRole') },
    UserRevokeRole: { rights: 'at-apply', serve: propose('authUserRevokeRole') },
    RoleAdd: { rights: 'at-apply', serve: propose('authRoleAdd') },
    RoleGet: { rights: 'at-apply', serve: propose('authRoleGet') },
    RoleList: { rights: 'at-apply', serve: propose('authRoleList') },
    RoleDelete: { rights: 'at-apply', serve: propose('authRoleDelete') },
    RoleGrantPermission: { rights: 'at-apply', serve: propose('authRoleGrantPermission') },
    RoleRevokePermission: { rights: 'at-apply', serve: propose('authRoleRevokePermission') },
  };
}

/** Locks and elections are clients of this same table, acting with the caller's identity. */
function lockRows({ abandonedKeys }: RpcServices, table: RpcTable): Rows['Lock'] {
  const client = (call: Call) => new InProcessClient(table, call);
  return {
    Lock: {
      rights: 'per-key',
      // The name is copied so that a long wait does not pin the connection's read buffer.
      serve: ({ name, lease }, call) =>
        lock({ name: name.slice(), lease }, client(call), abandonedKeys).then(encodeLockResponse),
    },
    Unlock: {
      rights: 'per-key',
      serve: (request, call) => unlock(request, client(call)).then(encodeUnlockResponse),
    },
  };
}

function electionRows({ abandonedKeys }: RpcServices, table: RpcTable): Rows['Election'] {
  const client = (call: Call) => new InProcessClient(table, call);
  return {
    Campaign: {
      rights: 'per-key',
      serve: ({ name, value, lease }, call) => {
        const copy = { name: name.slice(), value: value.slice(), lease };
        return campaign(copy, client(call), abandonedKeys).then(encodeCampaignResponse);
      },
    },
    Proclaim: {
      rights: 'per-key',
      serve: (request, call) => proclaim(request, client(call)).then(encodeProclaimResponse),
    },
    Leader: {
      rights: 'per-key',
      serve: (request, call) => leader(request, client(call)).then(encodeLeaderResponse),
    },
    Resign: {
      rights: 'per-key',
      serve: (request, call) => resign(request, client(call)).then(encodeResignResponse),
    },
    Observe: {
      rights: 'per-key',
      serve: async (request, call, stream) => {
        for await (const response of observe(request, client(call))) {
          if (!stream.write(encodeLeaderResponse(response))) await stream.drained();
        }
        stream.end();
      },
    },
  };
}

function healthRows({ serving }: RpcServices): Rows['Health'] {
  return {
    Check: { rights: 'anyone', serve: (request) => checkHealth(request, serving) },
    List: { rights: 'anyone', serve: () => listHealth(serving) },
    Watch: {
      rights: 'anyone',
      serve: (request, call, stream) => watchHealth(request, call, stream, serving),
    },
  };
}

function dataRows({ origin, auth, access }: RpcServices): Rows['Data'] {
  return {
    Origin: { rights: 'root', onLearner: () => true, serve: origin },
    Access: {
      // The rights are checked after the read barrier, so the check uses the same users and roles
      // that the answer shows.
      before: (_, call) => auth.beforeAccess(call),
      rights: 'root',
      serve: (request) => auth.access(request),
    },
    RaiseRevision: {
      rights: 'root',
      serve: (request, call) => raiseRevision(request, call, access),
    },
  };
}

function topRows({ top, access }: RpcServices): Rows['Top'] {
  return {
    Traffic: { rights: 'root', onLearner: () => true, serve: (asked) => top.answerTraffic(asked) },
    Space: { rights: 'root', onLearner: () => true, serve: (asked) => top.answerSpace(asked) },
    Quotas: {
      rights: 'user',
      onLearner: () => true,
      serve: async (_, call) => {
        const user = await access.identify(call);
        return top.answerQuotas(access.readableBy(user?.username));
      },
    },
  };
}

function replicaRows({ replica }: RpcServices): Rows['Replica'] {
  return {
    ReplicaState: {
      rights: 'user',
      onLearner: ({ serializable }) => serializable,
      serve: (request, call) => replica.state(request, call),
    },
    Replay: { rights: 'root', serve: (request, call) => replica.replay(request, call) },
    ChangeUsers: { rights: 'root', serve: (request, call) => replica.changeUsers(request, call) },
    Promote: { rights: 'root', serve: (request, call) => replica.promote(request, call) },
  };
}

/** An etcd-ts extension. Learners serve it too, because they also follow a leader that may die. */
function failoverRows({ failover }: RpcServices, header: ResponseHeader): Rows['Failover'] {
  return {
    ForgetLeader: {
      rights: 'root',
      onLearner: () => true,
      serve: (request) => failover.forgetLeader(request),
    },
    Observe: {
      rights: 'root',
      onLearner: () => true,
      serve: (_, call, stream) => serveObserve(stream, call, header, failover),
    },
    // A member that is cut off from the others cannot verify a new login. So the request is
    // authorized by the token of the caller's Observe stream instead.
    ReportServing: { rights: 'anyone', serve: (request) => failover.reportServing(request) },
    Drain: { rights: 'root', serve: () => failover.drained() },
  };
}
