import { createServer, type Server, type Socket } from 'node:net';
import { type Clock, systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import type { ListenAddress } from '../config/urls.ts';
import { Endings } from '../telemetry/calls/endings.ts';
import { closeOnError, closeWithReason } from './close-connection.ts';
import { routeByFirstByte, tlsHandshake } from './first-byte.ts';
import { listenOn } from './listen.ts';
import { serveOnlyProbe } from './probe-only.ts';
import { TlsAcceptor } from './tls/tls-acceptor.ts';
import { mendTypedProbe } from './typed-probe.ts';

/*
 * One port or socket for gRPC and HTTP/1, as etcd's client URL has it. The first bytes decide:
 *
 *   "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"  → http2      anything else → http1
 *   0x16, where both http and https URLs name the port → TLS; where only http ones do, closed
 *
 * The bytes looked at are put back, so each side sees a connection from its first byte. Inside TLS
 * the negotiated protocol (ALPN) decides.
 */

const http2Preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');

/**
 * etcd's TCP keepalive settings. Nothing else ends the HTTP/1 calls of a host that has vanished,
 * and the system's default waits two hours. Node.js before 26.4 ignores the interval and the count,
 * and sends ten probes, a second apart.
 */
const tcpKeepalive = { idleMs: 30_000, intervalMs: 15_000, probes: 9 };

export type PortMuxHandlers = {
  /** Omitted on HTTP/1-only ports; TLS then does not offer HTTP/2. */
  readonly http2?: (socket: Socket) => void;
  /** May be asynchronous: the connection stays paused until it resolves. */
  readonly http1: (socket: Socket) => Promise<void> | void;
  /** Is told of the connections that the port closes. */
  readonly endings?: Endings;
};

/**
 * Returns true to admit a new connection, or false if the connection is over the limit and may only
 * send a probe.
 */
export type PortAdmission = (socket: Socket) => boolean;

const endless: PortAdmission = () => true;

export type PortSecurity =
  | { readonly kind: 'plain' }
  | { readonly kind: 'tls' | 'both'; readonly tls: TlsSettings; readonly log: Log };

const plain: PortSecurity = { kind: 'plain' };

export class PortMux {
  readonly #server: Server;
  readonly #sides: PortMuxHandlers;
  readonly #clock: Clock;
  readonly #open = new Set<Socket>();
  readonly #security: PortSecurity;
  readonly #tls: TlsAcceptor | undefined;
  /**
   * Accepts connections that are over the limit. It offers no HTTP/2, so that a probe can be
   * recognized by its first bytes.
   */
  #probeTls: TlsAcceptor | undefined;
  readonly #room: PortAdmission;
  readonly #endings: Endings;

  private constructor(
    sides: PortMuxHandlers,
    security: PortSecurity,
    room: PortAdmission,
    clock: Clock,
  ) {
    this.#sides = sides;
    this.#endings = sides.endings ?? new Endings();
    this.#clock = clock;
    this.#room = room;
    this.#security = security;
    this.#tls = security.kind === 'plain' ? undefined : this.#acceptor(security.tls, security.log);
    this.#server = createServer({ noDelay: true }, (s) => this.#accept(s));
  }

  /**
   * Resolves when the port is bound; rejects with etcd's message when it cannot be, or when the
   * certificate files cannot be used.
   */
  static async listen(
    address: ListenAddress,
    sides: PortMuxHandlers,
    security: PortSecurity = plain,
    room: PortAdmission = endless,
    clock: Clock = systemClock,
  ): Promise<PortMux> {
    const mux = new PortMux(sides, security, room, clock);
    await listenOn(mux.#server, address);
    return mux;
  }

  /** The bound port; differs from the wanted one only when that was 0. */
  get port(): number {
    const address = this.#server.address();
    return address === null || typeof address === 'string' ? 0 : address.port;
  }

  /** No new connections from here on; the ones that are open stay. */
  stopAccepting(): void {
    this.#server.close();
  }

  /** Destroys the remaining connections and resolves when the port is free. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
    for (const socket of this.#open) socket.destroy();
    await closed;
  }

  #accept(socket: Socket): void {
    this.#open.add(socket);
    socket.setKeepAlive(true, tcpKeepalive.idleMs, tcpKeepalive.intervalMs, tcpKeepalive.probes);
    socket.once('close', () => this.#open.delete(socket));
    // A reset by the peer, before or after routing, must not become an uncaught error.
    closeOnError(this.#endings, socket);
    if (!this.#room(socket)) return this.#acceptProbe(socket);
    if (this.#tls !== undefined && this.#security.kind === 'tls') return this.#tls.accept(socket);
    const decided = this.#clock.every(limits.firstBytesTimeoutMs, () =>
      closeWithReason(this.#endings, socket, 'silent-connection'),
    );
    socket.once('close', decided);
    this.#decide(socket, [], decided);
  }

  #acceptProbe(socket: Socket): void {
    const security = this.#security;
    const serve = (ready: Socket): void =>
      serveOnlyProbe(ready, this.#clock, this.#sides.http1, this.#endings);
    if (security.kind === 'plain') return serve(socket);
    const secured = (): void => {
      try {
        this.#probeTls ??= new TlsAcceptor({
          settings: security.tls,
          protocols: ['http/1.1'],
          endpoint: 'client',
          log: security.log,
          endings: this.#endings,
          secured: serve,
        });
      } catch {
        // The certificate files are unusable just now, which the port's own acceptor logs.
        return closeWithReason(this.#endings, socket, 'connection-limit');
      }
      this.#probeTls.accept(socket);
    };
    if (security.kind === 'tls') return secured();
    routeByFirstByte(socket, this.#clock, { secured, plain: () => serve(socket) }, this.#endings);
  }

  #decide(socket: Socket, seen: readonly Buffer[], decided: () => void): void {
    socket.once('data', (chunk: Buffer) => {
      socket.pause();
      const bytes = seen.length === 0 ? chunk : Buffer.concat([...seen, chunk]);
      if (bytes[0] === tlsHandshake) {
        decided();
        // The client would read an HTTP/1 response as a broken TLS record; etcd hangs up too.
        if (this.#tls === undefined) return this.#refuse(socket, 'TLS');
        socket.unshift(bytes);
        return this.#tls.accept(socket);
      }
      const compared = Math.min(bytes.length, http2Preface.length);
      const isPreface = http2Preface.compare(bytes, 0, compared, 0, compared) === 0;
      const first = isPreface ? bytes : mendTypedProbe(bytes);
      if (first === undefined || (isPreface && compared < http2Preface.length)) {
        this.#decide(socket, [bytes], decided);
        socket.resume();
        return;
      }
      decided();
      socket.unshift(first);
      if (isPreface && this.#sides.http2 === undefined) return this.#refuse(socket, 'HTTP/2');
      const taken = isPreface ? this.#sides.http2?.(socket) : this.#sides.http1(socket);
      Promise.resolve(taken).then(
        () => socket.resume(),
        () => socket.destroy(),
      );
    });
  }

  #refuse(socket: Socket, protocol: string): void {
    closeWithReason(this.#endings, socket, 'wrong-protocol', { protocol });
  }

  #acceptor(settings: TlsSettings, log: Log): TlsAcceptor {
    return new TlsAcceptor({
      settings,
      protocols: this.#sides.http2 === undefined ? ['http/1.1'] : ['h2', 'http/1.1'],
      endpoint: 'client',
      log,
      endings: this.#endings,
      secured: (socket) => {
        if (socket.alpnProtocol === 'h2') this.#sides.http2?.(socket);
        else void this.#sides.http1(socket);
      },
    });
  }
}
