import { status } from '@grpc/grpc-js';
import type { Method } from '../../../src/client/channel.ts';
import { EtcdError, type EtcdErrorName } from '../../../src/proto/errors.ts';

/** Answers one RPC. A response has only the fields that the operator reads. */
export type Handler = readonly [path: string, answer: (request: never) => unknown];

type Given<Q> = { [Field in keyof Q]-?: Exclude<Q[Field], undefined> };

export function on<Q, R>(
  method: Method<Q, R>,
  answer: (request: Given<Q>) => Partial<R> | void,
): Handler {
  return [method.path, answer];
}

/** Throws one of etcd's errors as the gRPC client does. */
export function refuse(name: EtcdErrorName): never {
  const { code, message } = new EtcdError(name);
  throw Object.assign(new Error(`${code} ${status[code]}: ${message}`), { code });
}
