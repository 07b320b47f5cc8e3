/** gRPC status codes that etcd uses. */
export const Code = {
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type Code = (typeof Code)[keyof typeof Code];

/**
 * etcd's error table: name → code and exact message. Client libraries recognise errors by their
 * message, so these strings are part of the protocol.
 */
const table = {
  EmptyKey: [Code.invalidArgument, 'etcdserver: key is not provided'],
  KeyNotFound: [Code.invalidArgument, 'etcdserver: key not found'],
  ValueProvided: [Code.invalidArgument, 'etcdserver: value is provided'],
  LeaseProvided: [Code.invalidArgument, 'etcdserver: lease is provided'],
  TooManyOps: [Code.invalidArgument, 'etcdserver: too many operations in txn request'],
  DuplicateKey: [Code.invalidArgument, 'etcdserver: duplicate key given in txn request'],
  InvalidClientAPIVersion: [Code.invalidArgument, 'etcdserver: invalid client api version'],
  InvalidSortOption: [Code.invalidArgument, 'etcdserver: invalid sort option'],
  Compacted: [Code.outOfRange, 'etcdserver: mvcc: required revision has been compacted'],
  FutureRev: [Code.outOfRange, 'etcdserver: mvcc: required revision is a future revision'],
  NoSpace: [Code.resourceExhausted, 'etcdserver: mvcc: database space exceeded'],
  LeaseNotFound: [Code.notFound, 'etcdserver: requested lease not found'],
  LeaseExist: [Code.failedPrecondition, 'etcdserver: lease already exists'],
  LeaseTTLTooLarge: [Code.outOfRange, 'etcdserver: too large lease TTL'],
  WatchCanceled: [Code.canceled, 'etcdserver: watch canceled'],
  MemberExist: [Code.failedPrecondition, 'etcdserver: member ID already exist'],
  PeerURLExist: [Code.failedPrecondition, 'etcdserver: Peer URLs already exists'],
  // etcd defines a code for this error and for RequestTooManyRequests, but sends Unknown.
  MemberNotEnoughStarted: [
    Code.unknown,
    'etcdserver: re-configuration failed due to not enough started members',
  ],
  MemberBadURLs: [Code.invalidArgument, 'etcdserver: given member URLs are invalid'],
  MemberNotFound: [Code.notFound, 'etcdserver: member not found'],
  MemberNotLearner: [Code.failedPrecondition, 'etcdserver: can only promote a learner member'],
  LearnerNotReady: [
    Code.failedPrecondition,
    'etcdserver: can only promote a learner member which is in sync with leader',
  ],
  TooManyLearners: [Code.failedPrecondition, 'etcdserver: too many learner members in cluster'],
  ClusterIDMismatch: [Code.failedPrecondition, 'etcdserver: cluster ID mismatch'],
  RequestTooLarge: [Code.invalidArgument, 'etcdserver: request is too large'],
  RequestTooManyRequests: [Code.unknown, 'etcdserver: too many requests'],
  RootUserNotExist: [Code.failedPrecondition, 'etcdserver: root user does not exist'],
  RootRoleNotExist: [Code.failedPrecondition, 'etcdserver: root user does not have root role'],
  UserAlreadyExist: [Code.failedPrecondition, 'etcdserver: user name already exists'],
  UserEmpty: [Code.invalidArgument, 'etcdserver: user name is empty'],
  UserNotFound: [Code.failedPrecondition, 'etcdserver: user name not found'],
  RoleAlreadyExist: [Code.failedPrecondition, 'etcdserver: role name already exists'],
  RoleNotFound: [Code.failedPrecondition, 'etcdserver: role name not found'],
  RoleEmpty: [Code.invalidArgument, 'etcdserver: role name is empty'],
  AuthFailed: [
    Code.invalidArgument,
    'etcdserver: authentication failed, invalid user ID or password',
  ],
  PermissionNotGiven: [Code.invalidArgument, 'etcdserver: permission not given'],
  PermissionDenied: [Code.permissionDenied, 'etcdserver: permission denied'],
  RoleNotGranted: [Code.failedPrecondition, 'etcdserver: role is not granted to the user'],
  PermissionNotGranted: [
    Code.failedPrecondition,
    'etcdserver: permission is not granted to the role',
  ],
  AuthNotEnabled: [Code.failedPrecondition, 'etcdserver: authentication is not enabled'],
  InvalidAuthToken: [Code.unauthenticated, 'etcdserver: invalid auth token'],
  InvalidAuthMgmt: [Code.invalidArgument, 'etcdserver: invalid auth management'],
  AuthOldRevision: [Code.invalidArgument, 'etcdserver: revision of auth store is old'],
  NoLeader: [Code.unavailable, 'etcdserver: no leader'],
  NotLeader: [Code.failedPrecondition, 'etcdserver: not leader'],
  LeaderChanged: [Code.unavailable, 'etcdserver: leader changed'],
  NotCapable: [Code.failedPrecondition, 'etcdserver: not capable'],
  Stopped: [Code.unavailable, 'etcdserver: server stopped'],
  Timeout: [Code.unavailable, 'etcdserver: request timed out'],
  TimeoutDueToLeaderFail: [
    Code.unavailable,
    'etcdserver: request timed out, possibly due to previous leader failure',
  ],
  TimeoutDueToConnectionLost: [
    Code.unavailable,
    'etcdserver: request timed out, possibly due to connection lost',
  ],
  TimeoutWaitAppliedIndex: [
    Code.unavailable,
    'etcdserver: request timed out, waiting for the applied index took too long',
  ],
  TimeoutLeaderTransfer: [
    Code.unknown,
    'etcdserver: request timed out, leader transfer took too long',
  ],
  Unhealthy: [Code.unavailable, 'etcdserver: unhealthy cluster'],
  Corrupt: [Code.dataLoss, 'etcdserver: corrupt cluster'],
  NotSupportedForLearner: [Code.failedPrecondition, 'etcdserver: rpc not supported for learner'],
  BadLeaderTransferee: [Code.failedPrecondition, 'etcdserver: bad leader transferee'],
  NotPrimaryLessor: [Code.unknown, 'not a primary lessor'],
  NoPasswordUser: [
    Code.unknown,
    'auth: authentication failed, password was given for no password user',
  ],
  TokenVerifyOnly: [Code.unknown, 'auth: token signing attempted with verify-only key'],
  PasswordTooLong: [Code.unknown, 'bcrypt: password length exceeds 72 bytes'],
  WrongDowngradeVersionFormat: [
    Code.invalidArgument,
    'etcdserver: wrong downgrade target version format',
  ],
  InvalidDowngradeTargetVersion: [
    Code.invalidArgument,
    'etcdserver: invalid downgrade target version',
  ],
  ClusterVersionUnavailable: [
    Code.failedPrecondition,
    'etcdserver: cluster version not found during downgrade',
  ],
  DowngradeInProcess: [
    Code.failedPrecondition,
    'etcdserver: cluster has a downgrade job in progress',
  ],
  NoInflightDowngrade: [Code.failedPrecondition, 'etcdserver: no inflight downgrade job'],
  UnknownMethod: [Code.unknown, 'etcdserver: unknown method'],
  Canceled: [Code.canceled, 'etcdserver: request canceled'],
  DeadlineExceeded: [Code.deadlineExceeded, 'etcdserver: context deadline exceeded'],
} as const satisfies Record<string, readonly [Code, string]>;

export type EtcdErrorName = keyof typeof table;

/** An expected error for a client, with etcd's code and message: `new EtcdError('EmptyKey')`. */
export class EtcdError extends Error {
  override readonly name: string;
  readonly code: Code;

  constructor(name: EtcdErrorName) {
    const [code, message] = table[name];
    super(message);
    this.name = name;
    this.code = code;
  }
}

/** An error for a client whose message is not in the table, usually because it contains values. */
export class StatusError extends Error {
  override readonly name = 'StatusError';
  readonly code: Code;

  constructor(code: Code, message: string) {
    super(message);
    this.code = code;
  }
}

/** gRPC-Go's error for an oversized response; `bytes` may be the size collected so far. */
export function responseTooLarge(bytes: number, bytesMax: number): StatusError {
  const message = `grpc: trying to send message larger than max (${bytes} vs. ${bytesMax})`;
  return new StatusError(Code.resourceExhausted, message);
}

export function etcdMessage(name: EtcdErrorName): string {
  return table[name][1];
}

/** The message without `etcdserver: `, a prefix that etcd adds only on the way to a client. */
export function bareMessage(name: EtcdErrorName): string {
  return etcdMessage(name).replace(/^etcdserver: /, '');
}

/** Whether an error that was thrown in this process is one of the named ones. */
export function isEtcdError(error: unknown, ...names: readonly EtcdErrorName[]): boolean {
  return error instanceof EtcdError && names.includes(error.name as EtcdErrorName);
}

/**
 * Whether an error or text from another process contains one of the named messages. Some messages
 * contain others: MemberNotLearner also matches LearnerNotReady, and Timeout also matches the other
 * timeouts.
 */
export function mentions(error: unknown, ...names: readonly EtcdErrorName[]): boolean {
  const text = error instanceof Error ? error.message : error;
  return typeof text === 'string' && names.some((name) => text.includes(bareMessage(name)));
}

/** gRPC-Go's names of the status codes, indexed by code. */
export const codeNames: readonly string[] = [
  'OK',
  'Canceled',
  'Unknown',
  'InvalidArgument',
  'DeadlineExceeded',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'ResourceExhausted',
  'FailedPrecondition',
  'Aborted',
  'OutOfRange',
  'Unimplemented',
  'Internal',
  'Unavailable',
  'DataLoss',
  'Unauthenticated',
];

/** A status as gRPC-Go prints it. */
export function statusText(code: number, message: string): string {
  return `rpc error: code = ${codeNames[code] ?? `Code(${code})`} desc = ${message}`;
}

/** This message also appears among the errors of a member's Status. */
export const loadingMessage = "etcdserver: this member is loading the leader's snapshot";

/** A member cannot read keys while it loads a leader's snapshot. Clients retry on another one. */
export class LoadingError extends StatusError {
  constructor() {
    super(Code.unavailable, loadingMessage);
  }
}

/**
 * A call needs a record that is damaged on this member's disk. Clients repeat a read after
 * Unavailable, so that code is used only if another member has a copy. Only logs show the `cause`.
 */
export class DamageError extends StatusError {
  readonly exitReason = 'DamagedData';
  readonly hasOtherCopies: boolean;
  readonly #subject: string;

  constructor(subject: string, hasOtherCopies: boolean, cause: unknown) {
    const message = `etcdserver: this member's store is damaged, so it cannot read ${subject}`;
    super(hasOtherCopies ? Code.unavailable : Code.dataLoss, message);
    this.hasOtherCopies = hasOtherCopies;
    this.#subject = subject;
    this.cause = cause;
  }

  /** The same error, but naming what the caller has asked for. */
  about(subject: string): DamageError {
    return new DamageError(subject, this.hasOtherCopies, this.cause);
  }

  /** The error for a write that was applied, but whose response cannot be built. */
  afterWrite(): DamageError {
    return this.about(`${this.#subject} for the response, but the request was applied`);
  }
}

/**
 * Returns undefined instead of throwing on damage, for reads that are not essential, such as a
 * metric.
 */
export function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof DamageError) return undefined;
    throw error;
  }
}

