/** Decides which calls are audited, and builds their log entries. */
import { messageOf } from '../../../base/text/error-text.ts';
import { Code, EtcdError, isEtcdError, StatusError } from '../../../proto/errors.ts';
import type { methods } from '../../../proto/generated/descriptors.ts';
import {
  AlarmRequest_AlarmAction as AlarmAction,
  type AlarmRequest,
  decodeLeaseGrantResponse,
} from '../../../proto/generated/etcdserverpb.ts';
import type { AccessRequest } from '../../../proto/generated/etcdtspb.ts';
import { formatId, formatPaddedId } from '../../../proto/ids.ts';
import { isWrite, type KeyOperation, numberIn } from '../calls/key-operations.ts';
import { escapedKey, escapedName, nameBytesMax } from '../calls/names.ts';
import type { EndedCall } from '../calls/observer.ts';

type Methods = typeof methods;
type Audited = Methods['Auth'] &
  Methods['Cluster'] &
  Methods['Lease'] &
  Methods['Maintenance'] &
  Methods['Failover'] &
  Methods['Replica'] &
  Pick<Methods['Data'], 'Access' | 'RaiseRevision'> &
  Pick<Methods['KV'], 'Compact'>;
type Describe<Request> = (request: Request, response: Uint8Array) => object;

type Outcome = 'ok' | 'denied' | 'failed' | 'unknown';
type AuditEntry = { readonly outcome: Outcome; readonly [field: string]: unknown };

/**
 * The limits of the `keys` field in an audit entry. Further operations are only counted. For a
 * change, the limit is twice the default of `--max-txn-ops`.
 */
const changeBounds = { operationsMax: 256, bytesMax: 32 * 1024 };
const rejectionBounds = { operationsMax: 16, bytesMax: 2 * 1024 };
const urlsMax = 8;
/** DeleteRangeResponse.deleted */
const DELETED_TAG = 0x10;

const nothing = (): object => ({});
const user = ({ name }: { readonly name: string }): object => ({ user: escapedName(name) });
const member = ({ ID }: { readonly ID: bigint }): object => ({ member: formatId(ID) });
const urls = (all: readonly string[]): string[] => all.slice(0, urlsMax).map(escapedName);

/**
 * The fields that are logged for each method that has no keys. A method marked `read` is logged
 * only if it is refused. Each field is named here, so no password is logged by default, and a new
 * method does not compile without its row.
 */
const targets: {
  readonly [M in keyof Audited]: 'read' | Describe<ReturnType<Audited[M]['decodeRequest']>>;
} = {
  Compact: ({ revision }) => ({ revision }),
  LeaseGrant: ({ ID, TTL }, response) => ({
    lease: formatPaddedId(ID || decodeLeaseGrantResponse(response).ID),
    ttl: TTL,
  }),
  LeaseRevoke: ({ ID }) => ({ lease: formatPaddedId(ID) }),
  LeaseKeepAlive: 'read',
  LeaseTimeToLive: 'read',
  LeaseLeases: 'read',
  Authenticate: user,
  AuthEnable: nothing,
  AuthDisable: nothing,
  AuthStatus: 'read',
  UserAdd: user,
  UserDelete: user,
  UserChangePassword: user,
  UserGrantRole: (asked) => ({ user: escapedName(asked.user), role: escapedName(asked.role) }),
  UserRevokeRole: (asked) => ({ ...user(asked), role: escapedName(asked.role) }),
  UserGet: 'read',
  UserList: 'read',
  RoleAdd: ({ name }) => ({ role: escapedName(name) }),
  RoleDelete: ({ role }) => ({ role: escapedName(role) }),
  RoleGrantPermission: ({ name, perm }) => ({
    role: escapedName(name),
    permission: perm && ['read', 'write', 'readwrite'][perm.permType],
    key: perm && escapedName(perm.key),
    rangeEnd: perm && escapedName(perm.rangeEnd),
  }),
  RoleRevokePermission: ({ role, key, rangeEnd }) => ({
    role: escapedName(role),
    key: escapedName(key),
    rangeEnd: escapedName(rangeEnd),
  }),
  RoleGet: 'read',
  RoleList: 'read',
  MemberAdd: ({ peerURLs, isLearner }) => ({ peerURLs: urls(peerURLs), isLearner }),
  MemberUpdate: (asked) => ({ ...member(asked), peerURLs: urls(asked.peerURLs) }),
  MemberRemove: member,
  MemberPromote: member,
  MemberList: 'read',
  Alarm: ({ action, alarm, memberID }) => ({
    action: ['get', 'activate', 'deactivate'][action],
    alarm: ['NONE', 'NOSPACE', 'CORRUPT'][alarm],
    member: formatId(memberID),
  }),
  Defragment: nothing,
  Downgrade: ({ action, version }) => ({
    action: ['validate', 'enable', 'cancel'][action],
    version: escapedName(version),
  }),
  MoveLeader: ({ targetID }) => member({ ID: targetID }),
  // Snapshot changes nothing, but gives the caller a copy of everything.
  Snapshot: nothing,
  // Access gives the caller the password hashes.
  Access: nothing,
  RaiseRevision: ({ revision }) => ({ revision }),
  Hash: 'read',
  HashKV: 'read',
  Status: 'read',
  ForgetLeader: ({ leaderId }) => member({ ID: leaderId }),
  Drain: nothing,
  Observe: 'read',
  // ReportServing changes nothing in the cluster. If it makes the member send its clients away,
  // that is logged.
  ReportServing: 'read',
  ReplicaState: 'read',
  // A replica replays the changes of another cluster, whose own audit log says who made them.
  Replay: 'read',
  ChangeUsers: 'read',
  Promote: ({ promotion }) => ({ forced: promotion?.isForced === true }),
};

