/** Calls to one etcd endpoint, typed by the generated `methods`. The callers own the retries. */
import {
  type ChannelOptions,
  type Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  Metadata,
} from '@grpc/grpc-js';
import {
  type GrpcServerAddress,
  grpcClient,
  lookupFailureOf,
  targetOf,
} from '../base/net/grpc-client.ts';

/** A row of `methods`, such as `methods.KV.Range`. */
export type Method<Q, R, Kind = 'unary'> = {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly kind: Kind;
  readonly encodeRequest: (request: Q) => Uint8Array;
  readonly decodeResponse: (bytes: Uint8Array) => R;
};

/** An absolute time in Unix milliseconds; Infinity means no deadline. */
export type Deadline = number;

export type CallOptions = {
  readonly deadline?: Deadline;
  readonly token?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** Whether the call waits for a connection. By default it fails at once if there is none. */
  readonly waitForReady?: boolean;
};

/** gRPC-Go's minimum interval between pings. etcd disconnects a client that pings within 5 s. */
export const keepAliveMsMin = 10_000;

export class Channel {
  readonly #client: Client;

  constructor(server: GrpcServerAddress, options: ChannelOptions) {
    this.#client = grpcClient(server, options);
  }

  get target(): string {
    return targetOf(this.#client);
  }

  /** Why there is no address to dial, if there is none. */
  get lookupFailure(): string | undefined {
    return lookupFailureOf(this.#client);
  }

  /** Rejects with gRPC's `ServiceError`. */
  call<Q, R>(method: Method<Q, R>, request: NoInfer<Q>, options: CallOptions): Promise<R> {
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        ...wireOf(method),
        request,
        ...headOf(options),
        (error, response) => (error === null ? resolve(response as R) : reject(error)),
      );
    });
  }

  serverStream<Q, R>(
    method: Method<Q, R, 'server-stream'>,
    request: NoInfer<Q>,
    options: CallOptions,
  ): ClientReadableStream<R> {
    return this.#client.makeServerStreamRequest(...wireOf(method), request, ...headOf(options));
  }

  stream<Q, R>(
    method: Method<Q, R, 'bidi-stream'>,
    options: CallOptions,
  ): ClientDuplexStream<Q, R> {
    return this.#client.makeBidiStreamRequest(...wireOf(method), ...headOf(options));
  }

  /** Resolves when the channel is connected, or with the reason why the wait has ended. */
  connected(deadline: Deadline): Promise<Error | undefined> {
    return new Promise((resolve) => this.#client.waitForReady(deadline, resolve));
  }

  close(): void {
    this.#client.close();
  }
}

function wireOf<Q, R>({ path, encodeRequest, decodeResponse }: Method<Q, R, unknown>) {
  const serialize = (request: Q): Buffer => Buffer.from(encodeRequest(request));
  return [path, serialize, decodeResponse] as const;
}

function headOf({ deadline = Infinity, token, headers = {}, waitForReady = false }: CallOptions) {
  const metadata = new Metadata({ waitForReady });
  for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
  if (token !== undefined) metadata.set('token', token);
  return [metadata, { deadline }] as const;
}
