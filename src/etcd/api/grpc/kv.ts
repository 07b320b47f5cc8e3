import { emptyBytes, sizeOf } from '../../../base/bytes.ts';
import { responseTooLarge } from '../../../proto/errors.ts';
import type { RangeRequest } from '../../../proto/generated/etcdserverpb.ts';
import {
  rangeBody,
  rangeBodyBytes,
  rangeStreamResponse,
  writeRangeBody,
} from '../../../proto/kv-response.ts';
import { limits } from '../../config/limits.ts';
import type { Caller } from '../../consensus/consensus.ts';
import {
  type Call,
  type Cancelable,
  REPLY_HEADROOM_BYTES,
  type Reply,
  type RpcStream,
} from '../../transport/rpc.ts';
import { type ObservedCalls, ObservedStream } from '../observed-calls.ts';
import type { KvService, RangeResult } from '../service/kv.ts';
import { type PageSource, rangeInPages } from '../service/range-stream.ts';
import { innerCall } from './local-client.ts';
import { type ResponseHeader, SHORT_RESPONSE_BYTES } from './response-header.ts';

export type RangeStreamParts = {
  readonly kv: KvService;
  readonly header: ResponseHeader;
  readonly observed: ObservedCalls;
  readonly pageBytesTarget: number;
};

/** Serves RangeStream as a series of Range reads, so checks, rights and errors are the same. */
export async function serveRangeStream(
  request: RangeRequest,
  call: Call,
  stream: RpcStream,
  parts: RangeStreamParts,
): Promise<void> {
  const source = pageSource(request, innerCall(call), parts);
  const send = (page: readonly Uint8Array[]): void => {
    const bytes = sizeOf(page);
    if (bytes > limits.answerBytesMax) throw responseTooLarge(bytes, limits.answerBytesMax);
    stream.writeInChunks(rangeStreamResponse(page));
  };
  for await (const { pages, last } of rangeInPages(request, source, parts.pageBytesTarget)) {
    // One Range read can yield several pages. They are all written at once, because a page counts
    // towards the member's memory limit for responses only once it is in the stream.
    for (const page of pages) send(page);
    if (last === undefined) await stream.drained();
    else send([parts.header.prepend({ ...last, body: emptyBytes }), ...rangeBody(last)]);
    if (call.signal.aborted) return;
  }
  stream.end();
}

/** Reads the pages of a RangeStream. `etcd-ts top` and the audit log see each read as a Range. */
function pageSource(
  request: RangeRequest,
  call: Call,
  { kv, observed }: RangeStreamParts,
): PageSource {
  const reads = new ObservedStream(observed, 'Range', call);
  const waitsFor = (work: Cancelable): void => {
    call.underWay = work;
  };
  return {
    range: async (part) => {
      const startedMs = observed.clock.monotonicMs();
      try {
        const result = await new Promise<RangeResult>((answered, failed) => {
          kv.range(part, call, { answered, failed, waitsFor });
        });
        const tookMs = observed.clock.monotonicMs() - startedMs;
        reads.asked(part, undefined, sizeOf(result.chunks), tookMs);
        return result;
      } catch (error) {
        reads.asked(part, error);
        throw error;
      }
    },
    spared: (result, count) => kv.countReads(request, result, count),
  };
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
    if (bodyBytes > SHORT_RESPONSE_BYTES) {
      const bytes = headEnd - REPLY_HEADROOM_BYTES + bodyBytes;
      const bytesMax = limits.answerBytesMax;
      if (bytes > bytesMax) return this.failed(responseTooLarge(bytes, bytesMax));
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
