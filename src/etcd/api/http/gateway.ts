import type { OutgoingHttpHeaders } from 'node:http';
import type { Readable } from 'node:stream';
import type { FastifyInstance, FastifyReply } from 'fastify';
import { sizeOf } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { sharedEndOfTurn } from '../../../base/end-of-turn.ts';
import type { Log } from '../../../base/log.ts';
import type { MethodDescriptor } from '../../../proto/descriptor.ts';
import { Code, isRefusal } from '../../../proto/errors.ts';
import { methods, services } from '../../../proto/generated/descriptors.ts';
import { limits } from '../../config/limits.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import type { Sharing } from '../../scheduling/sharing.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import type { Call } from '../../transport/rpc.ts';
import {
  callInParts,
  joinParts,
  type RpcTable,
  type StreamRpc,
  type UnaryRpc,
} from '../../transport/rpc.ts';
import {
  callCanceled,
  isUnexpectedError,
  messageTooLarge,
  type Status,
  statusOf,
} from '../../transport/status.ts';
import type { DirectRoutes } from './direct-route.ts';
import { GatewayCall } from './gateway-call.ts';
import { type Exchange, type GatewayResponse, httpExchange } from './gateway-exchange.ts';
import { GatewayStream, REFUSAL_DELAY_MS, streamHeaders } from './gateway-stream.ts';
import { httpStatusOf, statusJson } from './http-status.ts';
import { jsonChunks } from './json-chunks.ts';
import { JsonReader } from './json-reader.ts';
import { firstValue } from './json-stream.ts';
import { JsonWriter } from './json-writer.ts';
import type { OpenCalls } from './open-calls.ts';
import { messageFromJson, messageToJson, parseJson } from './protojson.ts';
import { WebSockets } from './web-sockets.ts';

export type GatewayOptions = {
  readonly rpcs: RpcTable;
  /** Longest encoded request, as for gRPC. */
  readonly receiveBytesMax: number;
  readonly calls: OpenCalls;
  readonly sharing: Sharing;
  readonly clientOf: (call: Call) => Client;
  readonly clock: Clock;
  readonly log: Log;
};

/** The allowed ratio of JSON size to message size, which covers base64, names and punctuation. */
const jsonGrowth = 2;

/**
 * These calls are dropped if their client has left. A late write could otherwise replace what the
 * client has since written through another member.
 */
const writePaths: ReadonlySet<string> = new Set(
  [methods.KV.Put, methods.KV.DeleteRange, methods.KV.Txn].map(({ path }) => path),
);

const notFound: Status = { code: Code.notFound, message: 'Not Found' };
const wrongMethod: Status = { code: Code.unimplemented, message: 'Method Not Allowed' };

/** Serves every route in proto/ by POST with a JSON body, and as a WebSocket. */
export function registerGateway(
  app: FastifyInstance,
  direct: DirectRoutes,
  options: GatewayOptions,
): void {
  const routes = new Map<string, (exchange: Exchange) => Promise<void>>();
  for (const method of services.flatMap((service) => service.methods)) {
    const rpc = options.rpcs.get(method.path);
    if (rpc === undefined) continue;
    const answer = (exchange: Exchange): Promise<void> =>
      (rpc.kind === 'unary'
        ? answerUnary(options, method, rpc, exchange)
        : answerStream(options, method, rpc, exchange)
      ).catch((error: unknown) => {
        options.log.error('an HTTP request failed unexpectedly', { path: method.path, error });
        exchange.response.destroy();
      });
    for (const route of method.routes) {
      routes.set(route, answer);
      direct.set(route, {
        method: 'POST',
        answer: (request, response, usual) => void answer(httpExchange(request, response, usual)),
      });
      app.post(route, (_request, reply) => answer(takenFromFramework(reply)));
    }
  }
  const webSockets = new WebSockets(app, options.sharing, options.receiveBytesMax * jsonGrowth);
  app.route({
    method: ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE'],
    url: '/v3/*',
    handler: async (request, reply) => {
      const answer = routes.get(request.url.split('?', 1)[0] ?? '');
      if (!webSockets.isAskedBy(request)) {
        sendStatus(takenFromFramework(reply), answer === undefined ? notFound : wrongMethod);
        return reply;
      }
      const exchange = await webSockets.accept(request, reply);
      if (exchange === undefined) return reply;
      if (answer === undefined) sendStatus(exchange, notFound);
      else await answer(exchange);
      return reply;
    },
  });
}