/** Undefined for a call that is not logged. */
export function auditEntry(call: EndedCall): AuditEntry | undefined {
  const { method, client, error, request, response } = call;
  const row = (targets as Record<string, 'read' | Describe<never>>)[method] ?? 'read';
  const isAlarmList = method === 'Alarm' && (request as AlarmRequest).action === AlarmAction.GET;
  const isStatus = method === 'Access' && (request as AccessRequest).statusOnly;
  const isChange = (row !== 'read' && !isAlarmList && !isStatus) || call.operations.some(isWrite);
  const outcome = outcomeOf(call);
  if (!isChange && outcome !== 'denied') return undefined;
  const operations = outcome === 'denied' ? call.operations : call.operations.filter(isWrite);
  const { operationsMax, bytesMax } = isRejection(outcome) ? rejectionBounds : changeBounds;
  const isDeletion = method === 'DeleteRange' && outcome === 'ok';
  return {
    user: client.user,
    address: client.address,
    via: call.viaGateway ? 'http' : 'grpc',
    method,
    outcome,
    error: error === undefined ? undefined : escapedName(messageOf(error)),
    revision: call.revision || undefined,
    target: row === 'read' ? undefined : row(request as never, response),
    keys:
      operations.length > 0 ? keyEntries(operations.slice(0, operationsMax), bytesMax) : undefined,
    moreKeys: operations.length > operationsMax ? operations.length - operationsMax : undefined,
    deleted: isDeletion ? numberIn(response, DELETED_TAG) : undefined,
  };
}

/** Whether the request certainly changed nothing. */
export function isRejection(outcome: Outcome): boolean {
  return outcome === 'denied' || outcome === 'failed';
}

/**
 * Shortens long keys until the list fits. A single operation is never shortened. No operation is
 * left out for its size, so padding at the start of a transaction cannot hide a write at its end.
 */
function keyEntries(operations: readonly KeyOperation[], bytesMax: number): object[] {
  for (let keyBytesMax = nameBytesMax; ; keyBytesMax /= 2) {
    const entries: object[] = [];
    let bytes = 0;
    for (const operation of operations) {
      const entry = keyEntry(operation, keyBytesMax);
      if (operations.length > 1) bytes += Buffer.byteLength(JSON.stringify(entry)) + 1;
      if (bytes > bytesMax && keyBytesMax > 1) break;
      entries.push(entry);
    }
    if (entries.length === operations.length) return entries;
  }
}

function keyEntry({ kind, key, rangeEnd, lease }: KeyOperation, keyBytesMax: number): object {
  return {
    op: kind,
    key: escapedKey(key, keyBytesMax),
    rangeEnd: rangeEnd === '' ? undefined : escapedKey(rangeEnd, keyBytesMax),
    lease: lease === 0n ? undefined : formatPaddedId(lease),
  };
}

/**
 * The codes that prove that nothing changed. After any other code, such as that of a timeout or a
 * full store, the change may have been made.
 */
const rejections: readonly number[] = [
  Code.invalidArgument,
  Code.failedPrecondition,
  Code.notFound,
  Code.outOfRange,
];

function outcomeOf({ error, method }: EndedCall): Outcome {
  if (error === undefined) return 'ok';
  const isDenied =
    isEtcdError(error, 'PermissionDenied', 'UserEmpty', 'InvalidAuthToken', 'AuthOldRevision') ||
    isEtcdError(error, 'AuthFailed', 'NoPasswordUser') ||
    // In most User methods, UserNotFound is about the user that the request names. In all other
    // methods it is about the caller, whose name came from a certificate.
    (isEtcdError(error, 'UserNotFound') && !/^User(?!Add|List)/.test(method));
  if (isDenied) return 'denied';
  const hasCode = error instanceof EtcdError || error instanceof StatusError;
  return hasCode && rejections.includes(error.code) ? 'failed' : 'unknown';
}
