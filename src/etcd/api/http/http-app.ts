import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { createServer } from '../../../base/system/node-http.ts';
import { limits } from '../../config/limits.ts';
import { closeWithReason } from '../../transport/close-connection.ts';
import { RefusalLog } from '../../transport/tls/refusal-log.ts';
import { cleanTarget, redirectPage } from './clean-path.ts';
import { crossOriginHeaders, isForeignOrigin, unknownHostMessage } from './cross-origin.ts';
import { registerDebugVars } from './debug-vars.ts';
import type { DirectRoutes } from './direct-route.ts';
import { registerGateway } from './gateway.ts';
import { registerHealth } from './health.ts';
import { type HttpServerOptions, healthOptionsOf, type MetricsSource } from './http-options.ts';
import { reportNodeEndings } from './node-endings.ts';
import type { OpenCalls } from './open-calls.ts';
import { registerPage } from './page.ts';
import { registerProfiles } from './profiles.ts';
import { methodNotAllowed, notFound, send, type TextResponse } from './text-response.ts';
import { registerTopData } from './top-data.ts';
import { registerVersion } from './version.ts';
import { GatewayRequest, isWebSocketUpgrade } from './web-sockets.ts';

/** The Fastify app with all routes, and the Node server that feeds it requests. */
export type HttpApp = { readonly app: FastifyInstance; readonly server: Server };

const asInGo = {
  maxHeaderSize: 1024 * 1024,
  headersTimeout: limits.firstBytesTimeoutMs,
  // Go's server keeps idle connections; closing them early would race with a client's next request.
  keepAliveTimeout: limits.firstBytesTimeoutMs,
  // A watch body may stay open for days.
  requestTimeout: 0,
};

/** No route has a schema. Without this stub, Fastify would still load its schema compilers. */
function noSchemas(): never {
  throw new Error('routes have no schemas');
}

export async function createHttpApp(
  options: HttpServerOptions,
  calls: OpenCalls,
  isNamed: (socket: Duplex) => boolean,
): Promise<HttpApp> {
  let server: Server | undefined;
  const direct: DirectRoutes = new Map();
  const upgrades =
    options.client?.servesGateway === true ? { IncomingMessage: GatewayRequest } : {};
  const app = Fastify({
    rewriteUrl: (request) => (request.url ?? '/').replace(/^\/v3beta\//, '/v3/'),
    forceCloseConnections: true,
    exposeHeadRoutes: false,
    schemaController: {
      compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas },
    },
    serverFactory: (handler) => {
      server = createServer({ ...asInGo, ...upgrades }, (request, response) => {
        dropLateBody(request, response, options);
        if (response.socket === null) closeWithConnection(response, request.socket);
        // While the member sends its clients away, a connection is closed after each response. The
        // client's next request then takes a new connection, which can lead to another member.
        const { health } = options;
        if (health.isLeaving() || health.isDraining()) response.shouldKeepAlive = false;
        const { url = '', method, headers } = request;
        const route = direct.get(url);
        const isDirect = route !== undefined && route.method === method;
        if (!isDirect || refusalOf(options, isNamed, request, url))
          return handler(request, response);
        const usual = crossOriginHeaders(options.browsers.allowedOrigins, headers.origin);
        route.answer(request, response, usual);
      });
      return server;
    },
  });
  const trees = treesOf(options);
  const refusals = new RefusalLog(options.log, options.clock);
  app.addHook('onRequest', (request, reply, done) => {
    if (!admit(options, isNamed, refusals, request, reply)) return;
    const location = cleanTarget(request.url, trees);
    if (location === undefined) done();
    else redirect(request, reply, location);
  });
  await yieldToLoop();
  registerRoutes(app, direct, options, calls);
  await yieldToLoop();
  await app.ready();
  await yieldToLoop();
  if (server === undefined) throw new Error('the HTTP framework made no server');
  reportNodeEndings(server, options);
  // Node sets up its header timeout when a server starts to listen, which this server never does.
  server.emit('listening');
  return { app, server };
}

