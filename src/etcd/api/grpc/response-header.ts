import { concatBytes, sizeOf } from '../../../base/bytes.ts';
import { responseTooLarge } from '../../../proto/errors.ts';
import { writeNumberField } from '../../../proto/fields.ts';
import { encodeResponseHeader } from '../../../proto/generated/etcdserverpb.ts';
import { limits } from '../../config/limits.ts';
import type { Answer, Caller, Consensus } from '../../consensus/consensus.ts';
import {
  type Call,
  type Cancelable,
  REPLY_HEADROOM_BYTES,
  type Reply,
} from '../../transport/rpc.ts';
import type { TxnAnswer } from '../service/txn-read.ts';

/** Every response's field 1, length-delimited. */
const HEADER_TAG = 0x0a;
/** ResponseHeader.revision and raft_term, both varints. */
const REVISION_TAG = 0x18;
const TERM_TAG = 0x20;
/** The cluster and member ids follow the tag and length. */
const IDS_AT = REPLY_HEADROOM_BYTES + 2;
/** Upper bound for the tag, length, two ids, revision and term. */
export const HEADER_BYTES_MAX = 64;
/** A body up to this size can be written into `scratch` after the header, without allocating. */
export const SHORT_RESPONSE_BYTES = 4 * 1024;

/** Prepends the response header to an encoded response. The ids are encoded only once. */
export class ResponseHeader {
  readonly #consensus: Consensus;
  /** Holds the most recent header. Callers may use the space after it within a synchronous call. */
  readonly scratch = new Uint8Array(REPLY_HEADROOM_BYTES + HEADER_BYTES_MAX + SHORT_RESPONSE_BYTES);
  readonly #idsBytes: number;
  #writtenRevision = -1;
  #writtenTerm = -1;
  #writtenEnd = 0;

  constructor(consensus: Consensus) {
    this.#consensus = consensus;
    const ids = encodeResponseHeader({
      clusterId: consensus.clusterId,
      memberId: consensus.memberId,
    });
    this.#idsBytes = ids.length;
    this.scratch[REPLY_HEADROOM_BYTES] = HEADER_TAG;
    this.scratch.set(ids, IDS_AT);
  }

  prepend({ body, revision }: Answer): Uint8Array {
    const end = this.write(revision);
    return concatBytes([this.scratch.subarray(REPLY_HEADROOM_BYTES, end), body]);
  }

  /**
   * Writes the header at the start of `out`, and returns the offset for the rest of the response.
   */
  begin(out: Uint8Array, revision: number): number {
    const end = this.write(revision);
    const header = this.scratch;
    for (let i = REPLY_HEADROOM_BYTES; i < end; i++)
      out[i - REPLY_HEADROOM_BYTES] = header[i] as number;
    return end - REPLY_HEADROOM_BYTES;
  }

  /**
   * Writes the header into `scratch` and returns the offset after it. Revision 0 is omitted, as in
   * proto3: member changes and compacted watches have no revision.
   */
  write(revision: number): number {
    const header = this.scratch;
    const { term } = this.#consensus;
    // Reads reuse the same header until the next write.
    if (revision === this.#writtenRevision && term === this.#writtenTerm) return this.#writtenEnd;
    let at = IDS_AT + this.#idsBytes;
    at = writeNumberField(header, at, REVISION_TAG, revision);
    at = writeNumberField(header, at, TERM_TAG, term);
    header[IDS_AT - 1] = at - IDS_AT;
    this.#writtenRevision = revision;
    this.#writtenTerm = term;
    this.#writtenEnd = at;
    return at;
  }
}

/** Sends the reply to a proposal or a transaction. */
export class AnswerCaller implements Caller<TxnAnswer> {
  readonly #header: ResponseHeader;
  readonly #call: Call;
  readonly #reply: Reply;

  constructor(header: ResponseHeader, call: Call, reply: Reply) {
    this.#header = header;
    this.#call = call;
    this.#reply = reply;
  }

  answered({ body, rest, revision }: TxnAnswer): void {
    const { scratch } = this.#header;
    const headEnd = this.#header.write(revision);
    const bytes =
      headEnd - REPLY_HEADROOM_BYTES + body.length + (rest === undefined ? 0 : sizeOf(rest));
    if (bytes > limits.answerBytesMax)
      return this.failed(responseTooLarge(bytes, limits.answerBytesMax));
    if (rest === undefined) this.#reply.answer(scratch, headEnd, body);
    else this.#reply.answerInChunks(scratch, headEnd, [body, ...rest]);
  }

  failed(error: unknown): void {
    this.#reply.fail(error);
  }

  waitsFor(work: Cancelable): void {
    this.#call.underWay = work;
  }
}