/** Takes the response away from Fastify, which would add a charset that etcd does not send. */
function takenFromFramework(reply: FastifyReply): Exchange {
  reply.hijack();
  return httpExchange(reply.request.raw, reply.raw, reply.getHeaders() as OutgoingHttpHeaders);
}

async function answerUnary(
  options: GatewayOptions,
  method: MethodDescriptor,
  rpc: UnaryRpc,
  exchange: Exchange,
): Promise<void> {
  let call: GatewayCall | undefined;
  let response: GatewayResponse | undefined;
  try {
    call = new GatewayCall(exchange, options.clock);
    options.calls.enter(call, 'unary');
    const message = await readOne(options, method, exchange, call);
    if (writePaths.has(method.path)) {
      // After the member was paused, the close of a connection may be waiting right behind its
      // request. Node reads the close only in the next turn of the event loop. Without this wait,
      // the write would have been proposed by then.
      await sharedEndOfTurn();
      if (!exchange.request.socket.readable) throw callCanceled;
    }
    call.assertWanted();
    const parts = await call.untilAborted(callInParts(rpc, message, call));
    const bytes = sizeOf(parts);
    const send = (): void => {
      const json = messageToJson(method.response, method.decodeResponse(joinParts(parts)));
      exchange.send(200, json, { 'grpc-metadata-content-type': 'application/grpc' });
    };
    if (bytes <= limits.jsonUnqueuedBytes) return send();
    const writer = writerFor(options, method, call, exchange.response);
    if (bytes <= limits.jsonAnswerBytesAtOnce) return await writer.whole(bytes, send);
    response = exchange.takeOver();
    response.writeHead(200, streamHeaders);
    writer.writeChunks(bytes, jsonChunks(method.response, parts), parts);
    await call.untilAborted(writer.end());
  } catch (error) {
    const status = statusOf(error);
    logIfUnexpected(options.log, method, status);
    options.sharing.endings.callFailed(error, method.path, call?.remoteAddress);
    if (isRefusal(error)) await options.clock.after(REFUSAL_DELAY_MS);
    if (response === undefined) sendStatus(exchange, status);
    // The client must not mistake what it has got for a complete response.
    else response.destroy();
  } finally {
    call?.close();
  }
}

function writerFor(
  options: GatewayOptions,
  method: MethodDescriptor,
  call: Call,
  response: GatewayResponse,
): JsonWriter {
  const job = unrefusableJob(`the JSON of ${method.name}`, options.clientOf(call));
  const writer = new JsonWriter(response, options.sharing, job);
  writer.onError = (error) => logIfUnexpected(options.log, method, statusOf(error));
  return writer;
}

async function answerStream(
  options: GatewayOptions,
  method: MethodDescriptor,
  rpc: StreamRpc,
  exchange: Exchange,
): Promise<void> {
  let call: GatewayCall | undefined;
  let first: Uint8Array | undefined;
  try {
    call = new GatewayCall(exchange, options.clock);
    if (rpc.kind === 'server-stream') first = await readOne(options, method, exchange, call);
    call.assertWanted();
  } catch (error) {
    call?.close();
    options.sharing.endings.callFailed(error, method.path, call?.remoteAddress);
    return sendStatus(exchange, statusOf(error));
  }
  options.calls.enter(call, 'stream');
  const stream = openStream(options, method, rpc, call, exchange.takeOver());
  if (first === undefined) pumpRequests(options, method, exchange.body, stream, call);
  else deliverOnly(first, stream, call);
}

