import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Log } from '../../base/log.ts';
import type { HttpServer } from '../api/http/server.ts';
import type { ConnectedClients } from '../api/service/connected-clients.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import type { ListenAddress } from '../config/urls.ts';
import { clientAddress, isSecured, type MemberUrl, peerAddress } from '../config/urls.ts';
import { closeWithReason } from '../transport/close-connection.ts';
import type { ConnectionLimit } from '../transport/connection-limit.ts';
import type { GrpcServer, NonGrpcHandler } from '../transport/grpc-server.ts';
import { bridgeToHttp1 } from '../transport/http2/http1-bridge.ts';
import { addressText } from '../transport/listen.ts';
import {
  type PortAdmission,
  PortMux,
  type PortMuxHandlers,
  type PortSecurity,
} from '../transport/port-mux.ts';
import { socketAddresses } from '../transport/socket-addresses.ts';
import { clientCertificate } from '../transport/tls/tls-acceptor.ts';

type ClientPortsOptions = {
  readonly clientUrls: readonly MemberUrl[];
  /** If empty, the client URLs serve HTTP too. */
  readonly httpUrls: readonly MemberUrl[];
  readonly metricsUrls: readonly MemberUrl[];
  /** Whether other processes may listen on the same ports. */
  readonly sharesPorts: boolean;
  /** TLS settings for the https URLs. */
  readonly tls: TlsSettings;
  readonly connections: ConnectionLimit;
  readonly clients: ConnectedClients;
  readonly log: Log;
  readonly grpc: GrpcServer;
  readonly http: HttpServer;
  /** Health and metrics only. */
  readonly metricsHttp: HttpServer;
  /** If set, a stop gives calls this long, and waits for clients to confirm the GOAWAY. */
  readonly drainTimeoutMs?: number | undefined;
  /** Cleanup that runs after all calls have ended. */
  readonly stopped: () => Promise<void>;
};

/** Calls in flight get this long to finish when the member stops. */
const STOP_GRACE_MS = 1_000;

/** The ports that clients and probes reach. */
export class ClientPorts {
  readonly #options: ClientPortsOptions;
  readonly #muxes: PortMux[] = [];

  constructor(options: ClientPortsOptions) {
    this.#options = options;
  }

  /** Probes must be answered before the member has joined: liveness never needs a quorum. */
  async listenForProbes(): Promise<void> {
    const { metricsHttp } = this.#options;
    for (const port of clientPortsOf(this.#options).probes) {
      await this.#listen(port, 'probe', {
        http1: (socket) => metricsHttp.accept(socket),
      });
    }
  }

  async listenForClients(): Promise<void> {
    const { grpc, http, httpUrls, tls } = this.#options;
    const { endings } = this.#options.connections;
    const refuse = (socket: Socket): void =>
      closeWithReason(endings, socket, 'wrong-protocol', { protocol: 'HTTP/1' });
    const certificateOf = (socket: Socket) =>
      tls.clientCertAuth ? clientCertificate(socket) : undefined;
    const http1: PortMuxHandlers['http1'] = (socket) => {
      this.#track(socket);
      return http.accept(socket, certificateOf(socket)?.commonName);
    };
    const isSplit = httpUrls.length > 0;
    const http2 = (socket: Socket): void => {
      this.#track(socket);
      if (!isTlsSocket(socket)) return grpc.accept(socket);
      const certificate = certificateOf(socket);
      // As in etcd, HTTP/2 serves every route over TLS but only gRPC in plain text.
      const bridge: NonGrpcHandler = (stream, request) =>
        bridgeToHttp1(stream, request, (pair) => void http.accept(pair, certificate?.commonName));
      const others = isSplit ? undefined : bridge;
      grpc.accept(socket, { others, certificate });
    };
    const { clients, gateways } = clientPortsOf(this.#options);
    for (const port of clients) {
      await this.#listen(port, 'client', { http1: isSplit ? refuse : http1, http2 });
    }
    for (const port of gateways) {
      await this.#listen(port, 'client', { http1 });
    }
  }

  /** Takes no new connections, lets calls finish for a moment, then closes everything. */
  async stop(): Promise<void> {
    for (const mux of this.#muxes) mux.stopAccepting();
    const { grpc, http, metricsHttp, drainTimeoutMs } = this.#options;
    const graceMs = drainTimeoutMs ?? STOP_GRACE_MS;
    await grpc.stop(graceMs, drainTimeoutMs !== undefined);
    await Promise.all([http.stop(graceMs), metricsHttp.stop()]);
    await Promise.all(this.#muxes.map((mux) => mux.close()));
    await this.#options.stopped();
  }

  /** A Unix socket has no address to report. */
  #track(socket: Socket): void {
    const { remote } = socketAddresses(socket);
    if (remote === undefined || socket.destroyed) return;
    const { clients } = this.#options;
    socket.once('close', clients.connected(remote, isTlsSocket(socket), clientCertificate(socket)));
  }

  async #listen(port: UrlPort, kind: 'client' | 'probe', sides: PortMuxHandlers): Promise<void> {
    const { connections } = this.#options;
    try {
      const security = this.#securityOf(port);
      const room: PortAdmission = (socket) =>
        connections.admit(socket, kind, security.kind !== 'plain');
      const { endings } = connections;
      this.#muxes.push(await PortMux.listen(port.address, { ...sides, endings }, security, room));
    } catch (cause) {
      throw listenError(port.text, cause);
    }
  }

  #securityOf({ urls }: UrlPort): PortSecurity {
    if (!urls.some(isSecured)) return { kind: 'plain' };
    const { tls, log } = this.#options;
    return { kind: urls.every(isSecured) ? 'tls' : 'both', tls, log };
  }
}

function isTlsSocket(socket: Socket): socket is TLSSocket {
  return 'encrypted' in socket;
}

export type UrlPort = {
  readonly address: ListenAddress;
  /** The URL as the user wrote it. */
  readonly text: string;
  readonly urls: readonly MemberUrl[];
};

export function listenError(url: string, cause: unknown): Error {
  return new Error(`cannot serve ${url}`, { cause });
}

type ClientUrls = Pick<
  ClientPortsOptions,
  'clientUrls' | 'httpUrls' | 'metricsUrls' | 'sharesPorts'
>;

/** Every port of a member besides those for its peers. */
export function clientPortsOf(urls: ClientUrls): {
  readonly probes: readonly UrlPort[];
  readonly clients: readonly UrlPort[];
  readonly gateways: readonly UrlPort[];
} {
  const { clientUrls, httpUrls, metricsUrls, sharesPorts } = urls;
  return {
    // etcd names the files of these sockets as it does for peer URLs.
    probes: portsOf(metricsUrls, peerAddress, false),
    clients: portsOf(clientUrls, clientAddress, sharesPorts),
    gateways: portsOf(httpUrls, clientAddress, sharesPorts),
  };
}

/** A URL with TLS and one without may name the same port. */
export function portsOf(
  urls: readonly MemberUrl[],
  addressOf: typeof clientAddress,
  sharesPorts: boolean,
): readonly UrlPort[] {
  const byAddress = Map.groupBy(urls, (url) => addressText(addressOf(url, sharesPorts)));
  return [...byAddress.values()].map((same) => {
    const url = same[0] as MemberUrl;
    return { address: addressOf(url, sharesPorts), text: url.text, urls: same };
  });
}
