import type { Duplex } from 'node:stream';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import type { HttpApp } from './http-app.ts';
import type { HttpServerOptions } from './http-options.ts';
import { KubeletProbes } from './kubelet-probes.ts';
import { OpenCalls } from './open-calls.ts';

/** The slowest of Node's modules that the framework and the routes load. */
const frameworkBuiltins = ['node:http', 'node:crypto', 'node:https', 'node:http2', 'node:zlib'];

/**
 * The HTTP/1 side of a port. It does not listen; the port's owner hands it connections. The
 * framework is loaded on the first connection that is not a probe of the kubelet, because many
 * members never get one and a restarting member then serves gRPC sooner.
 */
export class HttpServer {
  readonly #options: HttpServerOptions;
  readonly #calls: OpenCalls;
  /** Connections whose client certificate has a CommonName. */
  readonly #named = new WeakSet<Duplex>();
  /** A client port has rules for hosts and certificates, which only the framework applies. */
  readonly #probes: KubeletProbes | undefined;
  #loading: Promise<HttpApp> | undefined;
  #stopped = false;

  constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#calls = new OpenCalls(options.clock);
    this.#probes = options.client === undefined ? new KubeletProbes(options) : undefined;
  }

  /**
   * Takes over a connection from its first byte; its bytes must not flow before this resolves. The
   * subject is the CommonName of the client's certificate, on ports that ask for one.
   */
  async accept(socket: Duplex, certificateSubject = ''): Promise<void> {
    if (!this.#stopped && this.#probes?.take(socket) === true) return;
    if (certificateSubject !== '') this.#named.add(socket);
    try {
      this.#loading ??= this.#load();
      const { server } = await this.#loading;
      if (this.#stopped || socket.destroyed) socket.destroy();
      else server.emit('connection', socket);
    } catch (error) {
      this.#options.log.error('cannot serve HTTP', { error });
      socket.destroy();
    }
  }

  /**
   * Ends the gateway's streams with `etcdserver: server stopped`, lets calls in flight finish for
   * at most `graceMs` and closes all connections.
   */
  async stop(graceMs = 1_000): Promise<void> {
    this.#stopped = true;
    const loaded = await this.#loading?.catch(() => undefined);
    loaded?.server.closeIdleConnections();
    await this.#calls.stop(graceMs);
    await loaded?.app.close();
  }

  /**
   * Loads Fastify over several turns of the event loop. Loading it in one turn can keep a leader
   * silent for so long that its followers start an election.
   */
  async #load(): Promise<HttpApp> {
    for (const name of frameworkBuiltins) {
      process.getBuiltinModule(name);
      await yieldToLoop();
    }
    await import('fastify');
    await yieldToLoop();
    const { createHttpApp } = await import('./http-app.ts');
    await yieldToLoop();
    return await createHttpApp(this.#options, this.#calls, (socket) => this.#named.has(socket));
  }
}