function registerRoutes(
  app: FastifyInstance,
  direct: DirectRoutes,
  options: HttpServerOptions,
  calls: OpenCalls,
): void {
  // Handlers read bodies themselves: the gateway streams them and, like etcd's, ignores their
  // content type.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', (_request, _payload, done) => done(null));
  app.setNotFoundHandler((_request, reply) => notFound(reply));
  app.setErrorHandler((error, request, reply) => {
    options.log.error('an HTTP request failed unexpectedly', { path: request.url, error });
    return reply.code(500).send('Internal Server Error\n');
  });
  const health = healthOptionsOf(options);
  registerHealth(app, health);
  registerMetrics(app, options.metrics);
  if (options.client === undefined) return;
  const { client, clock, log } = options;
  registerVersion(app, client.version);
  registerDebugVars(app, client.debug);
  const { servingJson } = client;
  if (servingJson !== undefined) {
    app.get('/serving', async (_, reply) =>
      reply.type('application/json').send(await servingJson()),
    );
  }
  if (client.servesProfiles) {
    registerProfiles(app, { clock, commandLine: client.debug.commandLine });
  }
  if (!client.servesGateway) return;
  registerOpenApi(app);
  registerPage(app, client.page, health);
  registerTopData(app, client.rpcs, options.clock);
  registerGateway(app, direct, { ...client, calls, clock, log });
}

/** The paths whose handler serves a whole subtree. */
function treesOf({ client }: HttpServerOptions): readonly string[] {
  if (client === undefined) return [];
  return [
    ...(client.servesGateway ? ['/v3/'] : []),
    ...(client.servesProfiles ? ['/debug/pprof/'] : []),
  ];
}

function redirect(request: FastifyRequest, reply: FastifyReply, location: string): void {
  reply.code(307).header('location', location);
  const isShown = request.method === 'GET' || request.method === 'HEAD';
  if (isShown) reply.header('content-type', 'text/html; charset=utf-8');
  reply.send(request.method === 'GET' ? redirectPage(location) : undefined);
}

/** True for TLS, including HTTP/2 over TLS, which arrives as a stream pair instead of a socket. */
function isSecured(socket: Duplex): boolean {
  return socket instanceof TLSSocket || !(socket instanceof Socket);
}

/**
 * The gateway refuses client certificates, so that a client does not assume it acts as that user.
 */
const certificateIsIgnored =
  'CommonName of client sending a request against gateway will be ignored and not used as expected';

/** The status of an answer to a host that is not on the list. */
const misdirected = 421;

/** Applies the host, certificate and CORS rules. `route` is the path of the matched route. */
function refusalOf(
  { browsers, client }: HttpServerOptions,
  isNamed: (socket: Duplex) => boolean,
  request: IncomingMessage,
  route: string | undefined,
): TextResponse | undefined {
  const { socket, headers } = request;
  // Probes and Prometheus reach a metrics port by IP address, which is not on any host list.
  const isOpen = client === undefined || isSecured(socket);
  const unknownHost = isOpen ? undefined : unknownHostMessage(browsers.allowedHosts, headers);
  if (unknownHost !== undefined) {
    return { status: misdirected, body: `${unknownHost}\n`, nosniff: true };
  }
  const isUser = isNamed(socket) && client?.isAuthEnabled() === true;
  // The matched route is checked and not the URL, because a path can be spelled in many ways.
  if (isUser && route?.startsWith('/v3/') === true) {
    return { status: 400, body: `${certificateIsIgnored}\n`, nosniff: true };
  }
  const mayWrite = request.method === 'POST' || isWebSocketUpgrade(request);
  if (mayWrite && isForeignOrigin(browsers.allowedOrigins, headers)) {
    const body = `the origin ${JSON.stringify(headers.origin)} is not allowed by --cors\n`;
    return { status: 403, body, nosniff: true };
  }
  return undefined;
}