function openStream(
  options: GatewayOptions,
  method: MethodDescriptor,
  rpc: StreamRpc,
  call: GatewayCall,
  response: GatewayResponse,
): GatewayStream {
  const writer = writerFor(options, method, call, response);
  const stream = new GatewayStream(response, writer, method, options.clock, (status, error) => {
    options.sharing.endings.callFailed(error, method.path, call.remoteAddress);
    if (status !== undefined) logIfUnexpected(options.log, method, status);
    call.close();
  });
  const onAbort = () => {
    if (response.destroyed) stream.abandon();
    else stream.fail(call.signal.reason);
  };
  call.signal.addEventListener('abort', onAbort, { once: true });
  try {
    rpc.open(stream, call);
  } catch (error) {
    call.abort(error);
  }
  return stream;
}

/** Delivers the single request of a server stream, followed by the half-close. */
function deliverOnly(message: Uint8Array, stream: GatewayStream, call: GatewayCall): void {
  try {
    if (!stream.isOver) stream.onMessage(message);
    if (!stream.isOver) stream.onHalfClose();
  } catch (error) {
    call.abort(error);
  }
}

/** Delivers the client's messages as they arrive, and the half-close after the last one. */
function pumpRequests(
  options: GatewayOptions,
  method: MethodDescriptor,
  body: Readable,
  stream: GatewayStream,
  call: GatewayCall,
): void {
  const reader = new JsonReader({
    ...readerParts(options, body, call),
    onValue: (text) => {
      if (!stream.isOver) stream.onMessage(encodeRequest(options, method, text));
      return !stream.isOver;
    },
    onEnd: () => stream.isOver || stream.onHalfClose(),
    onError: (error) => call.abort(error),
  });
  stream.onPause = (isPaused) => reader.setPaused(isPaused);
}

/**
 * Reads a single request, which is the first JSON value of the body or else the empty message. It
 * first waits until this turn of the event loop has read its sockets. By then most bodies are
 * complete and need no stream. The calls of the turn also run and are answered together, which
 * wakes their clients less often.
 */
async function readOne(
  options: GatewayOptions,
  method: MethodDescriptor,
  exchange: Exchange,
  call: Call,
): Promise<Uint8Array> {
  await sharedEndOfTurn();
  const body = exchange.takeWholeBody(limits.jsonUnqueuedBytes);
  if (body !== undefined) {
    return encodeRequest(options, method, firstValue(body, options.receiveBytesMax * jsonGrowth));
  }
  const message = await readArriving(options, method, exchange, call);
  await sharedEndOfTurn();
  return message;
}

function readArriving(
  options: GatewayOptions,
  method: MethodDescriptor,
  { body, doesBodyEnd }: Exchange,
  call: Call,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    let first: Uint8Array | undefined;
    new JsonReader({
      ...readerParts(options, body, call),
      onValue: (text) => {
        first = encodeRequest(options, method, text);
        if (!doesBodyEnd) resolve(first);
        return false;
      },
      onEnd: () => resolve(first ?? encodeRequest(options, method)),
      onError: reject,
    });
    const closed = (): void => {
      if (!body.readableEnded) reject(callCanceled);
    };
    if (body.destroyed) closed();
    else body.on('close', closed);
  });
}

function readerParts(options: GatewayOptions, body: Readable, call: Call) {
  const { sharing, receiveBytesMax, clientOf } = options;
  return { body, sharing, bytesMax: receiveBytesMax * jsonGrowth, client: () => clientOf(call) };
}

function encodeRequest(options: GatewayOptions, method: MethodDescriptor, text = '{}'): Uint8Array {
  const message = method.encodeRequest(messageFromJson(method.request, parseJson(text)));
  if (message.length > options.receiveBytesMax) {
    throw messageTooLarge(message.length, options.receiveBytesMax);
  }
  return message;
}

function logIfUnexpected(log: Log, method: MethodDescriptor, status: Status): void {
  if (!isUnexpectedError(status)) return;
  log.warn('a call failed unexpectedly', { path: method.path, error: status.message });
}

function sendStatus(exchange: Exchange, status: Status): void {
  const headers =
    status.code === Code.unauthenticated ? { 'www-authenticate': status.message } : {};
  exchange.send(httpStatusOf(status.code), statusJson(status), headers);
}