/** A prefix quota refuses a write. The text begins like that of NoSpace, but there is no alarm. */
export class PrefixQuotaError extends StatusError {
  constructor(prefix: string, cause: string) {
    const [code, message] = table.NoSpace;
    super(code, `${message}: prefix ${JSON.stringify(prefix)} ${cause}`);
  }
}

export const replicaMessage =
  'etcdserver: this cluster is a replica, which serves only serializable reads and watches: use ' +
  'its source, or promote it';

/**
 * A replica, the read-only copy of another cluster, refuses a call. The code is the one with which
 * a learner refuses calls, so clients do not retry.
 */
export class ReplicaError extends StatusError {
  constructor() {
    super(Code.failedPrecondition, replicaMessage);
  }
}

/**
 * This message appears among the errors of a member's Status. It does not say what is damaged,
 * because that would name keys, and any user may read the Status.
 */
export const damagedMessage = 'etcdserver: this member has found damage in its store';

/** This message also appears among the errors of a member's Status. */
export function outageMessage(outage: string): string {
  return `etcdserver: this member cannot serve, because ${outage}`;
}

/**
 * With `--drain-when-unhealthy`, a member that cannot serve sends its clients to other members,
 * which is called draining. It refuses a call with this error before the call has any effect, or
 * ends a stream with it.
 */
