import { emptyBytes } from '../../../base/bytes.ts';
import { limits } from '../../config/limits.ts';
import type { Caller } from '../../consensus/consensus.ts';
import { answerTooLarge } from '../../errors.ts';
import {
  decodeRangeResponse,
  encodeRangeRequest,
  encodeRangeStreamResponse,
  type RangeRequest,
} from '../../proto/generated/etcdserverpb.ts';
import { rangeBody, rangeBodyBytes, writeRangeBody } from '../../proto/kv-response.ts';
import type { RangeResult } from '../../service/kv.ts';
import { rangeInPages } from '../../service/range-stream.ts';
import {
  type Call,
  type Cancelable,
  callUnary,
  REPLY_ROOM_BYTES,
  type Reply,
  type RpcStream,
  type UnaryRpc,
} from '../../transport/rpc.ts';
import { innerCall } from './local-client.ts';
import { type ResponseHeader, SHORT_ANSWER_BYTES } from './response-header.ts';

/** Serves RangeStream as a series of Range calls, so checks, rights and errors are the same. */
export async function serveRangeStream(
  request: RangeRequest,
  call: Call,
  stream: RpcStream,
  range: UnaryRpc,
  pageBytesTarget: number,
): Promise<void> {
  const inner = innerCall(call);
  const readPage = async (page: RangeRequest) =>
    decodeRangeResponse(await callUnary(range, encodeRangeRequest(page), inner));
  for await (const rangeResponse of rangeInPages(request, readPage, pageBytesTarget)) {
    if (!stream.write(encodeRangeStreamResponse({ rangeResponse }))) await stream.drained();
    if (call.signal.aborted) return;
  }
  stream.end();
}

/** Sends the reply to a Range. A short one is written after the header without allocating. */
export class RangeCaller implements Caller<RangeResult> {
  readonly #header: ResponseHeader;
  readonly #call: Call;
  readonly #reply: Reply;

  constructor(header: ResponseHeader, call: Call, reply: Reply) {
    this.#header = header;
    this.#call = call;
    this.#reply = reply;
  }

  answered(result: RangeResult): void {
    const header = this.#header;
    const headEnd = header.write(result.revision);
    const bodyBytes = rangeBodyBytes(result);
    if (bodyBytes > SHORT_ANSWER_BYTES) {
      const bytes = headEnd - REPLY_ROOM_BYTES + bodyBytes;
      const bytesMax = limits.answerBytesMax;
      if (bytes > bytesMax) return this.failed(answerTooLarge(bytes, bytesMax));
      return this.#reply.answerInChunks(header.scratch, headEnd, rangeBody(result));
    }
    const end = writeRangeBody(header.scratch, headEnd, result);
    this.#reply.answer(header.scratch, end, emptyBytes);
  }

  failed(error: unknown): void {
    this.#reply.fail(error);
  }

  waitsFor(work: Cancelable): void {
    this.#call.underWay = work;
  }
}
