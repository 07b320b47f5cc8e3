/** Sends the SDK's requests, directly or through the proxy that the environment names. */
import { Agent } from 'node:https';
import type { Duplex, Readable } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { hostPortText, type Proxy } from '../../base/net/proxy.ts';
import type { Environment } from '../../ctl/session/global-flags.ts';
import { connectMs, dialTls, httpProxyFor, silenceMs } from './agents.ts';

type Handle = NodeHttpHandler['handle'];
type Request = Parameters<Handle>[0];

export class S3Transport {
  readonly #environment: Environment;
  readonly #direct: NodeHttpHandler;
  readonly #tunnelled: NodeHttpHandler;
  /** The way that has worked, for the bucket's host and those that hand out credentials. */
  readonly #ways = new Map<string, Handle>();

  constructor(ca: string | undefined, environment: Environment) {
    const options = { keepAlive: true, ...(ca !== undefined && { ca }) };
    const timeouts = { connectionTimeout: connectMs, socketTimeout: silenceMs };
    const tunnelling = new Agent(options);
    tunnelling.createConnection = (to: ConnectionOptions, connected) => {
      const done = connected as (error: Error | null, socket?: Duplex) => void;
      dialTls(to, environment).then((socket) => done(null, socket), done);
      return undefined;
    };
    this.#environment = environment;
    this.#direct = new NodeHttpHandler({ ...timeouts, httpsAgent: new Agent(options) });
    this.#tunnelled = new NodeHttpHandler({ ...timeouts, httpsAgent: tunnelling });
  }

  /**
   * Releases up to 0.2.0 ignored proxies, so `NO_PROXY` may lack a server that the proxy cannot
   * reach. Until one way has worked, a request that fails there is also tried directly.
   */
  readonly handle: Handle = async (request, options) => {
    const scheme = request.protocol === 'https:' ? 'https' : 'http';
    const host = request.hostname.replace(/^\[(.*)\]$/, '$1');
    const place = { host, port: request.port ?? (scheme === 'https' ? 443 : 80) };
    const direct: Handle = (...all) => this.#direct.handle(...all);
    const proxy = httpProxyFor(scheme, place, this.#environment);
    if (proxy === undefined) return await direct(request, options);
    const known = this.#ways.get(hostPortText(place));
    if (known !== undefined) return await known(request, options);
    const proxied: Handle =
      scheme === 'https' ? (...all) => this.#tunnelled.handle(...all) : this.#forwarding(proxy);
    const errors: unknown[] = [];
    for (const way of [proxied, direct]) {
      try {
        const answer = await way(request, options);
        this.#ways.set(hostPortText(place), way);
        return answer;
      } catch (error) {
        errors.push(error);
      }
    }
    throw errors[0];
  };

  /** Without TLS, a proxy takes the request itself, and may answer in the server's stead. */
  #forwarding(proxy: Proxy): Handle {
    return async (request, options) => {
      const path = `http://${request.headers['host']}${request.path}`;
      const headers = { ...request.headers, ...proxy.headers };
      const to = { hostname: proxy.host, port: proxy.port, path, headers };
      const onward: Request = Object.assign(request.clone(), to);
      const { response } = await this.#direct.handle(onward, options);
      const mayBeProxyError = [403, 407, 500, 502, 503, 504].includes(response.statusCode);
      if (!mayBeProxyError || 'x-amz-request-id' in response.headers) return { response };
      (response.body as Readable).destroy();
      const error = new Error(`the proxy ${hostPortText(proxy)} answers ${response.statusCode}`);
      // With the status, the SDK and the store treat it as they would the server's own answer.
      throw Object.assign(error, { $metadata: { httpStatusCode: response.statusCode } });
    };
  }
}
