import type { Socket } from 'node:net';
import type { Server, TLSSocket } from 'node:tls';
import type { Log } from '../../../base/log.ts';
import { nameLookup } from '../../../base/net/name-lookup.ts';
import type { TlsContext } from '../../../base/net/tls-context.ts';
import type { ClientCertificate } from '../../../base/reports/client-summary.ts';
import { nodeTls } from '../../../base/system/node-http.ts';
import { keyId } from '../../../base/x509/key-id.ts';
import { limits } from '../../config/limits.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';
import { Endings } from '../../telemetry/calls/endings.ts';
import { closeOnError } from '../close-connection.ts';
import { plainAddress } from '../socket-addresses.ts';
import { CertificateFiles } from './certificate-files.ts';
import { OpenConnections } from './open-connections.ts';
import { callerProblem } from './peer-certificate.ts';
import { RefusalLog, reasonOf } from './refusal-log.ts';

export type TlsAcceptorOptions = {
  readonly settings: TlsSettings;
  /** In the order of the server's preference. */
  readonly protocols: readonly ('h2' | 'http/1.1')[];
  /** The kind of port, for log lines. */
  readonly endpoint: 'client' | 'peer';
  readonly log: Log;
  readonly endings?: Endings;
  /** Receives the secured connection; `alpnProtocol` is the negotiated protocol. */
  readonly secured: (socket: TLSSocket) => void;
};

const certificates = new WeakMap<Socket, ClientCertificate>();

/** The certificate with which a client was admitted. */
export function clientCertificate(socket: Socket): ClientCertificate | undefined {
  return certificates.get(socket);
}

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
  readonly #open: OpenConnections;
  readonly #endings: Endings;
  #context: TlsContext;

  /** Throws when the certificate files cannot be used. */
  constructor(options: TlsAcceptorOptions) {
    this.#options = options;
    const { settings, protocols, log } = options;
    this.#files = new CertificateFiles(settings, 'clients', log);
    this.#asksForCertificate = settings.trustedCaFile !== '' || settings.clientCertAuth;
    this.#context = this.#files.context();
    this.#endings = options.endings ?? new Endings();
    this.#open = new OpenConnections(this.#files, log, options.endpoint, this.#endings);
    this.#refusals = new RefusalLog(log);
    this.#server = nodeTls().createServer({
      ...this.#context.options,
      ALPNProtocols: [...protocols],
      requestCert: this.#asksForCertificate,
      // `#check` judges the certificate, and nothing reads from the socket until it has.
      rejectUnauthorized: false,
      handshakeTimeout: limits.tlsHandshakeTimeoutMs,
      noDelay: true,
    });
    this.#server.on('secureConnection', (socket) => {
      this.#check(socket).catch((error: unknown) => this.#reject(socket, error));
    });
    this.#server.on('tlsClientError', (error, socket) => this.#reject(socket, error));
  }

  accept(socket: Socket): void {
    const context = this.#files.context();
    if (context !== this.#context) this.#server.setSecureContext(context.options);
    this.#context = context;
    // Reading the address caches it; it is unavailable once the client has hung up.
    void socket.remoteAddress;
    this.#server.emit('connection', socket);
  }

  async #check(socket: TLSSocket): Promise<void> {
    closeOnError(this.#endings, socket);
    const trusted = this.#asksForCertificate ? this.#context.verifyClient(socket) : undefined;
    if (trusted !== undefined) this.#open.add(socket, this.#context);
    const address = plainAddress(socket.remoteAddress ?? '');
    const problem = await callerProblem(
      trusted?.shown,
      address,
      this.#options.settings,
      nameLookup,
    );
    if (problem !== undefined) throw new Error(problem);
    if (trusted !== undefined) {
      const [{ commonName, notBeforeMs, notAfterMs }] = trusted.shown;
      certificates.set(socket, {
        commonName,
        authority: keyId(trusted.anchor.key.info),
        notBeforeSeconds: Math.floor(notBeforeMs / 1_000),
        notAfterSeconds: Math.floor(notAfterMs / 1_000),
      });
    }
    if (!socket.destroyed) this.#options.secured(socket);
  }

  #reject(socket: TLSSocket, error: unknown): void {
    const { endpoint } = this.#options;
    const { remoteAddress = '', remotePort = '' } = underlying(socket);
    const address = plainAddress(remoteAddress);
    // A client that hangs up, as a TCP probe does, has ended the connection itself.
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') this.#endings.count('tls-refused');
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
