import { InvariantError } from '../../base/assert.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { Code, EtcdError, StatusError } from '../../proto/errors.ts';
import { DecodeError } from '../../proto/wire.ts';
import { endedFor } from '../telemetry/calls/endings.ts';

export type Status = { readonly code: number; readonly message: string };

/** The reasons a call's signal is aborted with; the words are those of Go's context package. */
export const callCanceled = new StatusError(Code.canceled, 'context canceled');
export const callDeadlineExceeded = new StatusError(
  Code.deadlineExceeded,
  'context deadline exceeded',
);

/**
 * Converts an error to a status. As in gRPC-Go, an unexpected error becomes Unknown with its own
 * text. A broken invariant is rethrown as an uncaught exception, so that the member stops.
 */
export function statusOf(error: unknown): Status {
  if (error instanceof EtcdError || error instanceof StatusError) {
    return { code: error.code, message: error.message };
  }
  if (error instanceof DecodeError) {
    const message = `grpc: error unmarshalling request: ${error.message}`;
    return { code: Code.internal, message };
  }
  if (error instanceof InvariantError) {
    queueMicrotask(() => {
      throw error;
    });
  }
  if (isNamed(error, 'AbortError')) return statusOf(callCanceled);
  if (isNamed(error, 'TimeoutError')) return statusOf(callDeadlineExceeded);
  return { code: Code.unknown, message: messageOf(error) };
}

/**
 * Whether an error is unexpected and should be logged. etcd's own errors that have no code are not
 * logged, because there may be thousands a second.
 */
export function isUnexpectedError({ code, message }: Status): boolean {
  return code === Code.unknown && !message.startsWith('etcdserver: ');
}

export function messageTooLarge(bytes: number, bytesMax: number): StatusError {
  const message = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`;
  return endedFor('request-too-large', new StatusError(Code.resourceExhausted, message));
}

function isNamed(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
}