/** Returns false if it has already responded. */
function admit(
  options: HttpServerOptions,
  isNamed: (socket: Duplex) => boolean,
  refusals: RefusalLog,
  request: FastifyRequest,
  reply: FastifyReply,
): boolean {
  const { host = '', origin } = request.raw.headers;
  const refusal = refusalOf(options, isNamed, request.raw, request.routeOptions.url);
  if (refusal?.status === misdirected) {
    const message = 'rejecting HTTP request to prevent DNS rebinding attacks';
    refusals.tell(message, host, 'the host is not in --host-whitelist', { host });
  }
  if (refusal !== undefined) {
    send(reply, refusal);
    return false;
  }
  reply.headers(crossOriginHeaders(options.browsers.allowedOrigins, origin));
  if (request.method !== 'OPTIONS') return true;
  reply.code(200).send();
  return false;
}

/**
 * Discards body data that arrives after the response, such as the rest of an oversized request.
 * Clients that send everything before reading then get the response and keep their connection. A
 * client that does not finish in time is disconnected.
 */
function dropLateBody(
  request: IncomingMessage,
  response: ServerResponse,
  { clock, endings }: HttpServerOptions,
): void {
  const { headers, socket } = request;
  const hasBody = 'content-length' in headers || 'transfer-encoding' in headers;
  if (!hasBody) return;
  response.once('finish', () => {
    if (request.complete) return;
    const ended = new AbortController();
    request.once('end', () => ended.abort());
    socket.once('close', () => ended.abort());
    request.resume();
    clock.after(limits.lateBodyMs, ended.signal).then(
      () => closeWithReason(endings, socket, 'late-body'),
      () => {},
    );
  });
}

/** The responses to pipelined requests that wait for their turn on a connection. */
const pipelined = new WeakMap<Duplex, Set<ServerResponse>>();

/**
 * Closes a pipelined response when its connection closes. Older versions of Node.js close only the
 * response that has the socket, so the calls behind it would go on.
 */
function closeWithConnection(response: ServerResponse, socket: Duplex): void {
  const waiting = pipelined.get(socket) ?? new Set();
  if (!pipelined.has(socket)) {
    pipelined.set(socket, waiting);
    socket.once('close', () => {
      for (const unsent of waiting) unsent.destroy().emit('close');
    });
  }
  waiting.add(response);
  response.once('socket', () => waiting.delete(response));
}

/** etcd does not use this path, so it cannot conflict with etcd's clients. */
const openApiPath = '/openapi.json';

function registerOpenApi(app: FastifyInstance): void {
  let document: Promise<Buffer> | undefined;
  app.all(openApiPath, async (request, reply) => {
    if (request.method !== 'GET') return methodNotAllowed(reply);
    document ??= writeDocument();
    return reply.header('content-type', 'application/json').send(await document);
  });
}

async function writeDocument(): Promise<Buffer> {
  const { openApiDocument } = await import('./openapi.ts');
  return Buffer.from(JSON.stringify(openApiDocument()));
}

const compress = promisify(gzip);

function registerMetrics(app: FastifyInstance, source: MetricsSource): void {
  app.all('/metrics', async (request, reply) => {
    const text = await source.text();
    reply.header('content-type', source.contentType);
    if (!takesGzip(request.headers['accept-encoding'])) return reply.send(text);
    return reply.header('content-encoding', 'gzip').send(await compress(text));
  });
}

/** Compression shrinks a scrape of about 300 kB to a tenth. */
function takesGzip(accepted: string | string[] | undefined): boolean {
  const offers = String(accepted ?? '')
    .split(',')
    .map((offer) => offer.replaceAll(' ', ''));
  return offers.some((offer) => /^gzip(?:;q=(?:1|0?\.0*[1-9]).*)?$/.test(offer));
}
