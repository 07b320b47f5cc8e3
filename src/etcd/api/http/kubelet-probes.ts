import type { Duplex } from 'node:stream';
import { crossOriginHeaders } from './cross-origin.ts';
import { answerProbe, type HealthOptions } from './health.ts';
import { type HttpServerOptions, healthOptionsOf } from './http-options.ts';
import { closingResponse } from './text-response.ts';

/** A whole request with none but the kubelet's headers, so it has no body and no origin. */
const kubeletRequest =
  /^GET (\/livez|\/readyz)(?:\?([\w=&]*))? HTTP\/1\.1\r\n(?:(?:Host|User-Agent|Accept|Accept-Encoding|Connection): [ -~]*\r\n)+\r\n$/;
const requestBytesMax = 512;

/**
 * Answers the kubelet's probes without Node's HTTP server and the framework. A pod gets one every
 * second, each on a new connection, and often no other HTTP request in its life. Any request that
 * differs from the kubelet's is left to the framework, which runs the same checks.
 */
export class KubeletProbes {
  readonly #health: HealthOptions;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(options: HttpServerOptions) {
    this.#health = healthOptionsOf(options);
    this.#headers = crossOriginHeaders(options.browsers.allowedOrigins, undefined);
  }

  /** Answers and closes a paused connection that has sent a probe. Any other keeps its bytes. */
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
