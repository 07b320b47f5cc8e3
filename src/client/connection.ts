import {
  type ChannelOptions,
  type ClientDuplexStream,
  type ClientReadableStream,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { type Clock, systemClock } from '../base/clock.ts';
import { type ClientTls, grpcTlsContext } from '../base/net/grpc-client.ts';
import { notSentMessage } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { CallError, callErrorOf, hasEtcdError, isTokenRefusal, received } from './call-error.ts';
import {
  type CallOptions,
  Channel,
  type Deadline,
  keepAliveMsMin,
  type Method,
} from './channel.ts';
import { withAdvice } from './connection-advice.ts';
import { type Endpoint, parseEndpoint } from './endpoint.ts';

type Login = {
  readonly user: string;
  readonly password: string;
  /** Returns the current password. It is called when the server has refused `password`. */
  readonly reload?: () => Promise<string | undefined>;
};

export type ConnectionSettings = {
  readonly endpoints: readonly string[];
  /** If undefined, only endpoints with a TLS scheme use TLS, with the system's CAs. */
  readonly tls: ClientTls | undefined;
  /** Local addresses that forward to endpoints, by `host:port`. TLS still verifies that host. */
  readonly tunnels?: ReadonlyMap<string, string> | undefined;
  readonly login: Login | undefined;
  readonly token: string | undefined;
  readonly userAgent?: string | undefined;
  readonly dialTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly sendBytesMax: number;
  readonly receiveBytesMax: number;
};

const clientApiVersion = '3.7';
const leaderRequired = { hasleader: 'true' };
const attemptsMax = 100;
const attemptPauseMs = 25;
/** How long to wait for another endpoint before reusing one that just failed. */
const otherEndpointMs = 100;
const lastErrorMs = 50;
const stepMs = 500;
/**
 * A token that is younger than this is assumed to be valid, so that a command that opens a stream
 * logs in only once.
 */
const freshTokenMs = 1_000;
/** Bounds a login for a call without a deadline, since other calls wait for it too. */
const loginMsMax = 20_000;

/** The methods that are safe to retry when their outcome is unknown, as in etcd's client. */
const repeatable: ReadonlySet<string> = new Set(
  [
    methods.Auth.Authenticate,
    methods.Auth.RoleGet,
    methods.Auth.RoleList,
    methods.Auth.UserGet,
    methods.Auth.UserList,
    methods.Cluster.MemberList,
    methods.Data.Access,
    methods.Data.Origin,
    methods.KV.Range,
    methods.Lease.LeaseGrant,
    methods.Lease.LeaseLeases,
    methods.Lease.LeaseRevoke,
    methods.Lease.LeaseTimeToLive,
    methods.Maintenance.Alarm,
    methods.Maintenance.HashKV,
    methods.Maintenance.MoveLeader,
    methods.Maintenance.Status,
    methods.Replica.Promote,
    methods.Replica.Replay,
    methods.Replica.ReplicaState,
  ].map(({ path }) => path),
);

/** A connection to a cluster. It uses the first endpoint that responds until that one fails. */
export class Connection {
  readonly #settings: ConnectionSettings;
  readonly #channels: readonly Channel[];
  #current: Channel | undefined;
  #token: string | undefined;
  /** Undefined if the settings have a token, or have no password. */
  readonly #login: Login | undefined;
  #loggingIn: Promise<void> | undefined;
  /** Counts the logins that have succeeded. */
  #logins = 0;
  #loggedInMs = -Infinity;
  #isClosed = false;
  readonly #clock: Clock;

  constructor(settings: ConnectionSettings, clock = systemClock) {
    const { login, token, keepAliveTimeoutMs } = settings;
    const keepAliveMs = Math.max(settings.keepAliveMs, keepAliveMsMin);
    this.#clock = clock;
    this.#login = token === undefined && login?.password !== '' ? login : undefined;
    this.#settings = settings;
    this.#token = token;
    this.#channels = settings.endpoints.map((text) => {
      const endpoint = parseEndpoint(text);
      const { target } = endpoint;
      const tls = tlsFor(endpoint, settings.tls);
      const tunnel = settings.tunnels?.get(target);
      const serverName = target.replace(/:\d+$/, '');
      const server =
        tunnel === undefined
          ? { target, tls }
          : { target: tunnel, tls: tls && { ...tls, serverName }, isDirect: true };
      return new Channel(server, optionsOf(settings), { keepAliveMs, keepAliveTimeoutMs, clock });
    });
    if (this.#channels.length === 1) this.#current = this.#channels[0];
  }

  /** Gets a token if a user and password are set. Succeeds if authentication is disabled. */
  async login(): Promise<void> {
    const { dialTimeoutMs } = this.#settings;
    await this.#sharedLogin(dialTimeoutMs > 0 ? Date.now() + dialTimeoutMs : Infinity);
  }

  async call<Q, R>(method: Method<Q, R>, request: NoInfer<Q>, deadline: Deadline): Promise<R> {
    const bytes = method.encodeRequest(request);
    const { sendBytesMax } = this.#settings;
    if (bytes.length > sendBytesMax) {
      const sizes = `(${bytes.length} vs. ${sendBytesMax})`;
      const message = `trying to send message larger than max ${sizes}`;
      throw new CallError(status.RESOURCE_EXHAUSTED, message);
    }
    return await this.#attempt(method, deadline, (channel) =>
      this.#send(channel, method, bytes, deadline),
    );
  }

  /** Opens a server stream, which may end with an error. */
  async serverStream<Q, R>(
    method: Method<Q, R, 'server-stream'>,
    request: NoInfer<Q>,
    deadline: Deadline,
  ): Promise<ClientReadableStream<R>> {
    const channel = await this.#readyForStream(deadline);
    return channel.serverStream(method, request, { ...this.#options(), deadline });
  }

  /**
   * Opens a bidirectional stream, which the server ends if it loses its leader. `deadline` bounds
   * only the wait for an endpoint and a login.
   */
  async stream<Q, R>(
    method: Method<Q, R, 'bidi-stream'>,
    deadline: Deadline,
  ): Promise<ClientDuplexStream<Q, R>> {
    const channel = await this.#readyForStream(deadline);
    return channel.stream(method, this.#options(leaderRequired));
  }

  /** Sends one message on a bidirectional stream, and returns the first answer. */
  async exchange<Q, R>(
    method: Method<Q, R, 'bidi-stream'>,
    request: NoInfer<Q>,
    deadline: Deadline,
  ): Promise<R> {
    return await this.#attempt(method, deadline, async (channel) => {
      const stream = channel.stream(method, { ...this.#options(leaderRequired), deadline });
      stream.write(request);
      for await (const answer of received(stream)) {
        stream.end();
        return answer;
      }
      throw new CallError(status.UNAVAILABLE, 'the server ended the stream');
    });
  }

  /** Whether a new login may cure this refusal. */
  isCuredByLogin(details: string): boolean {
    return this.#login !== undefined && isTokenRefusal(details);
  }

  /** The number of bytes that have arrived, including those of incomplete messages. */
  get receivedBytes(): number {
    return this.#channels.reduce((sum, channel) => sum + channel.receivedBytes, 0);
  }

  /** Returns the current endpoint's channel, or else the first one that connects. */
  async ready(deadline: Deadline): Promise<Channel> {
    if (this.#current !== undefined) return this.#current;
    const failed = async (): Promise<never> => {
      const details = await Promise.all(this.#channels.map(lastErrorOf));
      throw new CallError(status.DEADLINE_EXCEEDED, 'no endpoint was reached', hintOf(details));
    };
    this.#current = await firstReached(this.#channels, deadline).catch(failed);
    return this.#current;
  }

  /** Switches to another endpoint. The current one is reused only if no other is reachable. */
  async leave(): Promise<void> {
    const left = this.#current;
    if (this.#channels.length < 2 || left === undefined) return;
    const others = this.#channels.filter((channel) => channel !== left);
    const soon = Date.now() + otherEndpointMs;
    this.#current = await firstReached(others, soon).catch(() => undefined);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#channels) channel.close();
  }

  /**
   * Logs in; concurrent callers share one login. The old token stays in use until there is a new
   * one, so a failed login changes nothing.
   */
  async #sharedLogin(deadline: Deadline): Promise<void> {
    if (this.#login === undefined) return;
    this.#loggingIn ??= this.#authenticate(this.#login, deadline).finally(() => {
      this.#loggingIn = undefined;
    });
    await this.#loggingIn;
  }

  async #authenticate(login: Login, deadline: Deadline): Promise<void> {
    const send = (password: string) =>
      this.call(methods.Auth.Authenticate, { name: login.user, password }, deadline);
    try {
      const answer = await send(login.password).catch(async (error: unknown) => {
        const current = hasEtcdError(error, 'AuthFailed') ? await login.reload?.() : undefined;
        if (current === undefined || current === login.password) throw error;
        return await send(current);
      });
      this.#token = answer.token;
    } catch (error) {
      if (!hasEtcdError(error, 'AuthNotEnabled')) throw error;
      this.#token = undefined;
    }
    this.#logins += 1;
    this.#loggedInMs = this.#clock.monotonicMs();
  }

  /**
   * Logs in on behalf of a call, and repeats an unanswered login until the call's deadline. The
   * login itself may outlast the call, so that later calls get a token even if all deadlines are
   * short.
   */
  async #loginBy(deadline: Deadline): Promise<void> {
    const done = new AbortController();
    const repeated = async (attempt: number): Promise<void> => {
      await this.#sharedLogin(Date.now() + loginMsMax).catch(async (error: unknown) => {
        const isUnanswered = error instanceof CallError && error.isUnanswered;
        if (!isUnanswered || done.signal.aborted || attempt >= attemptsMax) throw error;
        await repeated(attempt + 1);
      });
    };
    const late = this.#clock.after(Math.max(0, deadline - Date.now()), done.signal).then(() => {
      throw new CallError(status.DEADLINE_EXCEEDED, 'the login took too long');
    });
    await Promise.race([repeated(1), late]).finally(() => done.abort());
  }

  /**
   * A stream cannot be retried once the caller has it. So the connection logs in again before it
   * opens a stream, as etcd's client does.
   */
  async #readyForStream(deadline: Deadline): Promise<Channel> {
    const isFresh = this.#clock.monotonicMs() - this.#loggedInMs < freshTokenMs;
    if (this.#login !== undefined && !isFresh) await this.#loginBy(deadline);
    return await this.ready(deadline);
  }

  async #attempt<R>(
    { path }: { readonly path: string },
    deadline: Deadline,
    send: (channel: Channel) => Promise<R>,
  ): Promise<R> {
    for (let attempt = 1; ; attempt += 1) {
      const channel = await this.ready(deadline);
      const logins = this.#logins;
      try {
        return await send(channel);
      } catch (error) {
        if (!(error instanceof CallError) || attempt >= attemptsMax) throw error;
        if (this.isCuredByLogin(error.details) && path !== methods.Auth.Authenticate.path) {
          // Another call may have logged in since this one was sent.
          if (logins === this.#logins) await this.#loginBy(deadline);
        } else if (!(await this.#mayRepeat(error, path, channel))) throw error;
        await this.#pauseAfter(attempt, deadline);
      }
    }
  }

  async #mayRepeat(error: CallError, path: string, channel: Channel): Promise<boolean> {
    // Users or roles changed during the call. A client that is identified by its certificate can
    // simply retry, but a fixed token stays outdated.
    if (hasEtcdError(error, 'AuthOldRevision')) return this.#settings.token === undefined;
    const isLearner = hasEtcdError(error, 'NotSupportedForLearner');
    const isSafe = repeatable.has(path) || error.details === notSentMessage;
    const isRepeated =
      (isLearner && this.#channels.length > 1) || (isSafe && error.code === status.UNAVAILABLE);
    // Of several calls that fail together, only the first switches to another endpoint. The second
    // would otherwise switch back.
    if (isRepeated && channel === this.#current) await this.leave();
    return isRepeated;
  }

  /** Pauses each time a quorum of the endpoints has been tried. */
  async #pauseAfter(attempt: number, deadline: Deadline): Promise<void> {
    const quorum = Math.floor(this.#channels.length / 2) + 1;
    if (attempt % quorum !== 0) return;
    const pauseMs = Math.max(0, Math.min(attemptPauseMs, deadline - Date.now()));
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }

  async #send<R>(
    channel: Channel,
    method: Method<never, R>,
    bytes: Uint8Array,
    deadline: Deadline,
  ): Promise<R> {
    const encoded = { ...method, encodeRequest: () => bytes };
    try {
      // Some releases of etcd refuse a login that carries an expired token.
      const token = method.path === methods.Auth.Authenticate.path ? undefined : this.#token;
      return await channel.call(encoded, undefined, { ...this.#options(), token, deadline });
    } catch (error) {
      const failure = error as ServiceError;
      // gRPC also throws errors without a status, for example once the channel is closed.
      if (typeof failure.code !== 'number') throw error;
      const isLate = failure.code === status.DEADLINE_EXCEEDED;
      throw callErrorOf(failure, isLate ? hintOf([await lastErrorOf(channel)]) : undefined);
    }
  }

  #options(more: Readonly<Record<string, string>> = {}): CallOptions {
    const headers = { 'client-api-version': clientApiVersion, ...more };
    return { headers, token: this.#token, waitForReady: true };
  }
}

/**
 * Returns the TLS settings for one endpoint. The endpoint's scheme decides whether TLS is used. If
 * it has no scheme, the connection's settings decide.
 */
function tlsFor({ security }: Endpoint, given: ClientTls | undefined): ClientTls | undefined {
  if (security === 'never') return undefined;
  return security === 'always' ? (given ?? { context: grpcTlsContext({}) }) : given;
}

function optionsOf(settings: ConnectionSettings): ChannelOptions {
  return {
    ...(settings.userAgent && { 'grpc.primary_user_agent': settings.userAgent }),
    'grpc.enable_channelz': 0,
    'grpc.max_send_message_length': -1,
    'grpc.max_receive_message_length': settings.receiveBytesMax,
    'grpc.initial_reconnect_backoff_ms': 100,
    'grpc.max_reconnect_backoff_ms': 1_000,
  };
}

/** Rejects if no channel connects before the deadline. */
async function firstReached(channels: readonly Channel[], deadline: Deadline): Promise<Channel> {
  let isOver = false;
  const reach = async (channel: Channel): Promise<Channel> => {
    // Wait in short steps: a wait cannot be cancelled and would keep the process alive.
    while (!isOver && Date.now() < deadline) {
      const step = Math.min(deadline, Date.now() + stepMs);
      const error = await channel.connected(step);
      if (error === undefined) return channel;
      if (error.message.includes('closed')) break; // The channel was closed meanwhile.
    }
    throw new Error('not reached');
  };
  try {
    return await Promise.any(channels.map(reach));
  } finally {
    isOver = true;
  }
}

/** Gets the last connection error by making a fail-fast call. */
async function lastErrorOf(channel: Channel): Promise<string | undefined> {
  const details = await channel
    .call(methods.Maintenance.Status, {}, { deadline: Date.now() + lastErrorMs })
    .then(
      () => '',
      (error: unknown) => (error as ServiceError).details,
    );
  const found = /No connection established\. Last error: (.*?)\.?(?: Resolution note: .*)?$/s;
  const { lookupFailure, proxyAdvice, receivedBytes } = channel;
  // A proxy that cannot reach the server may stay silent.
  const silence = proxyAdvice && receivedBytes === 0 ? 'no answer' : undefined;
  const reason = found.exec(details)?.[1] ?? lookupFailure ?? silence;
  if (reason === undefined) return undefined;
  // Strip the error's class name and the timestamp that gRPC adds.
  const line = reason.trim().replace(/\s*\n\s*/g, ' ');
  const message = line.replace(/^(?:\w*Error(?: \[\w+\])?: )+| \(\d{4}-[^)]*\)$/g, '');
  return `${channel.target}: ${withAdvice(message)}${proxyAdvice ? `; ${proxyAdvice}` : ''}`;
}

function hintOf(details: readonly (string | undefined)[]): string | undefined {
  const known = details.filter((one) => one !== undefined);
  return known.length === 0 ? undefined : known.join('\n');
}
