/** Errors of failed calls, with the same messages as etcd's Go client. */
import {
  type ClientDuplexStream,
  type ClientReadableStream,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import {
  type EtcdErrorName,
  etcdMessage,
  notSentMessage,
  replicaMessage,
  statusText,
} from '../proto/errors.ts';

/** A call that the server refused or that did not reach it. */
export class CallError extends Error {
  override readonly name = 'CallError';
  readonly code: number;
  readonly details: string;
  /** The connection error, if the server could not be reached. */
  readonly hint: string | undefined;

  constructor(code: number, details: string, hint?: string) {
    super(callMessage(code, details));
    this.code = code;
    this.details = details;
    this.hint = hint;
  }

  /** True if no answer came, as opposed to the server refusing the call. */
  get isUnanswered(): boolean {
    return [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED].includes(this.code);
  }

  /** The raw gRPC message, for commands where etcdctl does not translate etcd's errors. */
  get plainMessage(): string {
    return plainMessage(this.code, this.details);
  }
}

/** The client has refused a message for its size, which it knew from the first bytes. */
export class MessageTooLarge extends CallError {}

/**
 * These errors are missing from the error table of etcd's client library, so etcdctl prints them
 * with their gRPC status.
 */
const unlisted: ReadonlySet<string> = new Set([
  etcdMessage('InvalidClientAPIVersion'),
  etcdMessage('WatchCanceled'),
  etcdMessage('PermissionNotGiven'),
  etcdMessage('TimeoutWaitAppliedIndex'),
  etcdMessage('TimeoutLeaderTransfer'),
  etcdMessage('UnknownMethod'),
  etcdMessage('Canceled'),
  etcdMessage('DeadlineExceeded'),
]);

function callMessage(code: number, details: string): string {
  if (details === notSentMessage) return 'the member has no leader, or its disk hangs';
  if (details.startsWith('etcdserver: ') && !unlisted.has(details)) return details;
  return plainMessage(code, details);
}

function plainMessage(code: number, details: string): string {
  if (code === status.DEADLINE_EXCEEDED) return 'context deadline exceeded';
  return statusText(code, details);
}

/** grpc-js has no code of its own for HTTP/2's ENHANCE_YOUR_CALM. */
const enhanceYourCalm = 'Bandwidth exhausted or memory limit exceeded';

export function callErrorOf({ code, details }: ServiceError, hint?: string): CallError {
  // The server has closed the connection for too many pings. Go's client calls that Unavailable.
  if (details === enhanceYourCalm) return new CallError(status.UNAVAILABLE, details, hint);
  const size = /^Received message larger than max \((\d+) vs (\d+)\)/.exec(details);
  if (size === null) return new CallError(code, details, hint);
  const message = `grpc: received message larger than max (${size[1]} vs. ${size[2]})`;
  return new MessageTooLarge(status.RESOURCE_EXHAUSTED, message);
}

export function hasEtcdError(error: unknown, name: EtcdErrorName): boolean {
  return error instanceof CallError && error.details === etcdMessage(name);
}

/** The token is missing, has expired, or is older than a change of users and roles. */
export function isTokenRefusal(details: string): boolean {
  const names = ['UserEmpty', 'InvalidAuthToken', 'AuthOldRevision'] as const;
  // A watch's `cancelReason` may have the gRPC status before the message.
  return names.some((name) => details.endsWith(etcdMessage(name)));
}

export function isReplicaRefusal(error: unknown): boolean {
  return error instanceof CallError && error.details === replicaMessage;
}

/** Yields a stream's messages. Throws a CallError if the stream fails. */
export async function* received<R>(
  stream: ClientReadableStream<R> | ClientDuplexStream<never, R>,
): AsyncGenerator<R, void> {
  try {
    for await (const message of stream) yield message as R;
  } catch (error) {
    throw callErrorOf(error as ServiceError);
  }
}
