/** What ends a command: the words behind `Error:` and etcdctl's exit codes. */
import { status } from '@grpc/grpc-js';
import { etcdMessage, statusText } from '../etcd/errors.ts';

export const exitCodes = {
  error: 1,
  badConnection: 2,
  /** Of a transaction or watch that was typed. */
  invalidInput: 3,
  /** A flag that exists, with a value that does not. */
  badFeature: 4,
  interrupted: 5,
  badArguments: 128,
} as const;
export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

export class Failure extends Error {
  override readonly name = 'Failure';
  readonly exitCode: number;
  /** False: all that is to be said has been said. */
  readonly isShown: boolean;

  /** `cause`: a call, whose hint is then shown. */
  constructor(exitCode: number, message: string, isShown = true, cause?: unknown) {
    super(message, { cause });
    this.exitCode = exitCode;
    this.isShown = isShown;
  }
}

export function badArguments(message: string): Failure {
  return new Failure(exitCodes.badArguments, message);
}

/** A call that the server refused or that did not reach it. */
export class CallError extends Error {
  override readonly name = 'CallError';
  readonly code: number;
  readonly details: string;
  /** What is known about the connection when there was none. */
  readonly hint: string | undefined;

  constructor(code: number, details: string, hint?: string) {
    super(callWords(code, details));
    this.code = code;
    this.details = details;
    this.hint = hint;
  }

  /** The words where etcdctl does not look up etcd's errors. */
  get plainWords(): string {
    return plainWords(this.code, this.details);
  }
}

/** etcd's client library has a table of etcd's errors, and these are not in it. */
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

function callWords(code: number, details: string): string {
  if (details.startsWith('etcdserver: ') && !unlisted.has(details)) return details;
  return plainWords(code, details);
}

function plainWords(code: number, details: string): string {
  if (code === status.DEADLINE_EXCEEDED) return 'context deadline exceeded';
  return statusText(code, details);
}
