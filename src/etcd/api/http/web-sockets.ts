/**
 * The gateway over WebSockets, as etcd serves it with grpc-websocket-proxy. An upgrade of any route
 * stands for a POST: the client's messages make up the body, and each line of the response is one
 * text message.
 */
import type { IncomingHttpHeaders, IncomingMessage as NodeRequest } from 'node:http';
import type { Socket } from 'node:net';
import { Readable, Writable } from 'node:stream';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { WebSocket, WebSocketServer } from 'ws';
import { IncomingMessage, ServerResponse } from '../../../base/system/node-http.ts';
import { limits } from '../../config/limits.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import { clientOf } from '../../telemetry/calls/client.ts';
import { socketAddresses } from '../../transport/socket-addresses.ts';
import { callCanceled } from '../../transport/status.ts';
import type { Exchange, GatewayResponse } from './gateway-exchange.ts';

const closeCodes = { normal: 1000, goingAway: 1001, tryAgainLater: 1013 } as const;
/** The bytes of a client's ping or pong frame besides its payload. */
const controlHeadBytes = 6;
const protocolHeader = 'sec-websocket-protocol';
const newline = Buffer.from('\n');

export function isWebSocketUpgrade({ method, url = '', headers }: NodeRequest): boolean {
  return (
    method === 'GET' &&
    headers.upgrade?.toLowerCase() === 'websocket' &&
    /\bupgrade\b/i.test(headers.connection ?? '') &&
    /^\/v3(beta)?\//.test(url)
  );
}

/**
 * Makes Node hand over only the gateway's WebSockets, so that a request that offers another upgrade
 * (h2c from curl and Java) is still answered. Node.js 22 has no option for that.
 */
export class GatewayRequest extends IncomingMessage {
  get upgrade(): boolean {
    return this.method === 'CONNECT' || isWebSocketUpgrade(this);
  }

  set upgrade(_byNode: boolean) {}
}

export class WebSockets {
  readonly #sharing: Sharing;
  readonly #messageBytesMax: number;
  /** The requests for an upgrade, each with the bytes that followed it. */
  readonly #heads = new WeakMap<NodeRequest, Buffer>();
  #server: WebSocketServer | undefined;

  /** Sends upgrades through the app's routes, so that the app's access rules apply to them. */
  constructor(app: FastifyInstance, sharing: Sharing, messageBytesMax: number) {
    this.#sharing = sharing;
    this.#messageBytesMax = messageBytesMax;
    app.server.on('upgrade', (request: NodeRequest, socket: Socket, head: Buffer) => {
      socket.on('error', () => socket.destroy());
      this.#heads.set(request, head);
      const response = new ServerResponse(request);
      response.shouldKeepAlive = false;
      response.assignSocket(socket);
      response.once('finish', () => socket.destroySoon());
      app.routing(request, response);
    });
    // The calls have ended by now. A client that does not read must not delay the stop.
    app.addHook('preClose', (done) => {
      for (const client of this.#server?.clients ?? []) {
        client.close(closeCodes.goingAway);
        client.terminate();
      }
      done();
    });
  }

  isAskedBy({ raw }: FastifyRequest): boolean {
    return this.#heads.has(raw);
  }

  /** Answers the handshake. Undefined if it was malformed, or the client has left. */
  async accept({ raw }: FastifyRequest, reply: FastifyReply): Promise<Exchange | undefined> {
    // Few members ever get a WebSocket, so `ws` is loaded only now.
    const { WebSocketServer } = await import('ws');
    this.#server ??= new WebSocketServer({
      noServer: true,
      maxPayload: this.#messageBytesMax,
      autoPong: false,
      skipUTF8Validation: true,
    });
    const { socket } = raw;
    const headers = forwardedHeaders(raw.headers);
    // `ws` confirms the first subprotocol that is offered. etcd confirms `Bearer` and no other.
    const isBearer = raw.headers[protocolHeader]?.startsWith('Bearer') === true;
    raw.headers[protocolHeader] = isBearer ? 'Bearer' : undefined;
    reply.hijack();
    reply.raw.detachSocket(socket);
    let exchange: Exchange | undefined;
    this.#server.handleUpgrade(raw, socket, this.#heads.get(raw) as Buffer, (client) => {
      countPartialMessage(client, socket, this.#sharing);
      reportBadFrames(client, socket, this.#sharing);
      exchange = exchangeOver(client, { headers, socket });
    });
    return exchange;
  }
}

