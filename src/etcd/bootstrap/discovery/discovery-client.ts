import { readFileSync } from 'node:fs';
import { type ServiceError, status } from '@grpc/grpc-js';
import { prefixEnd, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { type ClientTls, grpcTlsContext } from '../../../base/net/grpc-client.ts';
import { clientSocketFile, parseSocketUrl } from '../../../base/socket-url.ts';
import { Channel, keepAliveMsMin, type Method } from '../../../client/channel.ts';
import { mentions } from '../../../proto/errors.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import type { WatchResponse } from '../../../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../../proto/generated/mvccpb.ts';
import type { ServiceDiscovery } from '../../config/discovery-settings.ts';
import { limits } from '../../config/limits.ts';
import type { DiscoveryService, RegisteredMember } from './discovery.ts';

const unreached = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED];

/** A client of the discovery cluster. Tries its endpoints in turn until one answers. */
export class DiscoveryClient implements DiscoveryService {
  readonly #settings: ServiceDiscovery;
  readonly #clock: Clock;
  readonly #channels: readonly Channel[];
  /** Index of the endpoint that answered last. */
  #at = 0;
  #token: string | undefined;

  /** Throws when certificate files cannot be read, or the user's password is wrong. */
  static async connect(settings: ServiceDiscovery, clock: Clock): Promise<DiscoveryClient> {
    const client = new DiscoveryClient(settings, clock);
    try {
      await client.#login();
    } catch (error) {
      client.close();
      throw error;
    }
    return client;
  }

  private constructor(settings: ServiceDiscovery, clock: Clock) {
    this.#settings = settings;
    this.#clock = clock;
    const secured = tlsOf(settings);
    const { keepaliveTimeMs } = settings;
    this.#channels = settings.endpoints.map((endpoint) => {
      const { target, security } = read(endpoint, settings);
      const server = { target, tls: security === 'tls' ? secured() : undefined };
      return new Channel(server, {
        'grpc.keepalive_time_ms':
          keepaliveTimeMs > 0 ? Math.max(keepaliveTimeMs, keepAliveMsMin) : -1,
        'grpc.keepalive_timeout_ms': settings.keepaliveTimeoutMs,
        'grpc.max_receive_message_length': -1,
        'grpc.max_reconnect_backoff_ms': limits.discoveryReconnectMsMax,
      });
    });
  }

  async get(key: string): Promise<string | undefined> {
    const { kvs } = await this.#call(methods.KV.Range, { key: utf8Bytes(key) });
    const [found] = kvs;
    return found === undefined ? undefined : utf8Text(found.value);
  }

  async list(prefix: string) {
    const answer = await this.#call(methods.KV.Range, rangeOf(prefix));
    const revision = answer.header?.revision ?? 0;
    return { revision, members: answer.kvs.map(registered) };
  }

  async put(key: string, value: string): Promise<void> {
    await this.#call(methods.KV.Put, { key: utf8Bytes(key), value: utf8Bytes(value) });
  }

  async *watch(prefix: string, fromRevision: number): AsyncGenerator<readonly RegisteredMember[]> {
    const stream = this.#channel.stream(methods.Watch.Watch, { token: this.#token });
    stream.write({ createRequest: { ...rangeOf(prefix), startRevision: fromRevision } });
    try {
      for await (const answer of stream) {
        const { canceled, cancelReason, events } = answer as WatchResponse;
        if (canceled) throw new Error(`the watch was canceled: ${cancelReason}`);
        yield events.flatMap(({ kv }) => (kv === undefined ? [] : [registered(kv)]));
      }
    } finally {
      stream.on('error', () => {}); // Canceling makes the stream emit an error.
      stream.cancel();
    }
  }

  close(): void {
    for (const channel of this.#channels) channel.close();
  }

  get #channel(): Channel {
    return this.#channels[this.#at] as Channel;
  }

  async #login(): Promise<void> {
    const { user, password, dialTimeoutMs } = this.#settings;
    if (user === '' || password === '') return;
    const request = { name: user, password };
    try {
      const answer = await this.#call(methods.Auth.Authenticate, request, dialTimeoutMs);
      this.#token = answer.token;
    } catch (error) {
      if (!mentions(error, 'AuthNotEnabled')) throw error;
    }
  }

  async #call<Q, R>(
    method: Method<Q, R>,
    request: NoInfer<Q>,
    timeoutMs = this.#settings.requestTimeoutMs,
  ): Promise<R> {
    for (let tries = 1; ; tries += 1) {
      const deadline = this.#clock.wallMs() + timeoutMs;
      try {
        return await this.#channel.call(method, request, { deadline, token: this.#token });
      } catch (cause) {
        const { code, details, message } = cause as ServiceError;
        const { proxyAdvice } = this.#channel;
        const advice = proxyAdvice && unreached.includes(code) ? ` (${proxyAdvice})` : '';
        this.#at = (this.#at + 1) % this.#channels.length;
        if (tries >= this.#channels.length)
          throw new Error((details || message) + advice, { cause });
      }
    }
  }
}

/** Parses an endpoint. Its scheme decides about TLS; without one the flags do. */
function read(endpoint: string, settings: ServiceDiscovery): { target: string; security: string } {
  const socket = parseSocketUrl(endpoint);
  if (socket !== undefined) {
    const security = socket.isSecured ? 'tls' : 'plain';
    return { target: `unix:${clientSocketFile(socket)}`, security };
  }
  const parts = /^(https?):\/\/([^/]*)/.exec(endpoint);
  if (parts !== null) {
    return { target: parts[2] ?? '', security: parts[1] === 'https' ? 'tls' : 'plain' };
  }
  const { isInsecure, skipsVerification, certFile, keyFile, caFile } = settings;
  const isPlain = isInsecure && !skipsVerification && `${certFile}${keyFile}${caFile}` === '';
  return { target: endpoint, security: isPlain ? 'plain' : 'tls' };
}

function tlsOf(settings: ServiceDiscovery): () => ClientTls {
  const { certFile, keyFile, caFile, skipsVerification } = settings;
  if ((certFile === '') !== (keyFile === '')) {
    throw new Error(
      `KeyFile and CertFile must both be present[key: ${keyFile}, cert: ${certFile}]`,
    );
  }
  const [certificate, key, authorities] = [certFile, keyFile, caFile].map((path) =>
    path === '' ? undefined : readFileSync(path),
  );
  const files = { certificate, key, authorities };
  return () => ({
    context: grpcTlsContext(files),
    isUnchecked: skipsVerification,
    takesCommonName: true,
  });
}

function rangeOf(prefix: string) {
  const key = utf8Bytes(prefix);
  return { key, rangeEnd: prefixEnd(key) };
}

function registered({ key, value, createRevision }: KeyValue): RegisteredMember {
  return { key: utf8Text(key), value: utf8Text(value), createRevision };
}
