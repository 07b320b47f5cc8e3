import {
  type ChannelOptions,
  type Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { grpcClient, lookupFailureOf, targetOf } from '../base/net/grpc-client.ts';
import { type EtcdErrorName, etcdMessage } from '../etcd/errors.ts';
import {
  decodeAuthenticateResponse,
  encodeAuthenticateRequest,
} from '../etcd/proto/generated/etcdserverpb.ts';
import { withAdvice } from './connection-advice.ts';
import { parseEndpoint } from './endpoint.ts';
import { CallError } from './failure.ts';
import { type TlsSettings, tlsFor } from './tls.ts';

export type Method<Q, R> = {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly encode: (request: Q) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => R;
  /** Whether the request is safe to retry when its outcome is unknown. */
  readonly canRepeat: boolean;
};

/** `name` is `Service/Method` of etcd's own package. */
export function method<Q, R>(
  name: string,
  encode: (request: Q) => Uint8Array,
  decode: (bytes: Uint8Array) => R,
  canRepeat = false,
): Method<Q, R> {
  return { path: `/etcdserverpb.${name}`, encode, decode, canRepeat };
}

export type ConnectionSettings = {
  readonly endpoints: readonly string[];
  /** If undefined, only endpoints with a TLS scheme use TLS, with the system's CAs. */
  readonly tls: TlsSettings | undefined;
  readonly login: { readonly user: string; readonly password: string } | undefined;
  readonly token: string | undefined;
  readonly dialTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly sendBytesMax: number;
  readonly receiveBytesMax: number;
};

/** An absolute time in Unix milliseconds; Infinity means no deadline. */
export type Deadline = number;

const clientApiVersion = '3.7';
const attemptsMax = 100;
const attemptPauseMs = 25;
/** gRPC-Go's minimum ping interval. etcd disconnects clients that ping too often. */
const keepAliveMsMin = 10_000;
/** How long to wait for another endpoint before reusing one that just failed. */
const otherEndpointMs = 100;
const lastErrorMs = 50;
const stepMs = 500;

const authenticate = method(
  'Auth/Authenticate',
  encodeAuthenticateRequest,
  decodeAuthenticateResponse,
);

/** A connection to a cluster. It uses the first endpoint that responds until that one fails. */
export class Connection {
  readonly #settings: ConnectionSettings;
  readonly #clients: readonly Client[];
  #current: Client | undefined;
  #token: string | undefined;
  #isClosed = false;

  constructor(settings: ConnectionSettings) {
    this.#settings = settings;
    this.#token = settings.token;
    this.#clients = settings.endpoints.map((text) => {
      const endpoint = parseEndpoint(text);
      const server = { target: endpoint.target, tls: tlsFor(endpoint, settings.tls) };
      return grpcClient(server, optionsOf(settings));
    });
    if (this.#clients.length === 1) this.#current = this.#clients[0];
  }

  /** Gets a token if a user and password are set. Succeeds if authentication is disabled. */
  async login(): Promise<void> {
    const { login, token, dialTimeoutMs } = this.#settings;
    if (login === undefined || token !== undefined || login.password === '') return;
    this.#token = undefined;
    try {
      const request = { name: login.user, password: login.password };
      const deadline = dialTimeoutMs > 0 ? Date.now() + dialTimeoutMs : Infinity;
      this.#token = (await this.call(authenticate, request, deadline)).token;
    } catch (error) {
      if (!hasWords(error, 'AuthNotEnabled')) throw error;
    }
  }

  async call<Q, R>(method: Method<Q, R>, request: Q, deadline: Deadline): Promise<R> {
    const bytes = method.encode(request);
    const { sendBytesMax } = this.#settings;
    if (bytes.length > sendBytesMax) {
      const sizes = `(${bytes.length} vs. ${sendBytesMax})`;
      const words = `trying to send message larger than max ${sizes}`;
      throw new CallError(status.RESOURCE_EXHAUSTED, words);
    }
    for (let attempt = 1; ; attempt += 1) {
      const client = await this.ready(deadline);
      try {
        return await this.#send(client, method, bytes, deadline);
      } catch (error) {
        if (!(error instanceof CallError) || attempt >= attemptsMax) throw error;
        if (!(await this.#mayRepeat(error, method))) throw error;
        await this.#pauseAfter(attempt, deadline);
      }
    }
  }

  /** Opens a server stream, which may end with an error. */
  async serverStream<Q, R>(
    method: Method<Q, R>,
    request: Q,
    deadline: Deadline,
  ): Promise<ClientReadableStream<R>> {
    const client = await this.ready(deadline);
    const { path, encode, decode } = method;
    const serialize = (message: Q): Buffer => Buffer.from(encode(message));
    const options = { deadline };
    return client.makeServerStreamRequest(path, serialize, decode, request, this.#head(), options);
  }

  /** Opens a bidirectional stream, which the server ends if it loses its leader. */
  async stream<Q, R>(method: Method<Q, R>, deadline: Deadline): Promise<ClientDuplexStream<Q, R>> {
    const client = await this.ready(deadline);
    const { path, encode, decode } = method;
    const head = this.#head();
    head.set('hasleader', 'true');
    const serialize = (message: Q): Buffer => Buffer.from(encode(message));
    return client.makeBidiStreamRequest(path, serialize, decode, head);
  }

  /** Returns the current endpoint's client, or else the first one that connects. */
  async ready(deadline: Deadline): Promise<Client> {
    if (this.#current !== undefined) return this.#current;
    const failed = async (): Promise<never> => {
      const details = await Promise.all(this.#clients.map(lastErrorOf));
      throw new CallError(status.DEADLINE_EXCEEDED, 'no endpoint was reached', hintOf(details));
    };
    this.#current = await firstReached(this.#clients, deadline).catch(failed);
    return this.#current;
  }

  /** Switches to another endpoint. The current one is reused only if no other is reachable. */
  async leave(): Promise<void> {
    const left = this.#current;
    if (this.#clients.length < 2 || left === undefined) return;
    const others = this.#clients.filter((client) => client !== left);
    const soon = Date.now() + otherEndpointMs;
    this.#current = await firstReached(others, soon).catch(() => undefined);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients) client.close();
  }

  async #mayRepeat(error: CallError, method: Method<never, unknown>): Promise<boolean> {
    const { login } = this.#settings;
    const hasOldToken = hasWords(error, 'InvalidAuthToken') || hasWords(error, 'AuthOldRevision');
    if (hasOldToken && this.#settings.token === undefined) {
      if (login !== undefined) await this.login();
      return true;
    }
    const isLearner = hasWords(error, 'NotSupportedForLearner');
    const isRepeated =
      (isLearner && this.#clients.length > 1) ||
      (method.canRepeat && error.code === status.UNAVAILABLE);
    if (isRepeated) await this.leave();
    return isRepeated;
  }

  /** Pauses each time a quorum of the endpoints has been tried. */
  async #pauseAfter(attempt: number, deadline: Deadline): Promise<void> {
    const quorum = Math.floor(this.#clients.length / 2) + 1;
    if (attempt % quorum !== 0) return;
    const pauseMs = Math.min(attemptPauseMs, deadline - Date.now());
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }

  async #send<R>(
    client: Client,
    { path, decode }: Method<never, R>,
    bytes: Uint8Array,
    deadline: Deadline,
  ): Promise<R> {
    const sent = await new Promise<R | ServiceError>((resolve) => {
      const serialize = (message: Uint8Array): Buffer => Buffer.from(message);
      const done = (error: ServiceError | null, answer?: R): void =>
        resolve(error ?? (answer as R));
      client.makeUnaryRequest(path, serialize, decode, bytes, this.#head(), { deadline }, done);
    });
    if (!(sent instanceof Error)) return sent;
    const isLate = sent.code === status.DEADLINE_EXCEEDED;
    throw callErrorOf(sent, isLate ? hintOf([await lastErrorOf(client)]) : undefined);
  }

  #head(): Metadata {
    const head = new Metadata({ waitForReady: true });
    head.set('client-api-version', clientApiVersion);
    if (this.#token !== undefined) head.set('token', this.#token);
    return head;
  }
}

function optionsOf(settings: ConnectionSettings): ChannelOptions {
  return {
    'grpc.keepalive_time_ms': Math.max(settings.keepAliveMs, keepAliveMsMin),
    'grpc.keepalive_timeout_ms': settings.keepAliveTimeoutMs,
    'grpc.max_send_message_length': -1,
    'grpc.max_receive_message_length': settings.receiveBytesMax,
    'grpc.initial_reconnect_backoff_ms': 100,
    'grpc.max_reconnect_backoff_ms': 1_000,
  };
}

/** Rejects if no client connects before the deadline. */
async function firstReached(clients: readonly Client[], deadline: Deadline): Promise<Client> {
  let isOver = false;
  const reach = async (client: Client): Promise<Client> => {
    // Wait in short steps: a wait cannot be cancelled and would keep the process alive.
    while (!isOver && Date.now() < deadline) {
      const step = Math.min(deadline, Date.now() + stepMs);
      const error = await new Promise<Error | undefined>((resolve) => {
        client.waitForReady(step, resolve);
      });
      if (error === undefined) return client;
      if (error.message.includes('closed')) break; // The client was closed meanwhile.
    }
    throw new Error('not reached');
  };
  try {
    return await Promise.any(clients.map(reach));
  } finally {
    isOver = true;
  }
}

/** Gets the last connection error by making a fail-fast call. */
async function lastErrorOf(client: Client): Promise<string | undefined> {
  const error = await new Promise<ServiceError | null>((resolve) => {
    const none = (): Buffer => Buffer.alloc(0);
    const options = { deadline: Date.now() + lastErrorMs };
    const path = '/etcdserverpb.Maintenance/Status';
    client.makeUnaryRequest(path, none, () => null, null, new Metadata(), options, resolve);
  });
  const found = /No connection established\. Last error: (.*?)\.?(?: Resolution note: .*)?$/s;
  const reason = found.exec(error?.details ?? '')?.[1] ?? lookupFailureOf(client);
  if (reason === undefined) return undefined;
  // Strip the error's class name and the timestamp that gRPC adds.
  const line = reason.trim().replace(/\s*\n\s*/g, ' ');
  const words = line.replace(/^(?:\w*Error(?: \[\w+\])?: )+| \(\d{4}-[^)]*\)$/g, '');
  return `${targetOf(client)}: ${withAdvice(words)}`;
}

function hintOf(details: readonly (string | undefined)[]): string | undefined {
  const known = details.filter((one) => one !== undefined);
  return known.length === 0 ? undefined : known.join('\n');
}

export function callErrorOf({ code, details }: ServiceError, hint?: string): CallError {
  const size = /^Received message larger than max \((\d+) vs (\d+)\)/.exec(details);
  if (size === null) return new CallError(code, details, hint);
  const words = `grpc: received message larger than max (${size[1]} vs. ${size[2]})`;
  return new CallError(status.RESOURCE_EXHAUSTED, words);
}

export function hasWords(error: unknown, name: EtcdErrorName): boolean {
  return error instanceof CallError && error.details === etcdMessage(name);
}
