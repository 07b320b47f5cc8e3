import { decodePutResponse, encodePutRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import { until } from '../../support/until.ts';
import { type CallSink, type Credentials, GrpcConnection } from '../load/grpc-connection.ts';

/** The interval between puts to each member, whether or not earlier ones were answered. */
const issueEveryMs = 5;
const value = Buffer.from('x');

type Writer = { readonly connection: GrpcConnection; sentId: number; answeredId: number };

/**
 * Measures the time without a successful write. Open loop: a put that hangs at a member without a
 * leader does not keep the next from being tried. A gRPC library would take too much of the
 * processors that it shares with the members.
 */
export class WriteGap {
  readonly #writers = new Map<string, Writer>();
  readonly #timer = setInterval(() => this.#issue(), issueEveryMs);
  readonly #successes: number[] = [];
  #issuedCount = 0;
  /** The highest term in an answer. */
  term = 0;

  /** Writes to this member, until it is dropped or the connection breaks. */
  add(endpoint: string, credentials: Credentials): void {
    if (this.#writers.has(endpoint)) return;
    const sink: CallSink = {
      message: (streamId, bytes, from, to) => {
        this.#successes.push(performance.now());
        writer.answeredId = streamId;
        const { header } = decodePutResponse(bytes.subarray(from, to));
        this.term = Math.max(this.term, header?.raftTerm ?? 0);
      },
      done: () => {},
      refused: () => {}, // Expected while there is no leader; only successes count.
    };
    const connection = new GrpcConnection(endpoint, '/etcdserverpb.KV/Put', sink, credentials);
    const writer: Writer = { connection, sentId: 0, answeredId: 0 };
    this.#writers.set(endpoint, writer);
    connection.failed.catch(() => this.drop(endpoint));
  }

  drop(endpoint: string): void {
    this.#writers.get(endpoint)?.connection.close();
    this.#writers.delete(endpoint);
  }

  /** Waits until every member has answered a new put, several times in a row. */
  async flows(): Promise<void> {
    const writers = [...this.#writers.values()];
    for (let i = 0; i < 5; i += 1) {
      const sent = writers.map((writer) => [writer, writer.sentId] as const);
      await until('every member writes', () => sent.every(([one, id]) => one.answeredId > id));
    }
  }

  /** The longest time between two successes, from the last before `fromMs` to the next from now. */
  async longestGapMs(fromMs: number): Promise<number> {
    const { length } = this.#successes;
    await until('a write succeeds', () => this.#successes.length > length);
    const first = this.#successes.findLastIndex((at) => at <= fromMs);
    let longest = 0;
    for (let i = Math.max(first, 0) + 1; i < this.#successes.length; i += 1) {
      longest = Math.max(longest, (this.#successes[i] ?? 0) - (this.#successes[i - 1] ?? 0));
    }
    return longest;
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const endpoint of this.#writers.keys()) this.drop(endpoint);
  }

  #issue(): void {
    for (const writer of this.#writers.values()) {
      const key = Buffer.from(`gap/${this.#issuedCount++ % 1_000}`);
      writer.sentId = writer.connection.call(encodePutRequest({ key, value }), true);
    }
  }
}
