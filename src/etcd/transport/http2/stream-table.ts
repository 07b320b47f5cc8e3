import type { LogFields } from '../../../base/log.ts';
import { SlotTable } from '../../../base/slot-table.ts';
import { limits } from '../../config/limits.ts';
import type {
  Backlog,
  InboundMemory,
  MemoryAccount,
  MemoryHold,
} from '../../scheduling/memory-account.ts';
import { type Client, clientOf } from '../../telemetry/calls/client.ts';
import type { EndingReason } from '../../telemetry/calls/ending-reasons.ts';
import type { Endings } from '../../telemetry/calls/endings.ts';
import type { SocketAddresses } from '../socket-addresses.ts';
import { ConnectionError, ErrorCode } from './errors.ts';
import type { RequestBlock } from './header-blocks.ts';
import type { HeaderList } from './hpack-encoder.ts';
import type { Output } from './output.ts';
import { Sender } from './sender.ts';
import type { Http2Application } from './stream.ts';
import { Http2Stream, type StreamOwner } from './stream.ts';
import { TokenBucket } from './token-bucket.ts';

const STREAM_ID_MAX = 0x7fffffff;
/**
 * The memory account (the budget for memory that clients hold) counts streams in batches, so that
 * most requests need not touch it. The first streams are included in the cost of their connection.
 */
const FREE_STREAMS = 2;
const COUNTED_TOGETHER = 8;

type StreamTableParts<Head> = {
  readonly application: Http2Application<Head>;
  readonly output: Output;
  readonly concurrentStreamsMax: number;
  /** Reports new output that needs a flush. */
  readonly written: () => void;
  readonly closed: () => void;
  readonly ends: SocketAddresses;
  readonly memory: MemoryAccount;
  readonly endings: Endings;
  /** Drops the connection. */
  readonly destroy: () => void;
};

/** A connection's open streams and what is remembered of closed ones. */
export class StreamTable<Head> implements StreamOwner, Backlog {
  readonly sender: Sender;
  /** The monotonic time of this turn. */
  nowMs = 0;
  readonly #parts: StreamTableParts<Head>;
  readonly #open = new SlotTable<Http2Stream>();
  readonly #closed = new ClosedStreams();
  readonly #resets = new TokenBucket(limits.http2Resets);
  #lastId = 0;
  /**
   * A burst can have more refused streams than `#closed` remembers, and their frames may still be
   * under way.
   */
  #lastRefusedId = 0;
  /** Streams with higher identifiers are ignored, as our GOAWAY announced. */
  #lastIdServed = STREAM_ID_MAX;
  /** The number of handlers still running for aborted streams. */
  #orphans = 0;
  readonly #client: Client;
  /** The number of streams that the memory account has counted. */
  #countedStreams = 0;
  readonly #requests: InboundMemory;
  readonly #responses: MemoryHold;
  /** The sum of the streams' `answerBytes`. */
  #answerBytes = 0;
  /** What the last `stalledBytes` saw. */
  #seen = { dataFrames: 0, socketBytes: 0, isSocketStalled: false, stalledIds: [] as number[] };

  constructor(parts: StreamTableParts<Head>) {
    this.#parts = parts;
    const client = clientOf(undefined, parts.ends.remote);
    this.#client = client;
    this.#requests = parts.memory.arrivals(client);
    this.#responses = parts.memory.backlog(client, this);
    this.sender = new Sender(parts.output, parts.memory.shared, (stream) =>
      this.#localEnded(stream),
    );
  }

  get ends(): SocketAddresses {
    return this.#parts.ends;
  }

  get size(): number {
    return this.#open.size;
  }

  /** The highest identifier that the peer has used. */
  get lastId(): number {
    return this.#lastId;
  }

  get(id: number): Http2Stream | undefined {
    return this.#open.get(id);
  }

  all(): Iterable<Http2Stream> {
    return this.#open.all();
  }

  wasClosed(id: number): boolean {
    return this.#closed.has(id);
  }

  /** Whether late frames on this stream are discarded. */
  isIgnored(id: number): boolean {
    return id > this.#lastIdServed || id <= this.#lastRefusedId || this.#closed.isByUs(id);
  }

