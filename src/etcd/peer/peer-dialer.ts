import type { ClientRequest, RequestOptions } from 'node:http';
import type { Agent as HttpsAgent } from 'node:https';
import { connect, type LookupFunction } from 'node:net';
import type { ConnectionOptions, TLSSocket } from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { nameLookup } from '../../base/net/name-lookup.ts';
import { type Place, type Proxy, proxyFor, tunnel } from '../../base/net/proxy.ts';
import { TlsContext } from '../../base/net/tls-context.ts';
import { Agent as HttpAgent, request as httpRequest, nodeHttps } from '../../base/node-http.ts';
import { parseSocketUrl, peerSocketFile } from '../../base/socket-url.ts';
import { limits } from '../config/limits.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import { CertificateFiles } from '../transport/tls/certificate-files.ts';
import { tellRefusedDial } from '../transport/tls/dial-refusals.ts';
import { allowListProblem } from '../transport/tls/peer-certificate.ts';
import { RefusalLog } from '../transport/tls/refusal-log.ts';

/** Go closes idle connections at its deadline, so this side must close them earlier. */
const idle = { keepAlive: true, timeout: limits.peerDeadlineMs - 1_000, maxFreeSockets: 8 };

export type PeerRequestOptions = Omit<RequestOptions, 'agent'>;

export type PeerDialerOptions = {
  readonly tls?: TlsSettings;
  readonly log?: Log;
  /** The source address of connections. By default the system chooses. */
  readonly localAddress?: string | undefined;
};

/**
 * Opens requests to other members: over TLS where their URL says https or unixs, and as in etcd
 * through the proxy that the environment names for them.
 */
export class PeerDialer {
  readonly #http = new HttpAgent(idle);
  readonly #tls: TlsSettings | undefined;
  readonly #files: CertificateFiles | undefined;
  readonly #localAddress: string | undefined;
  readonly #refusals: RefusalLog | undefined;
  readonly #lookup: LookupFunction;
  readonly #closed = new AbortController();
  /** Created on first use of an https URL. */
  #pooled: HttpsAgent | undefined;
  #single: HttpsAgent | undefined;
  #withoutFiles: TlsContext | undefined;

  /** Throws when the certificate files cannot be used. */
  constructor({ tls, log, localAddress }: PeerDialerOptions = {}) {
    this.#tls = tls;
    this.#localAddress = localAddress;
    this.#refusals = log && new RefusalLog(log);
    this.#lookup = nameLookup.forSockets((host, { message }) => {
      this.#refusals?.tell('failed to resolve the name of a member', host, message, { host });
    });
    if (tls !== undefined && log !== undefined && namesFiles(tls)) {
      this.#files = new CertificateFiles(tls, 'servers', log);
    }
  }

  /** Sends a request on a keep-alive connection. */
  pooled(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    const { isSecured, to } = this.#destination(url, path, options);
    if (isSecured) {
      this.#pooled ??= this.#securedAgent(idle);
      return nodeHttps().request({ ...to, agent: this.#pooled });
    }
    return httpRequest({ ...to, agent: this.#http });
  }

  /** Sends a request on a dedicated connection that closes with it. */
  single(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    const { isSecured, to } = this.#destination(url, path, options);
    if (isSecured) {
      this.#single ??= this.#securedAgent({ keepAlive: false });
      return nodeHttps().request({ ...to, agent: this.#single });
    }
    return httpRequest({ ...to, agent: false });
  }

  close(): void {
    this.#closed.abort();
    this.#http.destroy();
    this.#pooled?.destroy();
    this.#single?.destroy();
  }

  /** The socket path for a unix URL, otherwise host and port. */
  #destination(
    base: string,
    path: string,
    options: PeerRequestOptions,
  ): { isSecured: boolean; to: RequestOptions } {
    const socket = parseSocketUrl(base);
    if (socket !== undefined) {
      const socketPath = peerSocketFile(socket);
      const host = socket.authority.replace(/:\d*$/, '') || 'localhost';
      return { isSecured: socket.isSecured, to: { ...options, socketPath, host, path } };
    }
    const url = new URL(path, base);
    const isSecured = url.protocol === 'https:';
    const to = { ...options, ...urlToHttpOptions(url), ...this.#source() };
    const proxy = isSecured ? undefined : peerProxy(base);
    if (proxy === undefined || proxy.scheme !== 'http') return { isSecured, to };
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

  #securedAgent(options: ConstructorParameters<typeof HttpAgent>[0]): HttpsAgent {
    const agent = new (nodeHttps().Agent)({ ...options, maxCachedSessions: 0 });
    agent.createConnection = (to: ConnectionOptions, connected) => {
      const place = { host: to.host ?? '', port: Number(to.port) };
      const proxy = to.path ? undefined : proxyFor('https', place);
      if (proxy === undefined || proxy.scheme !== 'http') return this.#secure(to);
      const done = connected as (error: Error | null, socket?: TLSSocket) => void;
      this.#tunnel(proxy, place).then(
        (socket) => done(null, this.#secure({ ...to, socket })),
        done,
      );
      return undefined;
    };
    return agent;
  }

  async #tunnel(proxy: Proxy, to: Place) {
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
    const socket = this.#context().connect(to, {
      host: to.host ?? '',
      isUnchecked: tls?.isSelfSigned === true,
      problemOf: (certificate) => tls && allowListProblem(certificate, tls),
    });
    const place = to.path ?? `${to.host}:${to.port}`;
    if (this.#refusals !== undefined) tellRefusedDial(socket, place, this.#refusals);
    return socket;
  }

  #context(): TlsContext {
    if (this.#files !== undefined) return this.#files.context();
    this.#withoutFiles ??= new TlsContext({});
    return this.#withoutFiles;
  }
}

/** The proxy through which etcd would reach a peer URL, and the member's place behind it. */
export function peerProxy(peerUrl: string): (Proxy & { readonly to: Place }) | undefined {
  const url = URL.parse(peerUrl);
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:') return undefined;
  const scheme = url.protocol === 'http:' ? 'http' : 'https';
  const port = Number(url.port || (scheme === 'http' ? 80 : 443));
  const to = { host: url.hostname.replace(/^\[(.*)\]$/, '$1'), port };
  const proxy = proxyFor(scheme, to);
  return proxy && { ...proxy, to };
}

function namesFiles({ certFile, keyFile, clientCertFile, trustedCaFile }: TlsSettings): boolean {
  return [certFile, keyFile, clientCertFile, trustedCaFile].some((path) => path !== '');
}

/** A dialer for plain HTTP only. */
export const plainPeers = new PeerDialer();