/**
 * As in etcd, no header of the upgrade reaches the call. The token comes from the cookie `token`,
 * or else from the subprotocols `Bearer, TOKEN`, which is all that a browser can send.
 */
function forwardedHeaders(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const token =
    /(?:^|;)\s*token="?([^";]*)/.exec(headers.cookie ?? '')?.[1] ??
    /Bearer,(.*)/.exec(headers[protocolHeader] ?? '')?.[1];
  return token === undefined ? {} : { authorization: `Bearer ${token.trim()}` };
}

function exchangeOver(client: WebSocket, request: Exchange['request']): Exchange {
  const body = new Readable({ read: () => client.resume() });
  const response = new MessageWriter(client);
  client.on('message', (data: Buffer) => {
    if (response.writableEnded) return;
    if (!body.push(Buffer.concat([data, newline]))) client.pause();
  });
  answerPings(client);
  const leave = (): void => {
    body.destroy(callCanceled);
    response.destroy();
  };
  // After an error, such as an oversized message, `ws` closes with the fitting code.
  client.on('error', leave).on('close', leave);
  body.on('error', () => {});
  return {
    request,
    body,
    doesBodyEnd: false,
    takeWholeBody: () => undefined,
    response,
    takeOver: () => response,
    send: (_httpStatus, json) => void response.end(`${json}\n`),
  };
}

/**
 * Counts an incomplete message in the memory account (the budget for memory that clients hold).
 * `ws` buffers a message until it is complete and does not tell its size, so the bytes received
 * since the last complete message are counted.
 */
function countPartialMessage(
  client: WebSocket,
  socket: Socket,
  { memory, endings }: Sharing,
): void {
  const { remote } = socketAddresses(socket);
  const arrivals = memory.arrivals(clientOf(undefined, remote));
  let bytes = 0;
  const passControl = ({ length }: Buffer): void => {
    bytes = Math.max(0, bytes - controlHeadBytes - length);
  };
  socket.prependListener('data', ({ length }: Buffer) => (bytes += length));
  client.on('message', () => (bytes = 0));
  client.on('ping', passControl).on('pong', passControl);
  socket.on('data', () => {
    const heldBytes = bytes > limits.jsonUnqueuedBytes && !socket.destroyed ? bytes : 0;
    if (arrivals.add(heldBytes - arrivals.bytes)) return;
    endings.report('request-memory', { remote });
    client.close(closeCodes.tryAgainLater);
    client.terminate();
  });
  socket.once('close', () => arrivals.add(-arrivals.bytes));
}

/** `ws` closes the WebSocket after each of its own errors. */
function reportBadFrames(client: WebSocket, socket: Socket, { endings }: Sharing): void {
  const { remote } = socketAddresses(socket);
  client.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code?.startsWith('WS_ERR_') !== true) return;
    const isTooLarge = error.code === 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH';
    endings.report(isTooLarge ? 'request-too-large' : 'protocol-error', { remote, error });
  });
}

/**
 * At most one pong is queued for a client that does not read. The next pong answers the newest
 * ping.
 */
function answerPings(client: WebSocket): void {
  let newest: Buffer | undefined;
  const answer = (data: Buffer): void =>
    client.pong(data, false, () => {
      if (newest === data) newest = undefined;
      else if (newest !== undefined) answer(newest);
    });
  client.on('ping', (data) => {
    const isIdle = newest === undefined;
    newest = data;
    if (isIdle) answer(data);
  });
}

/**
 * Sends each line as one message, and text without a line end as a fragment of one. It takes the
 * next text only when the socket has taken the last, so that writers notice a slow reader.
 */
class MessageWriter extends Writable implements GatewayResponse {
  readonly headersSent = true;
  readonly #client: WebSocket;
  #isInMessage = false;

  constructor(client: WebSocket) {
    super({ decodeStrings: false });
    this.#client = client;
  }

  writeHead(): void {}

  override _write(text: string, _encoding: string, done: () => void): void {
    const fin = text.endsWith('\n');
    this.#isInMessage = !fin;
    // A send fails only on a socket that is closing, which ends the call.
    this.#client.send(fin ? text.slice(0, -1) : text, { fin }, () => done());
  }

  override _final(done: () => void): void {
    if (this.#isInMessage) this.#client.send('');
    // Reading must resume for the client's close frame, or `ws` would wait 30 s for it.
    this.#client.resume();
    this.#client.close(closeCodes.normal);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // An error message cannot follow half a message, so the connection is dropped.
    if (this.#isInMessage && !this.writableFinished) this.#client.terminate();
    done(error);
  }
}
