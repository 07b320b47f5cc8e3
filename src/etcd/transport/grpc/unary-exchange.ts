import { sizeOf } from '../../../base/bytes.ts';
import { Code, EtcdError } from '../../../proto/errors.ts';
import type { Http2Stream, StreamReader } from '../http2/stream.ts';
import { REPLY_HEADROOM_BYTES, type Reply, type UnaryRpc } from '../rpc.ts';
import { callDeadlineExceeded, messageTooLarge } from '../status.ts';
import { okTrailers, responseHeaders, trailersOnly } from './header-lists.ts';
import {
  MESSAGE_PREFIX_BYTES,
  MessageReader,
  multipleRequests,
  noUnaryRequest,
  tooMuchBuffered,
  truncatedUnaryRequest,
  writeMessagePrefix,
} from './message-reader.ts';
import {
  type CallHead,
  type CallOwner,
  OpenCall,
  sendStatus,
  type WaitingCall,
} from './open-call.ts';

/*
 *   receiving ──last byte──→ handler ──answers at once────────────────→ over
 *                               └── later: waiting ──settles────────────→ over
 *                                      └── aborted, expired, cut: over for the caller;
 *                                          the handler's work is an orphan until it settles
 */

/** One request, one answer. */
export class UnaryExchange extends OpenCall implements StreamReader, WaitingCall, Reply {
  readonly #stream: Http2Stream;
  readonly #owner: CallOwner;
  readonly #rpc: UnaryRpc;
  #reader: MessageReader | undefined;
  #request: Uint8Array | undefined;
  /** Size of a complete request that is waiting for END_STREAM. */
  #keptBytes = 0;
  #isOver = false;
  #isWaiting = false;

  constructor(stream: Http2Stream, head: CallHead, rpc: UnaryRpc, owner: CallOwner) {
    super(head, owner);
    this.#stream = stream;
    this.#rpc = rpc;
    this.#owner = owner;
  }

  override get remoteAddress(): string | undefined {
    return this.#stream.ends.remote;
  }

  override get localAddress(): string | undefined {
    return this.#stream.ends.local;
  }

