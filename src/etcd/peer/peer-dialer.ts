import type { ClientRequest, RequestOptions } from 'node:http';
import type { Agent as HttpsAgent } from 'node:https';
import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import type { Log } from '../../base/log.ts';
import {
  Agent as HttpAgent,
  request as httpRequest,
  nodeHttps,
  nodeTls,
} from '../../base/node-http.ts';
import { parseSocketUrl, peerSocketFile } from '../../base/socket-url.ts';
import { limits } from '../config/limits.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import { CertificateFiles } from '../transport/tls/certificate-files.ts';
import { tellRefusedDial } from '../transport/tls/dial-refusals.ts';
import { serverProblem } from '../transport/tls/peer-certificate.ts';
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

/** Opens requests to other members: over TLS where their URL says https or unixs. */
export class PeerDialer {
  readonly #http = new HttpAgent(idle);
  readonly #tls: TlsSettings | undefined;
  readonly #files: CertificateFiles | undefined;
  readonly #localAddress: string | undefined;
  readonly #refusals: RefusalLog | undefined;
  /** Created on first use of an https URL. */
  #pooled: HttpsAgent | undefined;
  #single: HttpsAgent | undefined;

  /** Throws when the certificate files cannot be used. */
  constructor({ tls, log, localAddress }: PeerDialerOptions = {}) {
    this.#tls = tls;
    this.#localAddress = localAddress;
    this.#refusals = log && new RefusalLog(log);
    // Without files the system CAs apply. They load lazily, as that takes longer than startup.
    if (tls !== undefined && log !== undefined && namesFiles(tls)) {
      this.#files = new CertificateFiles(tls, 'servers', log);
    }
  }

  /** Sends a request on a keep-alive connection. */
  pooled(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    const { isSecured, to } = destination(url, path, this.#localAddress);
    if (isSecured) {
      this.#pooled ??= this.#securedAgent(idle);
      return nodeHttps().request({ ...options, ...to, agent: this.#pooled });
    }
    return httpRequest({ ...options, ...to, agent: this.#http });
  }

  /** Sends a request on a dedicated connection that closes with it. */
  single(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    const { isSecured, to } = destination(url, path, this.#localAddress);
    if (isSecured) {
      this.#single ??= this.#securedAgent({ keepAlive: false });
      return nodeHttps().request({ ...options, ...to, agent: this.#single });
    }
    return httpRequest({ ...options, ...to, agent: false });
  }

  close(): void {
    this.#http.destroy();
    this.#pooled?.destroy();
    this.#single?.destroy();
  }

  /** An agent that fetches the certificates for each connection, since they may be renewed. */
  #securedAgent(options: ConstructorParameters<typeof HttpAgent>[0]): HttpsAgent {
    const agent = new (nodeHttps().Agent)({ ...options, maxCachedSessions: 0 });
    agent.createConnection = (to: ConnectionOptions) => {
      const socket = nodeTls().connect(this.#secure(to));
      const place = to.path ?? `${to.host}:${to.port}`;
      if (this.#refusals !== undefined) tellRefusedDial(socket, place, this.#refusals);
      return socket;
    };
    return agent;
  }

  #secure(options: ConnectionOptions): ConnectionOptions {
    return {
      ...options,
      // SNI allows host names but not IP addresses (RFC 6066, section 3).
      servername: isIP(options.host ?? '') === 0 ? (options.host ?? '') : '',
      ...(this.#files === undefined ? {} : { secureContext: this.#files.context() }),
      rejectUnauthorized: this.#tls?.isSelfSigned !== true,
      checkServerIdentity: (host, { raw }) => serverProblem(host, raw, this.#tls),
    };
  }
}

/** The socket path for a unix URL, otherwise host and port. */
function destination(
  base: string,
  path: string,
  localAddress: string | undefined,
): { isSecured: boolean; to: RequestOptions } {
  const socket = parseSocketUrl(base);
  if (socket !== undefined) {
    const socketPath = peerSocketFile(socket);
    const host = socket.authority.replace(/:\d*$/, '') || 'localhost';
    return { isSecured: socket.isSecured, to: { socketPath, host, path } };
  }
  const url = new URL(path, base);
  const to = { ...urlToHttpOptions(url), ...(localAddress === undefined ? {} : { localAddress }) };
  return { isSecured: url.protocol === 'https:', to };
}

function namesFiles({ certFile, keyFile, clientCertFile, trustedCaFile }: TlsSettings): boolean {
  return [certFile, keyFile, clientCertFile, trustedCaFile].some((path) => path !== '');
}

/** A dialer for plain HTTP only. */
export const plainPeers = new PeerDialer();
