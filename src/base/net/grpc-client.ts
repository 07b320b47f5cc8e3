/** gRPC clients that dial as etcd's do. grpc-js has other rules for names, proxies and TLS. */
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import {
  CallCredentials,
  ChannelCredentials,
  type ChannelOptions,
  Client,
  experimental,
  status,
} from '@grpc/grpc-js';
import { systemClock } from '../clock.ts';
import { messageOf } from '../error-text.ts';
import { nameLookup } from './name-lookup.ts';
import { type Place, type Proxy, placeText, proxyFor, tunnel } from './proxy.ts';
import type { TlsContext } from './tls-context.ts';

export type GrpcServerAddress = {
  /** `host:port` or `unix:PATH`. */
  readonly target: string;
  readonly tls: ClientTls | undefined;
  /** Whether the proxy variables are ignored. */
  readonly isDirect?: boolean;
};

export type ClientTls = {
  readonly context: TlsContext;
  /** The name that the server's certificate must have; by default the target's host. */
  readonly serverName?: string | undefined;
  readonly isUnchecked?: boolean;
};

/** gRPC-Go's time for setting up a connection. */
const handshakeMs = 20_000;
/** The least time between two lookups for one channel. */
const lookupPauseMs = 500;

const scheme = 'etcd-host';
/** The place that a channel connects to, which may be a proxy, and how its lookup has ended. */
type FirstHop = { readonly place: Place; failure: string | undefined };
/** The channel option that takes it to the resolver. Options with this prefix go no further. */
const firstHopOption = `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.first_hop`;
const lookups = new WeakMap<Client, FirstHop>();

export function grpcClient(server: GrpcServerAddress, options: ChannelOptions): Client {
  const { target, tls, isDirect = false } = server;
  const isSocket = target.startsWith('unix:');
  // etcd's client expects the name of a socket's file in the certificate.
  const place = placeOf(isSocket ? target.replace(/^unix:(.*\/)?/s, '') : target);
  // gRPC-Go takes HTTPS_PROXY with and without TLS, and whatever scheme its value has.
  const proxy = isSocket || isDirect ? undefined : proxyFor('https', place);
  const isPlain = tls === undefined && proxy === undefined;
  const hop = proxy ?? place;
  const firstHop = { place: hop, failure: `lookup ${hop.host}: no answer yet` };
  const client = new Client(
    isSocket ? target : `${scheme}:${placeText(place)}`,
    isPlain ? ChannelCredentials.createInsecure() : new Handshake(place, proxy, tls),
    { ...options, 'grpc.enable_http_proxy': 0, [firstHopOption]: firstHop },
  );
  if (!isSocket) lookups.set(client, firstHop);
  return client;
}

/** The target that a client was made for. */
export function targetOf(client: Client): string {
  return client.getChannel().getTarget().replace(`${scheme}:`, '');
}

/** Why the client has no address to dial, if it has none. */
export function lookupFailureOf(client: Client): string | undefined {
  return lookups.get(client)?.failure;
}

/**
 * For a channel that a library opens by itself: sets grpc-js's own variables, which overrule the
 * usual ones, to what Go would choose for the target.
 */
export function steerLibraryChannel(target: string, env = process.env): void {
  const place = placeOf(target);
  const isProxied = proxyFor('https', place, env) !== undefined;
  const url = env['HTTPS_PROXY'] || env['https_proxy'] || '';
  env['no_grpc_proxy'] = isProxied ? '-' : place.host;
  if (isProxied) env['grpc_proxy'] = url.includes('://') ? url : `http://${url}`;
}

function placeOf(target: string): Place {
  const text = target.replace(/^dns:\/\/\//, '');
  const { host = text, port = 443 } = experimental.splitHostPort(text) ?? {};
  return { host: host || 'localhost', port };
}

/** What happens between the TCP connection and HTTP/2: a proxy's tunnel, then TLS. */
class Handshake extends ChannelCredentials {
  readonly #place: Place;
  readonly #proxy: Proxy | undefined;
  readonly #tls: ClientTls | undefined;

  constructor(place: Place, proxy: Proxy | undefined, tls: ClientTls | undefined) {
    super();
    this.#place = place;
    this.#proxy = proxy;
    this.#tls = tls;
  }

  _isSecure(): boolean {
    return this.#tls !== undefined;
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: async (socket) => ({ socket: await this.#run(socket), secure: this._isSecure() }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {},
    };
  }

  async #run(connected: Socket): Promise<Socket> {
    let socket = connected;
    const done = new AbortController();
    systemClock.after(handshakeMs, done.signal).then(
      () => socket.destroy(new Error('the handshake timed out')),
      () => {},
    );
    try {
      if (this.#proxy !== undefined) await tunnel(socket, this.#proxy, this.#place);
      if (this.#tls === undefined) return socket;
      const { context, serverName: host = this.#place.host, isUnchecked = false } = this.#tls;
      socket = context.connect({ socket, ALPNProtocols: ['h2'] }, { host, isUnchecked });
      // An error may come before HTTP/2 listens for it.
      socket.on('error', () => {});
      await once(socket, 'secureConnect');
      if (socket.destroyed) throw socket.errored ?? new Error('the connection was closed');
      return socket;
    } finally {
      done.abort();
    }
  }
}

/** Gives a channel the addresses of its first hop, anew whenever they have all failed. */
class HostResolver implements experimental.Resolver {
  readonly #listener: experimental.ResolverListener;
  readonly #hop: FirstHop;
  /** Set while lookups and the pauses after them go on. An address is given only once. */
  #running: AbortController | undefined;
  #isWanted = false;

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  constructor(_: unknown, listener: experimental.ResolverListener, options: ChannelOptions) {
    this.#listener = listener;
    this.#hop = options[firstHopOption] as FirstHop;
  }

  updateResolution(): void {
    this.#isWanted = true;
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    void this.#run(this.#running.signal);
  }

  /** An idle channel calls this too, and may resolve again later. */
  destroy(): void {
    this.#running?.abort();
    this.#running = undefined;
  }

  async #run(stopped: AbortSignal): Promise<void> {
    const { host, port } = this.#hop.place;
    while (this.#isWanted) {
      const found = await nameLookup.addresses(host).then(
        (all) =>
          experimental.statusOrFromValue(all.map((one) => ({ addresses: [{ host: one, port }] }))),
        (error: unknown) =>
          experimental.statusOrFromError<never>({
            code: status.UNAVAILABLE,
            details: messageOf(error),
          }),
      );
      if (stopped.aborted) return;
      this.#isWanted = !found.ok;
      this.#hop.failure = found.ok ? undefined : found.error.details;
      this.#listener(found, {}, null, '');
      if (isIP(host) !== 0) return;
      await systemClock.after(lookupPauseMs, stopped).catch(() => {});
      if (stopped.aborted) return;
    }
    this.#running = undefined;
  }
}

experimental.registerResolver(scheme, HostResolver);
