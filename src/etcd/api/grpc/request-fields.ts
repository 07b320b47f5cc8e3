/**
 * The decoder accepts a field as soon as it is in proto/. If the server forgot to implement the
 * field, it would answer as if the field were not set. Every field of a request must therefore be
 * listed here, or the code does not compile. These are only types: no program loads this file.
 */
import type { RequestField } from '../../../proto/generated/request-fields.ts';

type KeyRange = 'key' | 'rangeEnd';

/**
 * The server acts on these fields, or refuses a request that sets them (a filter in RangeStream).
 */
type HandledOrRefused = {
  RangeRequest:
    | KeyRange
    | 'limit'
    | 'revision'
    | 'sortOrder'
    | 'sortTarget'
    | 'serializable'
    | 'keysOnly'
    | 'countOnly'
    | `${'min' | 'max'}${'Mod' | 'Create'}Revision`;
  PutRequest: 'key' | 'value' | 'lease' | 'prevKv' | 'ignoreValue' | 'ignoreLease';
  DeleteRangeRequest: KeyRange | 'prevKv';
  TxnRequest: 'compare' | 'success' | 'failure';
  RequestOp: 'requestRange' | 'requestPut' | 'requestDeleteRange' | 'requestTxn';
  Compare:
    | KeyRange
    | 'result'
    | 'target'
    | 'version'
    | 'createRevision'
    | 'modRevision'
    | 'value'
    | 'lease';
  CompactionRequest: 'revision' | 'physical';

  WatchRequest: 'createRequest' | 'cancelRequest' | 'progressRequest';
  WatchCreateRequest:
    | KeyRange
    | 'startRevision'
    | 'progressNotify'
    | 'filters'
    | 'prevKv'
    | 'watchId'
    | 'fragment';
  WatchCancelRequest: 'watchId';

  LeaseGrantRequest: 'TTL' | 'ID';
  LeaseRevokeRequest: 'ID';
  LeaseKeepAliveRequest: 'ID';
  LeaseTimeToLiveRequest: 'ID' | 'keys';

  MemberAddRequest: 'peerURLs' | 'isLearner';
  MemberRemoveRequest: 'ID';
  MemberUpdateRequest: 'ID' | 'peerURLs';
  MemberListRequest: 'linearizable';
  MemberPromoteRequest: 'ID';

  AlarmRequest: 'action' | 'memberID' | 'alarm';
  HashKVRequest: 'revision';
  MoveLeaderRequest: 'targetID';
  DowngradeRequest: 'action' | 'version';

  AuthenticateRequest: 'name' | 'password';
  AuthUserAddRequest: 'name' | 'password' | 'options';
  UserAddOptions: 'noPassword';
  AuthUserGetRequest: 'name';
  AuthUserDeleteRequest: 'name';
  AuthUserChangePasswordRequest: 'name' | 'password' | 'hashedPassword';
  AuthUserGrantRoleRequest: 'user' | 'role';
  AuthUserRevokeRoleRequest: 'name' | 'role';
  AuthRoleAddRequest: 'name';
  AuthRoleGetRequest: 'role';
  AuthRoleDeleteRequest: 'role';
  AuthRoleGrantPermissionRequest: 'name' | 'perm';
  Permission: KeyRange | 'permType';
  AuthRoleRevokePermissionRequest: KeyRange | 'role';

  LockRequest: 'name' | 'lease';
  UnlockRequest: 'key';
  CampaignRequest: 'name' | 'lease' | 'value';
  ProclaimRequest: 'leader' | 'value';
  ResignRequest: 'leader';
  LeaderRequest: 'name';
  LeaderKey: 'key' | 'rev' | 'lease';

  HealthCheckRequest: 'service';
  ForgetLeaderRequest: 'leaderId' | 'term' | 'campaign';
  ReportServingRequest: 'token' | 'memberId';
  TrafficRequest: 'prefix' | 'depth' | 'windowSeconds';
  SpaceRequest: 'prefix' | 'depth' | 'fresh';
  AccessRequest: 'statusOnly';
  RaiseRevisionRequest: 'revision';

  ReplicaStateRequest: 'serializable' | 'unsureLeases';
  ReplayRequest: 'sourceId' | 'steps';
  Step:
    | 'revision'
    | 'leases'
    | 'compaction'
    | 'report'
    | 'check'
    | 'stop'
    | 'request'
    | 'refusal'
    | 'hold';
  PromotionRequest: 'id' | 'acknowledgedUsers' | 'untilMs' | 'reason' | 'message' | 'isForced';
  Revision: 'revision' | 'atMs' | 'changes' | 'deletedRange' | 'revokedLease';
  Change: 'key' | 'isDeleted' | 'value' | 'lease' | 'version' | 'createRevision';
  DeletedRange: KeyRange;
  Leases: 'granted' | 'endedLeases' | 'revision';
  Hold: 'ms';
  GrantedLease: 'ID' | 'TTL';
  Compaction: 'revision';
  Report:
    | 'atMs'
    | 'completeMs'
    | 'sourceRevision'
    | 'sourceBytes'
    | 'users'
    | 'usersLeft'
    | 'mark'
    | 'problem'
    | 'problemReason';
  Check: 'revision' | 'atMs' | 'unverified';
  Stop: 'reason' | 'message' | 'revision';
  ChangeUsersRequest: 'authRevision' | 'changes';
  UserChange:
    | `authUser${'Add' | 'Delete' | 'ChangePassword' | 'GrantRole' | 'RevokeRole'}`
    | `authRole${'Add' | 'Delete' | 'GrantPermission' | 'RevokePermission'}`;
  PromoteRequest: 'promotion';
  Promotion: 'revision' | 'leaseSum' | 'atMs' | 'isForced' | 'requestId';
};

/** These fields have no effect, here or in etcd. */
type Ignored = {
  /** The applier overwrites this field. */
  Promotion: 'bumpedRevision';
  /** UserAdd overwrites this field with the hash of `password`. */
  AuthUserAddRequest: 'hashedPassword';
  /** The key alone identifies a candidate. */
  LeaderKey: 'name';
};

type FieldsOf<Table extends Record<string, string>> = {
  [Message in keyof Table & string]: `${Message}.${Table[Message]}`;
}[keyof Table & string];

type Listed = FieldsOf<HandledOrRefused> | FieldsOf<Ignored>;

type None<Fields extends never> = Fields;

/** An error here names a field of proto/: implement or refuse it, and then list it above. */
export type ForgottenFields = None<Exclude<RequestField, Listed>>;

/** An error here names a listed field that proto/ does not have. */
export type UnknownFields = None<Exclude<Listed, RequestField>>;
