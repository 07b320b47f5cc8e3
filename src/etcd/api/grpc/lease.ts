import { emptyBytes } from '../../../base/bytes.ts';
import { FIELD_BYTES_MAX, writeBigField, writeNumberField } from '../../../proto/fields.ts';
import { decodeLeaseKeepAliveRequest } from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Call, RpcStream } from '../../transport/rpc.ts';
import type { ObservedStream } from '../observed-calls.ts';
import type { LeaseService } from '../service/lease.ts';
import { decodeMessage } from './interceptors.ts';
import { HEADER_BYTES_MAX, type ResponseHeader } from './response-header.ts';

/** LeaseKeepAliveResponse.ID and .TTL */
const ID_TAG = 0x10;
const TTL_TAG = 0x18;
/** Holds the header, ID and TTL of a response for the duration of one synchronous write. */
const scratch = new Uint8Array(HEADER_BYTES_MAX + 2 * FIELD_BYTES_MAX);

/** Answers the renewals of one stream one at a time, in order of arrival. */
export class KeepAliveStream {
  readonly #stream: RpcStream;
  readonly #call: Call;
  readonly #header: ResponseHeader;
  readonly #lease: LeaseService;
  readonly #observed: ObservedStream;
  #queue: bigint[] = [];
  #isWorking = false;
  #isHalfClosed = false;
  #isOver = false;

  constructor(
    stream: RpcStream,
    call: Call,
    header: ResponseHeader,
    lease: LeaseService,
    observed: ObservedStream,
  ) {
    this.#stream = stream;
    this.#call = call;
    this.#header = header;
    this.#lease = lease;
    this.#observed = observed;
  }

  start(): void {
    this.#stream.onMessage = (bytes) => this.#take(bytes);
    this.#stream.onHalfClose = () => {
      this.#isHalfClosed = true;
      if (!this.#isWorking) this.#end();
    };
  }

  #take(bytes: Uint8Array): void {
    if (this.#isOver) return;
    let id: bigint;
    try {
      id = decodeMessage(decodeLeaseKeepAliveRequest, bytes).ID;
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (!this.#isWorking && this.#answerAtOnce(id)) return;
    this.#queue.push(id);
    if (this.#queue.length >= limits.keepAlivesQueuedMax) this.#stream.pause();
    if (!this.#isWorking) void this.#work(undefined);
  }

  /**
   * The fast path; returns false if the renewal needs asynchronous work. When the stream is full,
   * later renewals wait in the queue.
   */
  #answerAtOnce(id: bigint): boolean {
    const ttlSeconds = this.#lease.keepAliveAtOnce(id);
    if (ttlSeconds === undefined) return false;
    this.#observed.asked({ ID: id });
    let at = this.#header.begin(scratch, this.#lease.currentRevision);
    at = writeBigField(scratch, at, ID_TAG, id);
    at = writeNumberField(scratch, at, TTL_TAG, ttlSeconds);
    if (!this.#stream.writeParts(scratch, at, emptyBytes)) void this.#work(this.#stream.drained());
    return true;
  }

  async #work(room: Promise<void> | undefined): Promise<void> {
    this.#isWorking = true;
    try {
      await room;
      while (this.#queue.length > 0 && !this.#isOver) {
        const batch = this.#queue;
        this.#queue = [];
        if (batch.length >= limits.keepAlivesQueuedMax) this.#stream.resume();
        for (const id of batch) await this.#answer(id);
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#isWorking = false;
    if (this.#isHalfClosed) this.#end();
  }

  async #answer(id: bigint): Promise<void> {
    if (this.#isOver || this.#call.signal.aborted) return;
    const answer = await this.#lease.keepAlive({ ID: id }, this.#call);
    this.#observed.asked({ ID: id });
    if (!this.#stream.write(this.#header.prepend(answer))) await this.#stream.drained();
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#observed.asked(undefined, error);
    this.#stream.fail(error);
  }

  #end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stream.end();
  }
}
