import type { ClientDuplexStream, ClientReadableStream, ServiceError } from '@grpc/grpc-js';
import { callErrorOf } from './connection.ts';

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
