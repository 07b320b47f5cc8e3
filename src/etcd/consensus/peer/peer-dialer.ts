import { once } from 'node:events';
import type { ClientRequest, IncomingMessage, RequestOptions } from 'node:http';
import type { Agent as HttpsAgent } from 'node:https';
import { connect, type LookupFunction } from 'node:net';
import type { ConnectionOptions, TLSSocket } from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import { utf8Text } from '../../../base/bytes.ts';
import { type Clock, systemClock } from '../../../base/clock.ts';
import { type Log, silentLog } from '../../../base/log.ts';
import { nameLookup } from '../../../base/net/name-lookup.ts';
import { type HostPort, type Proxy, tunnel } from '../../../base/net/proxy.ts';
import { TlsContext } from '../../../base/net/tls-context.ts';
import { parseSocketUrl, peerSocketFile } from '../../../base/socket-url.ts';
import {
  Agent as HttpAgent,
  request as httpRequest,
  nodeHttps,
} from '../../../base/system/node-http.ts';
import { limits } from '../../config/limits.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';
import { CertificateFiles } from '../../transport/tls/certificate-files.ts';
import { logFailedDial } from '../../transport/tls/dial-refusals.ts';
import { OpenConnections } from '../../transport/tls/open-connections.ts';
import { allowListProblem } from '../../transport/tls/peer-certificate.ts';
import { RefusalLog } from '../../transport/tls/refusal-log.ts';
import { readBody } from './http-responses.ts';
import { ProxyRoutes } from './proxy-routes.ts';

/**
 * Go etcd closes idle connections at its deadline, so this side must close them earlier. Each lease
 * call that a follower forwards takes a connection. If few idle connections were kept, every burst
 * of such calls would begin with hundreds of TLS handshakes, which delay the heartbeats.
 */
const idle = { keepAlive: true, timeout: limits.peerDeadlineMs - 1_000, maxFreeSockets: 256 };

export type PeerRequestOptions = Omit<RequestOptions, 'agent'>;

export type PeerDialerOptions = {
  readonly tls?: TlsSettings;
  readonly log?: Log;
  readonly clock?: Clock;
  /** The source address of connections. By default the system chooses. */
  readonly localAddress?: string | undefined;
};

/**
 * Opens requests to other members: over TLS where their URL says https or unixs, and through the
 * environment's proxy where only that reaches them.
 */
export class PeerDialer {
  readonly #http = new HttpAgent(idle);
  readonly #tls: TlsSettings | undefined;
  readonly #files: CertificateFiles | undefined;
  readonly #open: OpenConnections | undefined;
  readonly #localAddress: string | undefined;
  readonly #refusals: RefusalLog | undefined;
  readonly #log: Log;
  readonly #lookup: LookupFunction;
  readonly #closed = new AbortController();
  readonly #routes: ProxyRoutes;
  /** Created on first use of an https URL. Tunnels and direct connections share no pool. */
  readonly #agents = new Map<string, HttpsAgent>();
  #withoutFiles: TlsContext | undefined;
  #hasWarned = false;

