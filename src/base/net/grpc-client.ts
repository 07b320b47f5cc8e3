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
import { grpcRoute, type HostPort, hostPortText, isLoopback, type Proxy, tunnel } from './proxy.ts';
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
/** The places that a channel connects to: the server, its proxy or both. */
type FirstHop = {
  readonly places: readonly HostPort[];
  /** The addresses that were last found for each. */
  readonly addresses: Map<HostPort, readonly string[]>;
  /** Why there is no address to dial. */
  failure: string | undefined;
};
/** The channel option that takes it to the resolver. Options with this prefix go no further. */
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
  const { proxy, isDirectToo } = isSocket || isDirect ? {} : grpcRoute(place);
  const firstHop: FirstHop = {
    places: proxy === undefined ? [place] : isDirectToo ? [place, proxy] : [proxy],
    addresses: new Map(),
    failure: `lookup ${(proxy ?? place).host}: no answer yet`,
  };
  const proxyAt: ProxyAt = ({ remoteAddress = '', remotePort }) => {
    const isServer = firstHop.addresses.get(place)?.includes(remoteAddress);
    const isAtProxy = remotePort === proxy?.port && !(isServer && remotePort === place.port);
    return isAtProxy ? proxy : undefined;
  };
  const client = new Client(
    isSocket ? target : `${scheme}:${hostPortText(place)}`,
    new Handshake(place, proxyAt, tls, sockets),
    { ...options, 'grpc.enable_http_proxy': 0, [firstHopOption]: firstHop },
  );
  if (!isSocket) lookups.set(client, firstHop);
  return client;
}

/** A stream would hold 16 messages of any size for a slow reader, beside its window. */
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

/** The proxy at the other end of a connection, unless that is the server itself. */
type ProxyAt = (socket: Socket) => Proxy | undefined;

/** What happens between the TCP connection and HTTP/2: a proxy's tunnel, then TLS. */
class Handshake extends ChannelCredentials {
  readonly #place: HostPort;
  readonly #proxyAt: ProxyAt;
  readonly #tls: ClientTls | undefined;
  readonly #sockets: ChannelSockets;

  constructor(
    place: HostPort,
    proxyAt: ProxyAt,
    tls: ClientTls | undefined,
    sockets: ChannelSockets,
  ) {
    super();
    this.#sockets = sockets;
    this.#place = place;
    this.#proxyAt = proxyAt;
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
    const proxy = this.#proxyAt(socket);
    if (proxy !== undefined) await tunnel(socket, proxy, this.#place);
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
    const { places } = this.#hop;
    while (this.#isWanted) {
      await Promise.all(places.map((place) => this.#lookUp(place, stopped)));
      if (stopped.aborted || places.every(({ host }) => isIP(host) !== 0)) return;
      await systemClock.after(lookupPauseMs, stopped).catch(() => {});
      if (stopped.aborted) return;
    }
    this.#running = undefined;
  }

  /** Tells the channel all that is known by then, so that a slow name holds up no other. */
  async #lookUp(place: HostPort, stopped: AbortSignal): Promise<void> {
    const { places, addresses } = this.#hop;
    let details = '';
    const found = await nameLookup.addresses(place.host).catch((error: unknown) => {
      details = messageOf(error);
      return [];
    });
    if (stopped.aborted) return;
    addresses.set(place, found);
    const all = places.flatMap((one) =>
      (addresses.get(one) ?? []).map((host) => ({ addresses: [{ host, port: one.port }] })),
    );
    const isEmpty = all.length === 0;
    if (isEmpty && addresses.size < places.length) return;
    this.#isWanted = isEmpty;
    this.#hop.failure = isEmpty ? details : undefined;
    const result = isEmpty
      ? experimental.statusOrFromError<never>({ code: status.UNAVAILABLE, details })
      : experimental.statusOrFromValue(all);
    this.#listener(result, {}, null, '');
  }
}

experimental.registerResolver(scheme, HostResolver);
