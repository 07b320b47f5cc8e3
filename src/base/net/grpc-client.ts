/** gRPC clients that dial as etcd's do. grpc-js has other rules for names, proxies and TLS. */
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream';
import {
  CallCredentials,
  ChannelCredentials,
  type ChannelOptions,
  Client,
  experimental,
  status,
} from '@grpc/grpc-js';
import { systemClock } from '../clock.ts';
import { messageOf } from '../text/error-text.ts';
import { ChannelSockets } from './channel-sockets.ts';
import { nameLookup } from './name-lookup.ts';
import {
  type HostPort,
  hostPortText,
  isLoopback,
  type Proxy,
  proxyAdvice,
  proxyFor,
  tunnel,
} from './proxy.ts';
import { TlsContext, type TlsContextOptions } from './tls-context.ts';

export type GrpcServerAddress = {
  /** `host:port` or `unix:PATH`. */
  readonly target: string;
  readonly tls: ClientTls | undefined;
  /** Whether the proxy variables are ignored. */
  readonly isDirect?: boolean;
};

export type ClientTls = {
  readonly context: TlsContext;
  /** Gives the current credentials for each new connection. It must not fail. */
  readonly reload?: () => TlsContext | Promise<TlsContext>;
  /** The name that the server's certificate must have; by default the target's host. */
  readonly serverName?: string | undefined;
  readonly isUnchecked?: boolean;
  /** Whether a common name may stand in for DNS names. */
  readonly takesCommonName?: boolean;
};

/** The least time between two lookups for one channel. */
const lookupPauseMs = 500;

const scheme = 'etcd-host';
/** What a channel connects to: the server's proxy if it has one, or else the server. */
type FirstHop = {
  readonly place: HostPort;
  readonly proxyAdvice: string | undefined;
  /** Why there is no address to dial. */
  failure: string | undefined;
};
/**
 * The channel option that passes the FirstHop to the resolver. grpc-js does not pass options with
 * this prefix on to subchannels.
 */
const firstHopOption = `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.first_hop`;
const lookups = new WeakMap<Client, FirstHop>();

export function grpcClient(
  server: GrpcServerAddress,
  options: ChannelOptions,
  sockets = new ChannelSockets(systemClock),
): Client {
  const { target, tls, isDirect = false } = server;
  const isSocket = target.startsWith('unix:');
  // etcd's client expects the name of a socket's file in the certificate.
  const place = placeOf(isSocket ? target.replace(/^unix:(.*\/)?/s, '') : target);
  // etcd's client takes HTTPS_PROXY, with and without TLS.
  const proxy = isSocket || isDirect ? undefined : proxyFor('https', place);
  const firstHop: FirstHop = {
    place: proxy ?? place,
    proxyAdvice: proxy && proxyAdvice(proxy, place),
    failure: `lookup ${(proxy ?? place).host}: no answer yet`,
  };
  const client = new Client(
    isSocket ? target : `${scheme}:${hostPortText(place)}`,
    new Handshake(place, proxy, tls, sockets),
    { ...options, 'grpc.enable_http_proxy': 0, [firstHopOption]: firstHop },
  );
  if (!isSocket) lookups.set(client, firstHop);
  return client;
}

/**
 * Opens a stream without a read buffer. By default a stream holds 16 messages of any size for a
 * slow reader, in addition to its flow-control window.
 */
export function withoutReadAhead<S>(open: () => S): S {
  const usual = getDefaultHighWaterMark(true);
  setDefaultHighWaterMark(true, 0);
  try {
    return open();
  } finally {
    setDefaultHighWaterMark(true, usual);
  }
}

/** The target that a client was made for. */
export function targetOf(client: Client): string {
  return client.getChannel().getTarget().replace(`${scheme}:`, '');
}

/** Why the client has no address to dial, if it has none. */
export function lookupFailureOf(client: Client): string | undefined {
  return lookups.get(client)?.failure;
}

/** Advice on how to bypass the client's proxy, if it has one. */
export function proxyAdviceOf(client: Client): string | undefined {
  return lookups.get(client)?.proxyAdvice;
}

