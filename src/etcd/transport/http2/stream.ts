import type { EndingReason } from '../../telemetry/calls/ending-reasons.ts';
import type { SocketAddresses } from '../socket-addresses.ts';
import type { ErrorCode } from './errors.ts';
import type { HeaderList } from './hpack-encoder.ts';
import type { RequestFields } from './request-fields.ts';

/*
 *            HEADERS                     END_STREAM received          our END_STREAM sent
 *   idle ───────────────→ open ────────────────────→ half closed ───────────────→ closed
 *                           └── our END_STREAM sent: RST_STREAM(NO_ERROR) follows ──→ closed
 *                           └── RST_STREAM either way, or the connection ends ──────→ closed
 *
 * A stream leaves the connection's table when it is closed.
 */

/** The connection, as its streams see it. */
export interface StreamOwner {
  sendHeaders(stream: Http2Stream, list: HeaderList, endsStream: boolean): void;
  sendData(stream: Http2Stream, prefix: Uint8Array, prefixBytes: number, bytes: Uint8Array): void;
  sendDataInChunks(stream: Http2Stream, chunks: readonly Uint8Array[]): void;
  sendTrailers(stream: Http2Stream, list: HeaderList): void;
  sendAnswer(
    stream: Http2Stream,
    head: HeaderList,
    start: Uint8Array,
    startBytes: number,
    rest: Uint8Array,
    end: HeaderList,
  ): boolean;
  queuesAnswer(stream: Http2Stream, bytes: number): boolean;
  reset(stream: Http2Stream, code: ErrorCode): void;
  giveBack(stream: Http2Stream, bytes: number): void;
  retain(bytes: number, share?: number): boolean;
  work(delta: 1 | -1): void;
  report(reason: EndingReason): void;
  readonly ends: SocketAddresses;
}

/** Unsent bytes, oldest first, and the trailers that follow them. */
export type SendQueue = {
  readonly chunks: Uint8Array[];
  /** The number of chunks fully sent; `offset` is the position in the next one. */
  chunksSent: number;
  offset: number;
  sizeBytes: number;
  trailers: HeaderList | undefined;
  /** A writer is waiting for room. */
  isAwaited: boolean;
  /** True if the queue is new or has sent something since the last check for stalled streams. */
  hasMoved: boolean;
};

/** One request and its answer. The public fields belong to the connection and its sender. */
export class Http2Stream {
  readonly id: number;
  reader: StreamReader = noReader;
  isRemoteEnded = false;
  isClosed = false;
  /** Our END_STREAM is sent or queued. */
  isLocalEnded = false;
  hasAnswered = false;
  /** The monotonic time in whole milliseconds, because storing an integer needs no allocation. */
  openedMs = 0;
  sendWindow: number;
  queue: SendQueue | undefined;
  /** The size of a response that `sendAnswer` had to queue. */
  answerBytes = 0;
  /** Created only if the first DATA frame does not end the stream. */
  receiveWindow: ReceiveWindow | undefined;
  /** Body bytes still to come, when the request announced how many. */
  bodyBytesLeft: number | undefined;
  readonly #owner: StreamOwner;

  constructor(id: number, owner: StreamOwner, sendWindow: number) {
    this.id = id;
    this.#owner = owner;
    this.sendWindow = sendWindow;
  }

  sendHeaders(list: HeaderList, endsStream: boolean): void {
    if (!this.isLocalEnded) this.#owner.sendHeaders(this, list, endsStream);
  }

  /**
   * Copies the first `prefixBytes` of `prefix` at once, so it may be a scratch buffer. `bytes` may
   * be queued and must not change afterwards.
   */
  sendData(prefix: Uint8Array, prefixBytes: number, bytes: Uint8Array): void {
    if (!this.isLocalEnded) this.#owner.sendData(this, prefix, prefixBytes, bytes);
  }

  /** Sends chunks without copying them; they must not change afterwards. */
  sendDataInChunks(chunks: readonly Uint8Array[]): void {
    if (!this.isLocalEnded) this.#owner.sendDataInChunks(this, chunks);
  }

  /** Ends the response after all queued data. */
  sendTrailers(list: HeaderList): void {
    if (!this.isLocalEnded) this.#owner.sendTrailers(this, list);
  }

