import { concatBytes, sizeOf } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import type { MethodDescriptor } from '../../../proto/descriptor.ts';
import { isRefusal, OutageError } from '../../../proto/errors.ts';
import { limits } from '../../config/limits.ts';
import type { RpcStream } from '../../transport/rpc.ts';
import { type Status, statusOf } from '../../transport/status.ts';
import type { GatewayResponse } from './gateway-exchange.ts';
import { httpStatusOf, statusJson } from './http-status.ts';
import { jsonChunks } from './json-chunks.ts';
import type { JsonWriter } from './json-writer.ts';
import { messageToJson } from './protojson.ts';

/**
 * A draining member (one that cannot serve and sends its clients elsewhere) waits this long before
 * it refuses a call. Some clients, such as Patroni, start a new watch as soon as the last one ends,
 * and would spin if this member is their only endpoint.
 */
export const REFUSAL_DELAY_MS = 500;

export const streamHeaders = {
  'content-type': 'application/json',
  'grpc-metadata-content-type': 'application/grpc',
};

/**
 * Writes a stream as lines: `{"result":…}` for each message and a final `{"error":…}` on failure.
 * The HTTP status is sent with the first line, so it reflects only an error that precedes all
 * messages.
 *
 * Each line is one HTTP chunk, as from etcd: clients such as etcd3gw parse each chunk as a JSON
 * text. The chunks are framed here, because Node would split a long line and merge short ones.
 */
export class GatewayStream implements RpcStream {
  onMessage: (message: Uint8Array) => void = () => {};
  onHalfClose: () => void = () => {};
  /** Set by the reader of the request's body. */
  onPause: (paused: boolean) => void = () => {};
  readonly #response: GatewayResponse;
  readonly #writer: JsonWriter;
  readonly #method: MethodDescriptor;
  readonly #clock: Clock;
  readonly #over: (status: Status | undefined, error?: unknown) => void;
  #isOver = false;
  /** False for WebSockets and HTTP/1.0. */
  #isChunked = false;

  constructor(
    response: GatewayResponse,
    writer: JsonWriter,
    method: MethodDescriptor,
    clock: Clock,
    over: (status: Status | undefined, error?: unknown) => void,
  ) {
    this.#response = response;
    this.#writer = writer;
    this.#method = method;
    this.#clock = clock;
    this.#over = over;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  write(message: Uint8Array): boolean {
    return this.writeInChunks([message]);
  }

  writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean {
    return this.writeInChunks([new Uint8Array(head.subarray(0, headBytes)), rest]);
  }

  writeInChunks(chunks: readonly Uint8Array[]): boolean {
    if (this.#isOver) return true;
    const { response: type, decodeResponse } = this.#method;
    const bytes = sizeOf(chunks);
    this.#begin(200);
    if (bytes > limits.jsonUnqueuedBytes) {
      const line = () => jsonChunks(type, chunks, '{"result":', '}\n');
      this.#writer.writeChunks(bytes, this.#isChunked ? longHttpChunk(line) : line(), chunks);
    } else {
      const message = concatBytes(chunks);
      this.#writer.write(bytes, () =>
        this.#framed(`{"result":${messageToJson(type, decodeResponse(message))}}\n`),
      );
    }
    return this.#writer.hasRoom;
  }

  drained(): Promise<void> {
    return this.#isOver ? Promise.resolve() : this.#writer.drained();
  }

  pause(): void {
    this.onPause(true);
  }

  resume(): void {
    this.onPause(false);
  }

  end(): void {
    if (!this.#finish(undefined)) return;
    this.#begin(200);
    void this.#writer.end(this.#isChunked ? lastHttpChunk : undefined);
  }

  fail(error: unknown): void {
    const status = statusOf(error);
    if (!this.#finish(status, error)) return;
    // Without these two fields, APISIX throws instead of trying its next endpoint.
    const http = { http_code: 503, http_status: 'Service Unavailable' };
    const json = statusJson(status, error instanceof OutageError ? http : {});
    const end = (): void => this.#endWith(status, `{"error":${json}}\n`);
    if (isRefusal(error)) void this.#clock.after(REFUSAL_DELAY_MS).then(end);
    else end();
  }

  #endWith(status: Status, line: string): void {
    this.#begin(httpStatusOf(status.code));
    void this.#writer.end(this.#isChunked ? httpChunk(line) + lastHttpChunk : line);
  }

  /** Ends the stream without writing, after the client has disconnected. */
  abandon(): void {
    this.#finish(undefined);
  }

  #begin(httpStatus: number): void {
    if (this.#response.headersSent) return;
    this.#response.writeHead(
      httpStatus,
      httpStatus === 200 ? streamHeaders : { 'content-type': 'application/json' },
    );
    this.#isChunked = this.#response.chunkedEncoding === true;
    this.#response.chunkedEncoding = false;
  }

  #framed(line: string): string {
    return this.#isChunked ? httpChunk(line) : line;
  }

  #finish(status: Status | undefined, error?: unknown): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#over(status, error);
    return true;
  }
}

const lastHttpChunk = '0\r\n\r\n';

function httpChunk(line: string): string {
  return `${Buffer.byteLength(line).toString(16)}\r\n${line}\r\n`;
}

/**
 * An HTTP chunk begins with its length, but a line can be too long to hold in memory. A line that
 * comes in several pieces is therefore generated twice: once to measure it, and once to send it.
 */
function* longHttpChunk(line: () => Iterable<string>): Generator<string, void, undefined> {
  let bytes = 0;
  for (const text of line()) {
    if (bytes === 0 && text.endsWith('\n')) return yield httpChunk(text);
    bytes += Buffer.byteLength(text);
    yield '';
  }
  yield `${bytes.toString(16)}\r\n`;
  yield* line();
  yield '\r\n';
}