/** Adds a loopback target to `no_grpc_proxy`, for channels that another library opens. */
export function bypassProxyForLoopback(target: string, env = process.env): void {
  const place = placeOf(target);
  const list = env['no_grpc_proxy'] || env['no_proxy'];
  if (isLoopback(place)) env['no_grpc_proxy'] = list ? `${list},${place.host}` : place.host;
}

/** Trusts the CAs in GRPC_DEFAULT_SSL_ROOTS_FILE_PATH in addition to the system's. */
export function grpcTlsContext(files: TlsContextOptions, env = process.env): TlsContext {
  return new TlsContext({ ...files, furtherCaFile: env['GRPC_DEFAULT_SSL_ROOTS_FILE_PATH'] });
}

function placeOf(target: string): HostPort {
  const text = target.replace(/^dns:\/\/\//, '');
  const { host = text, port = 443 } = experimental.splitHostPort(text) ?? {};
  return { host: host || 'localhost', port };
}

/** What happens between the TCP connection and HTTP/2: a proxy's tunnel, then TLS. */
class Handshake extends ChannelCredentials {
  readonly #place: HostPort;
  readonly #proxy: Proxy | undefined;
  readonly #tls: ClientTls | undefined;
  readonly #sockets: ChannelSockets;

  constructor(
    place: HostPort,
    proxy: Proxy | undefined,
    tls: ClientTls | undefined,
    sockets: ChannelSockets,
  ) {
    super();
    this.#sockets = sockets;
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
      connect: async (socket) => ({
        socket: await this.#sockets.adopt(socket, () => this.#run(socket)),
        secure: this._isSecure(),
      }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {},
    };
  }

  async #run(connected: Socket): Promise<Socket> {
    let socket = connected;
    if (this.#proxy !== undefined) await tunnel(socket, this.#proxy, this.#place);
    if (this.#tls === undefined) return socket;
    const context = (await this.#tls.reload?.()) ?? this.#tls.context;
    if (socket.destroyed) throw socket.errored ?? new Error('the connection was closed');
    const { serverName: host = this.#place.host, isUnchecked = false } = this.#tls;
    const legacy = this.#tls.takesCommonName && { onCommonName: () => {} };
    socket = context.connect({ socket, ALPNProtocols: ['h2'] }, { host, isUnchecked, ...legacy });
    // An error may come before HTTP/2 listens for it.
    socket.on('error', () => {});
    await once(socket, 'secureConnect');
    if (socket.destroyed) throw socket.errored ?? new Error('the connection was closed');
    return socket;
  }
}

/**
 * Gives a channel the addresses of its first hop, and looks them up again when they have all
 * failed.
 */
class HostResolver implements experimental.Resolver {
  readonly #listener: experimental.ResolverListener;
  readonly #hop: FirstHop;
  /**
   * Set during a lookup and the pause after it. If the host is an IP address, the field stays set,
   * so that the address is given to the channel only once.
   */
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

  /**
   * grpc-js also calls this when the channel goes idle, and may call `updateResolution` again
   * later.
   */
  destroy(): void {
    this.#running?.abort();
    this.#running = undefined;
  }

  async #run(stopped: AbortSignal): Promise<void> {
    while (this.#isWanted) {
      await this.#lookUp(stopped);
      if (stopped.aborted || isIP(this.#hop.place.host) !== 0) return;
      await systemClock.after(lookupPauseMs, stopped).catch(() => {});
      if (stopped.aborted) return;
    }
    this.#running = undefined;
  }

  async #lookUp(stopped: AbortSignal): Promise<void> {
    const { place } = this.#hop;
    let details = '';
    const found = await nameLookup.addresses(place.host).catch((error: unknown) => {
      details = messageOf(error);
      return [];
    });
    if (stopped.aborted) return;
    const all = found.map((host) => ({ addresses: [{ host, port: place.port }] }));
    const isEmpty = all.length === 0;
    this.#isWanted = isEmpty;
    this.#hop.failure = isEmpty ? details : undefined;
    const result = isEmpty
      ? experimental.statusOrFromError<never>({ code: status.UNAVAILABLE, details })
      : experimental.statusOrFromValue(all);
    this.#listener(result, {}, null, '');
  }
}

experimental.registerResolver(scheme, HostResolver);