export class OutageError extends StatusError {
  readonly outage: string;
  readonly call: 'refused' | 'ended';

  constructor(outage: string, call: 'refused' | 'ended') {
    super(Code.unavailable, outageMessage(outage));
    this.outage = outage;
    this.call = call;
  }
}

/** Whether a draining member has refused the call, so that its client may repeat it. */
export function isRefusal(error: unknown): boolean {
  return error instanceof OutageError && error.call === 'refused';
}

/**
 * If an error has the code Unavailable and this message, etcd's Go client takes the call for
 * unsent, and repeats it even if it is a write.
 */
export const notSentMessage = 'there is no connection available';

const noRoomWords = {
  read: ['', 'ask for fewer keys at once'],
  write: ['the request was applied, but there is ', 'ask for fewer keys at once'],
  watch: ['one revision has too many events: ', 'read the keys again and watch from there'],
} as const;

/** A response does not fit into the member's memory limit. The advice depends on the request. */
export class MemoryLimitError extends StatusError {
  readonly #builtBytes: number;
  readonly #limitBytes: number;

  constructor(builtBytes: number, limitBytes: number, kind: keyof typeof noRoomWords = 'read') {
    const [outcome, advice] = noRoomWords[kind];
    const mib = (bytes: number): string => `${Math.floor(bytes / 2 ** 20)} MiB`;
    super(
      Code.resourceExhausted,
      `etcdserver: ${outcome}no memory for a response of more than ${mib(builtBytes)} right now, ` +
        `under the member's limit of ${mib(limitBytes)}: ${advice}, or raise the limit`,
    );
    this.#builtBytes = builtBytes;
    this.#limitBytes = limitBytes;
  }

  wordedFor(kind: keyof typeof noRoomWords): MemoryLimitError {
    return new MemoryLimitError(this.#builtBytes, this.#limitBytes, kind);
  }
}
