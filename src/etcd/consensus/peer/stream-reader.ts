import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../../base/clock.ts';
import type { Message } from '../../../proto/generated/raftpb.ts';
import { formatId } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import { readBody } from './http-responses.ts';
import { LocalCloseError } from './local-close-error.ts';
import type { StreamDecoder } from './message-stream.ts';
import type { PeerDialer } from './peer-dialer.ts';
import { identityHeaders, unchunkedHeader } from './peer-headers.ts';
import type { PeerIdentity } from './transport.ts';
import { ticksOf } from './transport.ts';
import type { UrlPicker } from './url-picker.ts';

export type StreamReaderEvents = {
  established(): void;
  /** An established stream ended. The error is a `LocalCloseError` if this member ended it. */
  broken(error: Error): void;
  dialFailed(error: Error): void;
  /** The peer says we were removed from the cluster. */
  removed(): void;
  message(message: Message): void;
  receivedBytes(bytes: number): void;
};

export type StreamReaderOptions = {
  readonly kind: 'message' | 'msgapp';
  readonly peerId: bigint;
  readonly identity: PeerIdentity;
  readonly picker: UrlPicker;
  readonly dialer: PeerDialer;
  readonly dialTimeoutMs: number;
  /** How long a peer may send nothing, not even the heartbeats that keep an idle stream open. */
  readonly readTimeoutMs: number;
  readonly clock: Clock;
  readonly newDecoder: () => StreamDecoder;
};

/** Delays before each redial after a broken stream. The last one repeats. */
const redialMs = [0, 10, 25, 50, limits.peerRedialMsMax] as const;
/** A stream that breaks sooner than this is not redialed at once, or two members would spin. */
const healthyMs = 1_000;

/**
 * The receiving half of one stream: dials the peer, reads until the connection ends, dials again.
 * A peer that restarts is found again within milliseconds; one that stays away costs ten dials a
 * second.
 */
export class StreamReader {
  readonly #options: StreamReaderOptions;
  readonly #events: StreamReaderEvents;
  readonly #stop = new AbortController();
  #running: Promise<void> | undefined;
  /**
   * Ticks since the last byte. Counting ticks instead of time lets bytes that arrived while this
   * process was busy reset the count before it expires.
   */
  #quietTicks = 0;
  #body: IncomingMessage | undefined;

  constructor(options: StreamReaderOptions, events: StreamReaderEvents) {
    this.#options = options;
    this.#events = events;
  }

  /** An open stream shows that the peer is alive, because it ends when nothing arrives. */
  get isOpen(): boolean {
    return this.#body !== undefined;
  }

  start(): void {
    this.#running ??= this.#run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#body?.destroy();
    await this.#running;
  }

  /** Called every `linkTickMs`. */
  tick(): void {
    this.#quietTicks += 1;
    const { readTimeoutMs } = this.#options;
    if (this.#quietTicks <= ticksOf(readTimeoutMs)) return;
    const text = `nothing received for ${readTimeoutMs / 1_000}s`;
    this.#body?.destroy(new LocalCloseError('peer-read-timeout', text));
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    let failures = 0;
    while (!this.#stop.signal.aborted) {
      const startedMs = clock.monotonicMs();
      const lived = await this.#dialAndRead();
      if (this.#stop.signal.aborted) return;
      failures = lived && clock.monotonicMs() - startedMs >= healthyMs ? 0 : failures + 1;
      const waitMs = redialMs[Math.min(failures, redialMs.length - 1)] as number;
      await clock.after(waitMs, this.#stop.signal).catch(() => {});
    }
  }

  /** Returns true if a stream was established, however it ended. */
  async #dialAndRead(): Promise<boolean> {
    const { picker } = this.#options;
    const url = picker.pick();
    let body: IncomingMessage;
    try {
      body = await this.#dial(url);
      await this.#accept(body);
    } catch (error) {
      picker.failed(url);
      if (!this.#stop.signal.aborted) this.#events.dialFailed(error as Error);
      return false;
    }
    this.#body = body;
    this.#quietTicks = 0;
    this.#events.established();
    const error = await this.#read(body);
    this.#body = undefined;
    if (!this.#stop.signal.aborted) this.#events.broken(error);
    return true;
  }

  #dial(url: string): Promise<IncomingMessage> {
    const { identity, dialer, peerId, kind, dialTimeoutMs, readTimeoutMs, clock } = this.#options;
    const settled = new AbortController();
    return new Promise<IncomingMessage>((resolve, reject) => {
      const path = `/raft/stream/${kind}/${formatId(identity.memberId)}`;
      const dialed = dialer.single(url, path, {
        headers: {
          ...identityHeaders(identity),
          'X-Raft-To': formatId(peerId),
          [unchunkedHeader]: '1',
        },
        signal: this.#stop.signal,
      });
      dialed.setNoDelay(true);
      dialed.on('response', resolve);
      dialed.on('error', reject);
      dialed.end();
      clock
        .after(dialTimeoutMs + readTimeoutMs, settled.signal)
        .then(() =>
          dialed.destroy(new LocalCloseError('peer-no-answer', `no answer from ${url} in time`)),
        )
        .catch(() => {});
    }).finally(() => settled.abort());
  }

  async #accept(response: IncomingMessage): Promise<void> {
    if (response.statusCode === 200) return;
    const text = await readBody(response, limits.peerSmallRequestBytesMax).catch(() => '');
    const reason = typeof text === 'string' ? text : Buffer.from(text).toString().trimEnd();
    if (response.statusCode === 410) this.#events.removed();
    throw new Error(`peer refused the stream: ${response.statusCode} ${reason}`);
  }

  /** Reads until the stream ends and returns why. Malformed bytes end it; handler errors do not. */
  async #read(body: IncomingMessage): Promise<Error> {
    const decoder = this.#options.newDecoder();
    const waiting: Message[] = [];
    const collect = (message: Message): void => {
      waiting.push(message);
    };
    return new Promise((resolve) => {
      onBodyData(body, (chunk) => {
        this.#quietTicks = 0;
        this.#events.receivedBytes(chunk.length);
        try {
          decoder.push(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length), collect);
        } catch (error) {
          waiting.length = 0;
          body.destroy(new LocalCloseError('peer-malformed', (error as Error).message));
          return;
        }
        for (const message of waiting) this.#events.message(message);
        waiting.length = 0;
      });
      body.on('error', resolve);
      body.on('close', () => resolve(new Error('closed by the peer')));
    });
  }
}

/**
 * If the body ends with its connection, this reads it straight from the socket, which saves the
 * HTTP parser and a second stream for each message. Go etcd, proxies and earlier releases send
 * chunked bodies, which are read the usual way.
 */
function onBodyData(body: IncomingMessage, take: (chunk: Buffer) => void): void {
  const { headers, socket } = body;
  body.on('data', take);
  if ('transfer-encoding' in headers || 'content-length' in headers) return;
  // The bytes that arrived with the headers must go first. `read` emits them as data.
  while (body.read() !== null);
  socket.removeAllListeners('data').on('data', take).resume();
}