  /** Throws when the certificate files cannot be used. */
  constructor({ tls, log, localAddress, clock = systemClock }: PeerDialerOptions = {}) {
    this.#tls = tls;
    this.#localAddress = localAddress;
    this.#log = log ?? silentLog;
    this.#routes = new ProxyRoutes((...trial) => this.#answers(...trial), clock, this.#log);
    this.#refusals = log && new RefusalLog(log);
    this.#lookup = nameLookup.forSockets((host, { message }) => {
      this.#refusals?.tell('failed to resolve the name of a member', host, message, { host });
    });
    if (tls !== undefined && log !== undefined && namesFiles(tls)) {
      this.#files = new CertificateFiles(tls, 'servers', log);
      this.#open = new OpenConnections(this.#files, log, 'outgoing peer');
    }
  }

  /** Sends a request on a keep-alive connection. */
  pooled(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    return this.#request('pooled', url, path, options, this.#routes.proxyOf(url));
  }

  /** Sends a request on a dedicated connection that closes with it. */
  single(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    return this.#request('single', url, path, options, this.#routes.proxyOf(url));
  }

  /**
   * Resolves when the route to the URL is chosen. A request that will not be retried must wait for
   * this, or it may fail to reach a member behind a proxy.
   */
  routeChosen(url: string): Promise<void> | undefined {
    return this.#routes.chosen(url);
  }

  close(): void {
    this.#closed.abort();
    this.#http.destroy();
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #request(
    how: 'pooled' | 'single',
    url: string,
    path: string,
    options: PeerRequestOptions,
    proxy: Proxy | undefined,
  ): ClientRequest {
    const { isSecured, to } = this.#destination(url, path, options, proxy);
    if (!isSecured) return httpRequest({ ...to, agent: how === 'pooled' && this.#http });
    const key = `${how} ${proxy?.host}`;
    const agent = this.#agents.get(key) ?? this.#securedAgent(how === 'pooled' ? idle : {}, proxy);
    this.#agents.set(key, agent);
    return nodeHttps().request({ ...to, agent });
  }

  /** A name that only the proxy can resolve is no failure, so this lookup logs nothing. */
  async #answers(url: string, proxy: Proxy | undefined, signal: AbortSignal): Promise<boolean> {
    if (this.#closed.signal.aborted) return false;
    try {
      const options = { signal, lookup: nameLookup.forSockets() };
      const sent = this.#request('pooled', url, '/version', options, proxy).on('error', () => {});
      const [response] = (await once(sent.end(), 'response', { signal })) as [IncomingMessage];
      const body = await readBody(response, limits.peerSmallRequestBytesMax);
      return 'etcdserver' in JSON.parse(utf8Text(body));
    } catch {
      return false;
    }
  }

  /** The socket path for a unix URL, otherwise host and port. */
  #destination(
    base: string,
    path: string,
    options: PeerRequestOptions,
    proxy: Proxy | undefined,
  ): { isSecured: boolean; to: RequestOptions } {
    const socket = parseSocketUrl(base);
    if (socket !== undefined) {
      const socketPath = peerSocketFile(socket);
      const host = socket.authority.replace(/:\d*$/, '') || 'localhost';
      return { isSecured: socket.isSecured, to: { ...options, socketPath, host, path } };
    }
    const url = new URL(path, base);
    const isSecured = url.protocol === 'https:';
    const to = { ...this.#source(), ...options, ...urlToHttpOptions(url) };
    if (isSecured || proxy === undefined) return { isSecured, to };
    const headers = { ...(options.headers as object), Host: url.host, ...proxy.headers };
    return {
      isSecured,
      to: { ...to, hostname: proxy.host, port: proxy.port, path: url.href, headers },
    };
  }

  #source(): { readonly lookup: LookupFunction; readonly localAddress?: string } {
    const localAddress = this.#localAddress;
    return { lookup: this.#lookup, ...(localAddress !== undefined && { localAddress }) };
  }

  #securedAgent(options: Partial<typeof idle>, proxy: Proxy | undefined): HttpsAgent {
    const agent = new (nodeHttps().Agent)({ ...options, maxCachedSessions: 0 });
    agent.createConnection = (to: ConnectionOptions, connected) => {
      if (proxy === undefined) return this.#secure(to);
      const place = { host: to.host ?? '', port: Number(to.port) };
      const done = connected as (error: Error | null, socket?: TLSSocket) => void;
      this.#tunnel(proxy, place).then(
        (socket) => done(null, this.#secure({ ...to, socket })),
        done,
      );
      return undefined;
    };
    return agent;
  }

  async #tunnel(proxy: Proxy, to: HostPort) {
    const socket = connect({ host: proxy.host, port: proxy.port, ...this.#source() });
    const done = new AbortController();
    const giveUp = (): void => {
      if (!done.signal.aborted) socket.destroy(new Error('no answer in time'));
    };
    const signal = AbortSignal.any([done.signal, this.#closed.signal]);
    systemClock.after(limits.peerDeadlineMs, signal).then(giveUp, giveUp);
    await tunnel(socket, proxy, to).finally(() => done.abort());
    return socket;
  }

  /** Fetches the certificates for each connection, since they may be renewed. */
  #secure(to: ConnectionOptions): TLSSocket {
    const tls = this.#tls;
    const context = this.#context();
    const socket = context.connect(to, {
      host: to.host ?? '',
      isUnchecked: tls?.isSelfSigned === true,
      problemOf: (certificate) => tls && allowListProblem(certificate, tls),
      onCommonName: () => this.#warnOfCommonName(to.host ?? ''),
    });
    socket.once('secureConnect', () => this.#open?.add(socket, context));
    const place = to.path ?? `${to.host}:${to.port}`;
    if (this.#refusals !== undefined) logFailedDial(socket, place, this.#refusals);
    return socket;
  }

  #warnOfCommonName(host: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const line = "a member's certificate names its host only in the subject, which etcd refuses";
    this.#log.warn(line, { host });
  }

  #context(): TlsContext {
    if (this.#files !== undefined) return this.#files.context();
    this.#withoutFiles ??= new TlsContext({});
    return this.#withoutFiles;
  }
}

function namesFiles({ certFile, keyFile, clientCertFile, trustedCaFile }: TlsSettings): boolean {
  return [certFile, keyFile, clientCertFile, trustedCaFile].some((path) => path !== '');
}

/** A dialer for plain HTTP only. */
export const plaintextDialer = new PeerDialer();
