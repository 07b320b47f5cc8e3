import type { Duplex } from 'node:stream';
import { crossOriginHeaders } from './cross-origin.ts';
import { answerProbe, type HealthOptions } from './health.ts';
import { type HttpServerOptions, healthOptionsOf } from './http-options.ts';
import { closingResponse } from './text-response.ts';

/** Matches a complete request that has only the kubelet's headers, and so no body and no Origin. */
const kubeletRequest =
  /^GET (\/livez|\/readyz)(?:\?([\w=&]*))? HTTP\/1\.1\r\n(?:(?:Host|User-Agent|Accept|Accept-Encoding|Connection): [ -~]*\r\n)+\r\n$/;
const requestBytesMax = 512;

/**
 * Answers the kubelet's probes without Node's HTTP server and fastify. A pod gets a probe every
 * second, each on a new connection, and often no other HTTP request in its life. Any request that
 * differs from the kubelet's is left to fastify, which runs the same checks.
 */
export class KubeletProbes {
  readonly #health: HealthOptions;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(options: HttpServerOptions) {
    this.#health = healthOptionsOf(options);
    this.#headers = crossOriginHeaders(options.browsers.allowedOrigins, undefined);
  }

  /**
   * If the paused connection has sent a probe, answers it, closes the connection and returns true.
   * Otherwise the connection's bytes stay unread.
   */
  take(socket: Duplex): boolean {
    if (socket.readableLength === 0 || socket.readableLength > requestBytesMax) return false;
    const bytes = socket.read() as Buffer;
    const text = bytes.toString('latin1');
    const [, path, query] = kubeletRequest.exec(text) ?? [];
    const isLast = text.includes('\r\nConnection: close\r\n');
    if (path === undefined || !isLast || !text.includes('\r\nHost: ')) {
      socket.unshift(bytes);
      return false;
    }
    void this.#answer(socket, path, new URLSearchParams(query));
    return true;
  }

  async #answer(socket: Duplex, path: string, query: URLSearchParams): Promise<void> {
    const answer = await answerProbe(this.#health, path, query, socket);
    const date = new Date(this.#health.clock.wallMs()).toUTCString();
    socket.write(closingResponse(answer, { ...this.#headers, date }), () => socket.destroy());
  }
}