  /**
   * Sends the usual response in one call: headers, body and trailers. The body is the first
   * `startBytes` of `start`, followed by `rest`. `start` is copied at once, and `rest` must not
   * change afterwards. Returns false, and sends nothing, if the response would have to wait and
   * there is no memory for that.
   */
  sendAnswer(
    head: HeaderList,
    start: Uint8Array,
    startBytes: number,
    rest: Uint8Array,
    end: HeaderList,
  ): boolean {
    if (this.isLocalEnded) return true;
    if (this.#owner.sendAnswer(this, head, start, startBytes, rest, end)) return true;
    if (!this.#owner.queuesAnswer(this, startBytes + rest.length)) return false;
    this.sendHeaders(head, false);
    this.sendData(start, startBytes, rest);
    this.sendTrailers(end);
    return true;
  }

  /** Ends the stream at once in both directions. Its reader gets no further calls. */
  reset(code: ErrorCode): void {
    if (!this.isClosed) this.#owner.reset(this, code);
  }

  /** Reports that the member ends this stream by its own choice. */
  report(reason: EndingReason): void {
    this.#owner.report(reason);
  }

  get ends(): SocketAddresses {
    return this.#owner.ends;
  }

  get queuedBytes(): number {
    return this.queue?.sizeBytes ?? 0;
  }

  /** Requests one `onWritable` call to the reader. */
  awaitWritable(): void {
    if (this.queue !== undefined) this.queue.isAwaited = true;
  }

  /** Returns this many bytes to the peer's window. */
  giveBack(bytes: number): void {
    if (!this.isClosed && !this.isRemoteEnded) this.#owner.giveBack(this, bytes);
  }

  /**
   * Counts buffered request bytes against the connection's limit; a negative number releases them.
   * Returns false, and counts nothing, if the limit, or that `share` of it, would be exceeded.
   */
  retain(bytes: number, share?: number): boolean {
    return this.#owner.retain(bytes, share);
  }

  /**
   * Counts a handler that outlives its aborted stream as an open stream, so that opening and
   * resetting streams cannot pile up work.
   */
  workStarted(): void {
    this.#owner.work(1);
  }

  workEnded(): void {
    this.#owner.work(-1);
  }
}

const noReader: StreamReader = { data: () => {}, onWritable: () => {}, aborted: () => {} };

/** The request handler of an HTTP/2 connection. */
export interface Http2Application<Head> {
  /**
   * Interprets a request's fields (undefined if they are too large). It must depend on nothing
   * else, because all requests with the same header block share the result.
   */
  head(request: RequestFields | undefined): Head;
  /** Starts a request, which may be answered at once. Its body goes to the returned reader. */
  open(stream: Http2Stream, head: Head): StreamReader;
}

/** The receiving side of one stream. Nothing is called after `aborted`. */
export interface StreamReader {
  /**
   * Delivers `bytes[start, end)` of the body, in order and possibly empty; `isLast` is true exactly
   * once. The bytes never change, so a view may be kept, but it retains the whole 64 KiB chunk.
   */
  data(bytes: Buffer, start: number, end: number, isLast: boolean): void;
  /** The queue of unsent bytes is short again after `hasRoom` was false. */
  onWritable(): void;
  /** The stream ended before it was answered: the peer reset it, or the connection was lost. */
  aborted(code: ErrorCode): void;
}

/**
 * The flow-control window of a connection or stream. Consumed bytes are returned to the peer in
 * batches of half the window.
 */
export class ReceiveWindow {
  readonly #sizeBytes: number;
  #leftBytes: number;
  #usedBytes = 0;

  constructor(sizeBytes: number) {
    this.#sizeBytes = sizeBytes;
    this.#leftBytes = sizeBytes;
  }

  /** Returns false if the peer exceeded the window. */
  receive(bytes: number): boolean {
    this.#leftBytes -= bytes;
    return this.#leftBytes >= 0;
  }

  /** The increment to announce now, or 0. */
  giveBack(bytes: number): number {
    this.#usedBytes += bytes;
    if (this.#usedBytes * 2 < this.#sizeBytes) return 0;
    const increment = this.#usedBytes;
    this.#usedBytes = 0;
    this.#leftBytes += increment;
    return increment;
  }
}
