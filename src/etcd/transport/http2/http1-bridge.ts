import type { ClientRequest, IncomingMessage } from 'node:http';
import { type Duplex, duplexPair } from 'node:stream';
import { type Clock, systemClock } from '../../../base/clock.ts';
import { request as httpRequest } from '../../../base/system/node-http.ts';
import { limits } from '../../config/limits.ts';
import { inheritAddresses } from '../socket-addresses.ts';
import { ErrorCode } from './errors.ts';
import type { RequestFields } from './request-fields.ts';
import type { Http2Stream, StreamReader } from './stream.ts';

/*
 * A client that negotiated HTTP/2 inside TLS may ask for `/health` or the gateway, too. Its request
 * is sent to our own HTTP/1 server over a pair of connected streams, one pair for each request:
 *
 *   stream ─fields, body─→ HTTP/1 client ═ pair ═ HTTP/1 server
 *   stream ←─status, body─ HTTP/1 client ═ pair ═ HTTP/1 server
 */

/** Fields that describe an HTTP/1 connection; HTTP/2 forbids them (RFC 9113, section 8.2.2). */
const connectionFields = new Set(['connection', 'keep-alive', 'transfer-encoding', 'upgrade']);
const noPrefix = new Uint8Array(0);
const noTrailers = { fields: [], isCommon: false };

/** `serve` takes the server's side of a new connection. */
export function bridgeToHttp1(
  stream: Http2Stream,
  request: RequestFields,
  serve: (socket: Duplex) => void,
  clock: Clock = systemClock,
): StreamReader {
  return new BridgedRequest(stream, request, serve, clock);
}

class BridgedRequest implements StreamReader {
  readonly #stream: Http2Stream;
  readonly #request: ClientRequest;
  readonly #clock: Clock;
  readonly #requestEnded = new AbortController();
  #answer: IncomingMessage | undefined;
  /** The response is complete; the rest of the request is discarded. */
  #isAnswered = false;
  /** Request bytes that were forwarded but not consumed yet. */
  #heldBytes = 0;

  constructor(
    stream: Http2Stream,
    request: RequestFields,
    serve: (socket: Duplex) => void,
    clock: Clock,
  ) {
    this.#stream = stream;
    this.#clock = clock;
    const [ours, theirs] = duplexPair();
    // Unlike a socket, one end of a pair does not close when the other does. But the server must
    // learn that the client has left, and the client must learn that its response was cut off.
    ours.once('close', () => theirs.destroy());
    theirs.once('close', () => ours.destroy());
    inheritAddresses(theirs, stream.ends);
    serve(theirs);
    this.#request = httpRequest({
      createConnection: () => ours,
      method: request.method,
      path: request.path,
      headers: [...hostOf(request), ...request.fields],
    });
    this.#request.on('response', (answer) => this.#answered(answer));
    this.#request.on('error', () => this.#failed());
    this.#request.flushHeaders();
  }

  data(bytes: Buffer, start: number, end: number, isLast: boolean): void {
    const length = end - start;
    if (this.#isAnswered) this.#stream.giveBack(length);
    // Copy the bytes: the pair may keep them, and a view would retain the whole chunk.
    else if (length > 0) {
      const copy = Uint8Array.prototype.slice.call(bytes, start, end);
      this.#heldBytes += length;
      this.#request.write(copy, () => this.#written(length));
    }
    if (!isLast) return;
    if (!this.#isAnswered) this.#request.end();
    this.#requestEnded.abort();
  }

  onWritable(): void {
    this.#answer?.resume();
  }

  aborted(): void {
    this.#requestEnded.abort();
    this.#request.destroy();
  }

  #answered(answer: IncomingMessage): void {
    this.#answer = answer;
    const fields = [':status', String(answer.statusCode ?? 500)];
    for (let i = 0; i < answer.rawHeaders.length; i += 2) {
      const name = (answer.rawHeaders[i] as string).toLowerCase();
      if (!connectionFields.has(name)) fields.push(name, answer.rawHeaders[i + 1] as string);
    }
    this.#stream.sendHeaders({ fields, isCommon: false }, false);
    answer.on('data', (chunk: Buffer) => {
      this.#stream.sendData(noPrefix, 0, chunk);
      if (this.#stream.queuedBytes < limits.http2StreamQueueBytes) return;
      answer.pause();
      this.#stream.awaitWritable();
    });
    answer.on('end', () => this.#end());
    answer.on('error', () => this.#failed());
  }

  /**
   * Ends the stream once the request is complete too. A response such as a refusal can finish
   * first. Ending then would reset the stream, which some clients treat as a broken response.
   */
  #end(): void {
    this.#isAnswered = true;
    this.#request.destroy();
    // No callback will return the window for these bytes.
    this.#stream.giveBack(this.#heldBytes);
    const end = (): void => this.#stream.sendTrailers(noTrailers);
    const late = (): void => {
      this.#stream.report('late-body');
      end();
    };
    this.#clock.after(limits.lateBodyMs, this.#requestEnded.signal).then(late, end);
  }

  #written(length: number): void {
    if (this.#isAnswered) return;
    this.#heldBytes -= length;
    this.#stream.giveBack(length);
  }

  #failed(): void {
    if (this.#isAnswered) return;
    this.#stream.reset(ErrorCode.internalError);
  }
}

function hostOf({ authority }: RequestFields): string[] {
  return authority === undefined ? [] : ['host', authority];
}
