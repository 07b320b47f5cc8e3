/** Sends the SDK's requests, directly or through the proxy that the environment names. */
import { Agent } from 'node:https';
import type { Duplex, Readable } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { hostPortText, type Proxy } from '../../base/net/proxy.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { addProxyAdvice, connectMs, dialTls, httpProxyFor, silenceMs } from './agents.ts';

type Handle = NodeHttpHandler['handle'];

export class S3Transport {
  readonly #environment: Environment;
  readonly #handler: NodeHttpHandler;

  constructor(ca: string | undefined, environment: Environment) {
    const httpsAgent = new Agent({ keepAlive: true, ...(ca !== undefined && { ca }) });
    httpsAgent.createConnection = (to: ConnectionOptions, connected) => {
      const done = connected as (error: Error | null, socket?: Duplex) => void;
      dialTls(to, environment).then((socket) => done(null, socket), done);
      return undefined;
    };
    const timeouts = { connectionTimeout: connectMs, socketTimeout: silenceMs };
    this.#environment = environment;
    this.#handler = new NodeHttpHandler({ ...timeouts, httpsAgent });
  }

  /**
   * For TLS, the agent opens a tunnel through the proxy. Without TLS, the request itself is sent to
   * the proxy.
   */
  readonly handle: Handle = async (request, options) => {
    const scheme = request.protocol === 'https:' ? 'https' : 'http';
    const host = request.hostname.replace(/^\[(.*)\]$/, '$1');
    const place = { host, port: request.port ?? (scheme === 'https' ? 443 : 80) };
    const proxy = httpProxyFor(scheme, place, this.#environment);
    if (proxy === undefined) return await this.#handler.handle(request, options);
    const sent =
      scheme === 'https'
        ? this.#handler.handle(request, options)
        : this.#forward(proxy, request, options);
    return await sent.catch((error: Error) => {
      addProxyAdvice(error, proxy, place);
      throw error;
    });
  };

  /** The answer may come from the proxy instead of the S3 server. */
  async #forward(proxy: Proxy, ...[request, options]: Parameters<Handle>): ReturnType<Handle> {
    const path = `http://${request.headers['host']}${request.path}`;
    const headers = { ...request.headers, ...proxy.headers };
    const to = { hostname: proxy.host, port: proxy.port, path, headers };
    const { response } = await this.#handler.handle(Object.assign(request.clone(), to), options);
    const mayBeProxyError = [403, 407, 500, 502, 503, 504].includes(response.statusCode);
    if (!mayBeProxyError || 'x-amz-request-id' in response.headers) return { response };
    (response.body as Readable).destroy();
    const error = new Error(`the proxy ${hostPortText(proxy)} answers ${response.statusCode}`);
    // The status makes the SDK and the store treat this error like the server's own answer.
    throw Object.assign(error, { $metadata: { httpStatusCode: response.statusCode } });
  }
}
