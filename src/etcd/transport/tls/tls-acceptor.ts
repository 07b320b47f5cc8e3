import type { X509Certificate } from 'node:crypto';
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Server, TLSSocket } from 'node:tls';
import type { Log } from '../../../base/log.ts';
import { nodeTls } from '../../../base/node-http.ts';
import { limits } from '../../config/limits.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';
import { plainAddress } from '../connection-ends.ts';
import { CertificateFiles } from './certificate-files.ts';
import { certificateProblem } from './peer-certificate.ts';
import { RefusalLog, reasonOf } from './refusal-log.ts';

export type TlsAcceptorOptions = {
  readonly settings: TlsSettings;
  /** In the order of the server's preference. */
  readonly protocols: readonly ('h2' | 'http/1.1')[];
  /** The kind of port, for log lines. */
  readonly endpoint: 'client' | 'peer';
  readonly log: Log;
  /** Receives the secured connection; `alpnProtocol` is the negotiated protocol. */
  readonly secured: (socket: TLSSocket) => void;
};

/**
 * Runs the server side of TLS on already accepted connections. A handshake that fails or times out
 * is logged and closes only its own connection.
 */
export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #files: CertificateFiles;
  readonly #server: Server;
  readonly #asksForCertificate: boolean;
  readonly #refusals: RefusalLog;

  /** Throws when the certificate files cannot be used. */
  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    const { settings, protocols, log } = options;
    this.#files = new CertificateFiles(settings, 'clients', log);
    this.#asksForCertificate = settings.trustedCaFile !== '' || settings.clientCertAuth;
    this.#refusals = new RefusalLog(log);
    this.#server = nodeTls().createServer({
      ...this.#files.options,
      ALPNProtocols: [...protocols],
      requestCert: this.#asksForCertificate,
      // `#check` rejects instead, while the remote address and the reason are still available.
      rejectUnauthorized: false,
      handshakeTimeout: limits.tlsHandshakeTimeoutMs,
      // A resumed session would skip the current certificate checks.
      secureOptions: constants.SSL_OP_NO_TICKET,
      noDelay: true,
    });
    this.#server.on('secureConnection', (socket) => {
      this.#check(socket).catch((error: unknown) => this.#reject(socket, error));
    });
    this.#server.on('tlsClientError', (error, socket) => this.#reject(socket, error));
  }

  accept(socket: Socket): void {
    if (this.#files.refresh()) {
      this.#server.setSecureContext({
        ...this.#files.options,
        secureOptions: constants.SSL_OP_NO_TICKET,
      });
    }
    // Reading the address caches it; it is unavailable once the client has hung up.
    void socket.remoteAddress;
    this.#server.emit('connection', socket);
  }

  async #check(socket: TLSSocket): Promise<void> {
    socket.on('error', () => socket.destroy());
    if (this.#asksForCertificate && !socket.authorized) {
      throw new Error(verificationProblem(socket));
    }
    const problem = await certificateProblem(socket, this.#options.settings);
    if (problem !== undefined) throw new Error(problem);
    if (!socket.destroyed) this.#options.secured(socket);
  }

  #reject(socket: TLSSocket, error: unknown): void {
    const { endpoint } = this.#options;
    const { remoteAddress = '', remotePort = '' } = underlying(socket);
    const address = plainAddress(remoteAddress);
    this.#refusals.tell(`rejected connection on ${endpoint} endpoint`, address, reasonOf(error), {
      'remote-addr': `${address}:${remotePort}`,
      'server-name': socket.servername === false ? '' : (socket.servername ?? ''),
    });
    socket.destroy();
  }
}

/** Returns the accepted socket. Node passes only the TLS wrapper, which has lost the address. */
function underlying(socket: TLSSocket): Socket {
  return (socket as { readonly _parent?: Socket })._parent ?? socket;
}

const failed = 'tls: failed to verify certificate: x509:';

const reasons: ReadonlyMap<string, string> = new Map([
  ...[
    'UNABLE_TO_GET_ISSUER_CERT',
    'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
    'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
    'SELF_SIGNED_CERT_IN_CHAIN',
    'DEPTH_ZERO_SELF_SIGNED_CERT',
  ].map((code) => [code, 'certificate signed by unknown authority'] as const),
  [
    'INVALID_PURPOSE',
    'certificate specifies an incompatible key usage: its extended key usage lacks clientAuth',
  ],
]);

/** Explains in the words of Go's library why a client's certificate failed verification. */
function verificationProblem(socket: TLSSocket): string {
  const shown = socket.getPeerX509Certificate();
  if (shown === undefined) return "tls: client didn't provide a certificate";
  const code = String(socket.authorizationError);
  return `${failed} ${reasons.get(code) ?? timeProblem(code, shown) ?? code}`;
}

function timeProblem(code: string, { validFrom, validTo }: X509Certificate): string | undefined {
  const start = 'certificate has expired or is not yet valid: it is valid';
  if (code === 'CERT_HAS_EXPIRED') return `${start} until ${validTo}`;
  return code === 'CERT_NOT_YET_VALID' ? `${start} from ${validFrom}` : undefined;
}