  get #bytesMax(): number {
    return this.#rpc.requestBytesMax?.() ?? this.#owner.receiveBytesMax;
  }

  data(bytes: Buffer, start: number, end: number, isLast: boolean): void {
    if (this.#isOver) return;
    if (isLast && this.#reader === undefined && isOneMessage(bytes, start, end)) {
      const length = end - start - MESSAGE_PREFIX_BYTES;
      if (length > this.#bytesMax) return this.#refuse(messageTooLarge(length, this.#bytesMax));
      const at = bytes.byteOffset + start + MESSAGE_PREFIX_BYTES;
      return this.#serve(new Uint8Array(bytes.buffer, at, length));
    }
    this.#gather(bytes, start, end, isLast);
  }

  onWritable(): void {}

  aborted(): void {
    if (this.#isOver) return;
    this.#finish();
    this.cancel();
  }

  expired(): void {
    this.#refuse(callDeadlineExceeded);
    this.abort(callDeadlineExceeded);
  }

  stop(): void {}

  cut(): void {
    const stopped = new EtcdError('Stopped');
    this.#refuse(stopped);
    this.abort(stopped);
  }

  answer(head: Uint8Array, headEnd: number, body: Uint8Array): void {
    if (this.#settled()) this.#answer(head, headEnd, body);
  }

  answerInChunks(head: Uint8Array, headEnd: number, chunks: readonly Uint8Array[]): void {
    if (!this.#settled()) return;
    this.#finish();
    writeMessagePrefix(head, headEnd - REPLY_HEADROOM_BYTES + sizeOf(chunks));
    const stream = this.#stream;
    stream.sendHeaders(responseHeaders, false);
    stream.sendDataInChunks([head.slice(0, headEnd), ...chunks]);
    stream.sendTrailers(okTrailers);
  }

  fail(error: unknown): void {
    if (this.#settled()) this.#refuse(error);
  }

  #gather(bytes: Buffer, start: number, end: number, isLast: boolean): void {
    const { encoding } = this.head;
    this.#reader ??= new MessageReader({
      bytesMax: this.#bytesMax,
      encoding,
      retain: (held, share) => this.#stream.retain(held, share),
    });
    try {
      this.#reader.read(bytes, start, end, (message) => {
        if (this.#request !== undefined) throw multipleRequests();
        this.#request = isLast ? message : this.#keep(message, bytes);
      });
      if (isLast && this.#reader.isWithinMessage) throw truncatedUnaryRequest();
      if (isLast && this.#request === undefined) throw noUnaryRequest();
    } catch (error) {
      return this.#refuse(error);
    }
    this.#stream.giveBack(end - start);
    if (isLast) this.#serve(this.#request as Uint8Array);
  }

  /**
   * Keeps a request until END_STREAM: counted against the limit, and without retaining its chunk.
   */
  #keep(message: Uint8Array, arrived: Buffer): Uint8Array {
    if (!this.#stream.retain(message.length)) throw tooMuchBuffered();
    this.#keptBytes = message.length;
    return message.buffer === arrived.buffer ? message.slice() : message;
  }

  #letGo(): void {
    this.#stream.retain(-this.#keptBytes);
    this.#keptBytes = 0;
    this.#request = undefined;
  }

  #serve(request: Uint8Array): void {
    if (this.#request !== undefined) this.#letGo();
    let result: Uint8Array | Promise<Uint8Array> | undefined;
    try {
      result = this.#rpc.handle(request, this, this);
    } catch (error) {
      return this.#refuse(error);
    }
    // The handler has already replied.
    if (this.#isOver) return;
    if (result instanceof Uint8Array)
      return this.#answer(headScratch, REPLY_HEADROOM_BYTES, result);
    this.#isWaiting = true;
    this.#owner.enter(this);
    result?.then(
      (answer) => this.answer(headScratch, REPLY_HEADROOM_BYTES, answer),
      (error: unknown) => this.fail(error),
    );
  }

  #answer(head: Uint8Array, headEnd: number, body: Uint8Array): void {
    this.#finish();
    writeMessagePrefix(head, headEnd - REPLY_HEADROOM_BYTES + body.length);
    if (this.#stream.sendAnswer(responseHeaders, head, headEnd, body, okTrailers)) return;
    this.#stream.sendHeaders(trailersOnly(droppedAnswer), true);
  }

  #refuse(error: unknown): void {
    if (this.#isOver) return;
    const status = this.#owner.answerTo(error, this.#rpc, this.remoteAddress);
    this.#finish();
    sendStatus(this.#stream, this, status, error);
  }

  /** Returns false if the caller no longer waits for the result. */
  #settled(): boolean {
    if (this.#isWaiting) {
      this.#isWaiting = false;
      if (this.#isOver) this.#stream.workEnded();
      else this.#owner.leave(this);
    }
    return !this.#isOver;
  }

  #finish(): void {
    this.#isOver = true;
    this.#reader?.drop();
    if (this.#request !== undefined) this.#letGo();
    if (!this.#isWaiting) return;
    this.#owner.leave(this);
    this.#stream.workStarted();
  }
}

const droppedAnswer = {
  code: Code.resourceExhausted,
  message:
    'etcdserver: the request was applied, but there is no memory for a response until the ' +
    'client reads the earlier ones',
};

/** The head of a response that the handler returns as one buffer. */
const headScratch = new Uint8Array(REPLY_HEADROOM_BYTES);

/** The usual case: all of the body in one frame, not compressed. */
function isOneMessage(bytes: Buffer, start: number, end: number): boolean {
  return (
    end - start >= MESSAGE_PREFIX_BYTES &&
    bytes[start] === 0 &&
    bytes.readUInt32BE(start + 1) === end - start - MESSAGE_PREFIX_BYTES
  );
}
