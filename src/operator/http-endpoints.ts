import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { isLoopback } from '../base/net/proxy.ts';
import type { ListenAddress } from './config.ts';

export type Endpoint = (asked: EndpointRequest) => Promise<EndpointResponse | undefined>;

export type EndpointRequest = {
  readonly accept: string | undefined;
  readonly query?: URLSearchParams;
  /** Whether both ends of the connection are loopback addresses, as with `kubectl port-forward`. */
  readonly isOnLoopback: boolean;
};

/** The response of an endpoint. */
export type EndpointResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
};

export type EndpointTable = Readonly<Record<string, Endpoint>>;

const notFound: EndpointResponse = { status: 404, contentType: 'text/plain', body: 'not found\n' };

/** Scrapes and probes are short; no client may hold a connection for longer. */
const REQUEST_TIMEOUT_MS = 10_000;
/** Scrapes and probes need few connections; any beyond this limit are closed immediately. */
const CONNECTIONS_MAX = 256;

/**
 * Serves GET requests for the given paths. Resolves, once listening, to a function that stops the
 * server. Requests are untrusted, so the handler must never throw.
 */
export async function serveEndpoints(
  address: ListenAddress,
  endpoints: EndpointTable,
): Promise<() => Promise<void>> {
  const server = createServer((request, response) => {
    // Not every request target is a URL (`//`, `*`), and the table has plain paths only.
    const [path = ''] = (request.url ?? '').split('?', 1);
    const endpoint = Object.hasOwn(endpoints, path) ? endpoints[path] : undefined;
    const answer = ({ status, contentType, body, headers }: EndpointResponse): void => {
      response.writeHead(status, { 'content-type': contentType, ...headers }).end(body);
    };
    if (endpoint === undefined) return answer(notFound);
    const query = new URLSearchParams(request.url?.slice(path.length));
    endpoint({
      accept: request.headers.accept,
      query,
      isOnLoopback: isOnLoopback(request.socket),
    }).then(
      (found) => answer(found ?? notFound),
      (error: unknown) =>
        answer({ status: 500, contentType: 'text/plain', body: `${String(error)}\n` }),
    );
  });
  server.requestTimeout = REQUEST_TIMEOUT_MS;
  server.headersTimeout = REQUEST_TIMEOUT_MS;
  server.maxConnections = CONNECTIONS_MAX;
  await new Promise<void>((resolve, reject) => {
    // The listener stays attached, because a failed accept (no descriptors) also emits an error.
    server.on('error', reject);
    server.listen(address.port, address.host === '' ? undefined : address.host, resolve);
  });
  return () => closed(server);
}

/**
 * Both ends must be loopback addresses. A service mesh forwards other pods' requests from a
 * loopback address too, but it sends them to the pod's own address.
 */
export function isOnLoopback(ends: Pick<Socket, 'localAddress' | 'remoteAddress'>): boolean {
  return [ends.localAddress, ends.remoteAddress].every((host = '') =>
    isLoopback({ host, port: 0 }),
  );
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