  /** Opens a stream for a request; returns undefined if it is refused. */
  open(id: number, isRemoteEnded: boolean, block: RequestBlock<Head>): Http2Stream | undefined {
    this.#lastId = id;
    if (id > this.#lastIdServed) return undefined;
    if (block.kind === 'malformed') {
      this.fail(id, ErrorCode.protocolError);
      return undefined;
    }
    const isFull = this.#open.size + this.#orphans >= this.#parts.concurrentStreamsMax;
    if (isFull || !this.#countStream()) {
      // This does not count as a reset by the peer. It wastes no work, and may not be the peer's
      // fault.
      this.#lastRefusedId = id;
      this.report(isFull ? 'too-many-streams' : 'too-much-open');
      this.sender.resetStream(id, ErrorCode.refusedStream);
      return undefined;
    }
    const stream = new Http2Stream(id, this, this.sender.initialWindow);
    stream.openedMs = Math.floor(this.nowMs);
    stream.bodyBytesLeft = block.contentLength;
    stream.isRemoteEnded = isRemoteEnded;
    this.#open.add(stream);
    stream.reader = this.#parts.application.open(stream, block.head);
    return stream;
  }

  /**
   * Resets a stream after an error. This counts as a reset by the peer, because provoking our
   * resets is the same attack as sending them.
   */
  fail(id: number, code: ErrorCode): void {
    this.#countReset();
    this.sender.resetStream(id, code);
    const stream = this.#open.get(id);
    // A late frame on a closed stream ends nothing.
    if (stream !== undefined || code !== ErrorCode.streamClosed)
      this.report('protocol-error', { stream: id, 'http2-code': code });
    if (stream === undefined) this.#closed.add(id, true);
    else this.#abort(stream, code, true);
  }

  /**
   * Resets that follow their requests at once are rate-limited, because they cost the peer nothing
   * and waste our work. Later resets need no limit, since the limit of open streams bounds them.
   */
  peerReset(id: number): void {
    const stream = this.#open.get(id);
    if (stream === undefined) return;
    const isRapid = this.nowMs - stream.openedMs < limits.http2RapidResetMs;
    if (isRapid && !stream.hasAnswered) this.#countReset();
    this.#abort(stream, ErrorCode.cancel, false);
  }

  /** Reports that the member ends this connection or one of its streams. */
  report(reason: EndingReason, fields?: LogFields): void {
    this.#parts.endings.report(reason, { remote: this.ends.remote, ...fields });
  }

  /** From here on only streams that the peer has opened already are served. */
  refuseNewStreams(): void {
    this.#lastIdServed = this.#lastId;
  }

  abortAll(): void {
    for (const stream of this.#open.all()) this.#abort(stream, ErrorCode.cancel, true);
  }

  sendHeaders(stream: Http2Stream, list: HeaderList, endsStream: boolean): void {
    stream.isLocalEnded = endsStream;
    this.sender.headers(stream, list, endsStream);
    this.#parts.written();
  }

  sendData(stream: Http2Stream, prefix: Uint8Array, prefixBytes: number, bytes: Uint8Array): void {
    this.sender.data(stream, prefix, prefixBytes, bytes);
    if (stream.queue !== undefined) this.countUnsent();
    this.#parts.written();
  }

  sendDataInChunks(stream: Http2Stream, chunks: readonly Uint8Array[]): void {
    this.sender.dataInChunks(stream, chunks);
    if (stream.queue !== undefined) this.countUnsent();
    this.#parts.written();
  }

  sendAnswer(
    stream: Http2Stream,
    head: HeaderList,
    start: Uint8Array,
    startBytes: number,
    rest: Uint8Array,
    end: HeaderList,
  ): boolean {
    if (!this.sender.answer(stream, head, start, startBytes, rest, end)) return false;
    this.#parts.written();
    return true;
  }

  sendTrailers(stream: Http2Stream, list: HeaderList): void {
    stream.isLocalEnded = true;
    this.sender.trailers(stream, list);
    this.#parts.written();
  }

  reset(stream: Http2Stream, code: ErrorCode): void {
    this.sender.resetStream(stream.id, code);
    this.#remove(stream, true);
    this.#parts.written();
  }

  giveBack(stream: Http2Stream, bytes: number): void {
    const increment = stream.receiveWindow?.giveBack(bytes) ?? 0;
    if (increment === 0) return;
    this.sender.windowUpdate(stream.id, increment);
    this.#parts.written();
  }

  retain(bytes: number, share = 1): boolean {
    const bytesMax = share * limits.http2UnreadBytesMax;
    if (bytes > 0 && this.#requests.bytes + bytes > bytesMax) return false;
    return this.#requests.add(bytes);
  }

  work(delta: 1 | -1): void {
    this.#orphans += delta;
  }

  queuesAnswer(stream: Http2Stream, bytes: number): boolean {
    const { memory } = this.#parts;
    const isSpent =
      this.#answerBytes > limits.http2UnreadAnswersBytes &&
      memory.heldBytes >= memory.capacityBytes;
    if (isSpent && !memory.admits(this.#client, bytes)) {
      this.report('response-dropped');
      return false;
    }
    stream.answerBytes = bytes;
    this.#answerBytes += bytes;
    return true;
  }

  /** Tells the memory account how many bytes are waiting to be sent to the peer. */
  countUnsent(): void {
    this.#responses.set(this.sender.queuedBytes + this.#parts.output.heldBytes);
  }

  /** A stream that only waits for its turn on a moving connection is not stalled. */
  stalledBytes(): number {
    const { dataFrames } = this.sender;
    const socketBytes = this.#parts.output.heldBytes;
    const isStill = dataFrames === this.#seen.dataFrames;
    const isSocketStalled =
      isStill && this.#seen.socketBytes > 0 && socketBytes >= this.#seen.socketBytes;
    this.#seen = { dataFrames, socketBytes, isSocketStalled, stalledIds: [] };
    let bytes = 0;
    for (const { id, queue, sendWindow } of this.#open.all()) {
      if (queue === undefined) continue;
      if (!queue.hasMoved && (sendWindow <= 0 || isStill)) {
        this.#seen.stalledIds.push(id);
        bytes += queue.sizeBytes;
      }
      queue.hasMoved = false;
    }
    return isSocketStalled ? this.#responses.bytes : bytes;
  }

  shed(): void {
    if (this.#seen.isSocketStalled) return this.#parts.destroy();
    for (const id of this.#seen.stalledIds) {
      const stream = this.#open.get(id);
      if (stream === undefined) continue;
      this.sender.resetStream(id, ErrorCode.enhanceYourCalm);
      this.#abort(stream, ErrorCode.enhanceYourCalm, true);
    }
    this.#parts.written();
  }

  /** Runs after our END_STREAM. A peer that is still sending is told to stop (section 8.1). */
  #localEnded(stream: Http2Stream): void {
    if (!stream.isRemoteEnded) this.sender.resetStream(stream.id, ErrorCode.noError);
    this.#remove(stream, !stream.isRemoteEnded);
  }

  #abort(stream: Http2Stream, code: ErrorCode, isByUs: boolean): void {
    const { reader } = stream;
    this.#remove(stream, isByUs);
    reader.aborted(code);
  }

  #remove(stream: Http2Stream, isByUs: boolean): void {
    stream.isClosed = true;
    stream.isLocalEnded = true;
    if (stream.queue !== undefined) {
      this.sender.forget(stream);
      this.countUnsent();
    }
    this.#answerBytes -= stream.answerBytes;
    stream.answerBytes = 0;
    this.#open.delete(stream.id);
    if (this.#countedStreams > 0 && this.#open.size <= this.#countedStreams - COUNTED_TOGETHER) {
      this.#countedStreams -= COUNTED_TOGETHER;
      this.#parts.memory.close(this.#client, COUNTED_TOGETHER * limits.openBytes.stream);
    }
    this.#closed.add(stream.id, isByUs);
    this.#parts.closed();
  }

  /** Returns false if there is no memory for another stream. */
  #countStream(): boolean {
    if (this.#open.size < FREE_STREAMS + this.#countedStreams) return true;
    const bytes = COUNTED_TOGETHER * limits.openBytes.stream;
    if (!this.#parts.memory.open(this.#client, bytes)) return false;
    this.#countedStreams += COUNTED_TOGETHER;
    return true;
  }

  #countReset(): void {
    if (this.#resets.take(this.nowMs)) return;
    const message = 'too many streams are reset';
    throw new ConnectionError(ErrorCode.enhanceYourCalm, message, 'too-many-resets');
  }
}

const REMEMBERED = 256;

/**
 * Recently closed streams and which side closed them. A late frame is harmless on a stream that we
 * ended and an error on one that the peer ended. A skipped identifier was never open.
 */
class ClosedStreams {
  readonly #ids = new Int32Array(REMEMBERED);
  readonly #byUs = new Uint8Array(REMEMBERED);
  #next = 0;

  add(id: number, isByUs: boolean): void {
    this.#ids[this.#next] = id;
    this.#byUs[this.#next] = isByUs ? 1 : 0;
    this.#next = (this.#next + 1) % REMEMBERED;
  }

  has(id: number): boolean {
    return this.#ids.includes(id);
  }

  isByUs(id: number): boolean {
    const slot = this.#ids.lastIndexOf(id);
    return slot >= 0 && this.#byUs[slot] === 1;
  }
}
