import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Readable, Writable } from 'node:stream';

/** The body of a response that is written bit by bit. */
export type GatewayResponse = Writable & {
  readonly headersSent: boolean;
  /** While this is true, Node frames what is written as HTTP chunks. */
  chunkedEncoding?: boolean;
  writeHead(httpStatus: number, headers: OutgoingHttpHeaders): unknown;
};

/** Both directions of one gateway call: an HTTP request with its response, or a WebSocket. */
export type Exchange = {
  readonly request: Pick<IncomingMessage, 'headers' | 'socket'>;
  readonly body: Readable;
  /** False if the client waits for the answer without ending the body. */
  readonly doesBodyEnd: boolean;
  /**
   * Returns the body. If it is empty, is still arriving or exceeds `bytesMax`, reads nothing and
   * returns undefined. For a WebSocket it always returns undefined.
   */
  takeWholeBody(bytesMax: number): Uint8Array | undefined;
  /** Emits `close` when the client has left. Call `takeOver` before writing to it. */
  readonly response: GatewayResponse;
  takeOver(): GatewayResponse;
  /** Sends the whole response. */
  send(httpStatus: number, json: string, headers: Readonly<Record<string, string>>): void;
};

/** `usual` holds the headers that every response gets. */
export function httpExchange(
  request: IncomingMessage,
  response: ServerResponse,
  usual: Readonly<OutgoingHttpHeaders>,
): Exchange {
  return {
    request,
    body: request,
    doesBodyEnd: true,
    takeWholeBody: (bytesMax) => {
      const { complete, destroyed, readableLength } = request;
      if (!complete || destroyed || readableLength > bytesMax) return undefined;
      return readableLength === 0 ? undefined : (request.read(readableLength) as Buffer);
    },
    response,
    takeOver: () => {
      for (const [name, value] of Object.entries(usual)) {
        if (value !== undefined) response.setHeader(name, value);
      }
      return response;
    },
    send: (httpStatus, json, headers) => {
      const head: OutgoingHttpHeaders = Object.assign({}, usual, headers);
      head['content-type'] = 'application/json';
      head['content-length'] = Buffer.byteLength(json);
      // Node sends a string body together with the headers in one write.
      response.writeHead(httpStatus, head).end(json);
    },
  };
}
