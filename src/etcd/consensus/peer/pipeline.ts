import type { Clock } from '../../../base/clock.ts';
import { encodeMessage, type Message } from '../../../proto/generated/raftpb.ts';
import { limits } from '../../config/limits.ts';
import { readBody } from './http-responses.ts';
import type { PeerDialer } from './peer-dialer.ts';
import { identityHeaders } from './peer-headers.ts';
import { carriesEntries, type PeerIdentity } from './transport.ts';
import { Upload } from './upload.ts';
import type { UrlPicker } from './url-picker.ts';

export type PipelineEvents = {
  delivered(bytes: number): void;
  failed(error: Error): void;
  /** The peer says we were removed from the cluster. */
  removed(): void;
};

export type PostOptions = {
  readonly identity: PeerIdentity;
  readonly picker: UrlPicker;
  readonly dialer: PeerDialer;
  readonly clock: Clock;
  /** How long a request may make no progress. */
  readonly timeoutMs: number;
  readonly stop: AbortSignal;
};

type Queue = { readonly waiting: Message[]; busy: number };

/** Sends one POST /raft per message. Used until the peer has opened its streams. */
export class Pipeline {
  readonly #options: PostOptions;
  readonly #events: PipelineEvents;
  readonly #entries: Queue = { waiting: [], busy: 0 };
  readonly #others: Queue = { waiting: [], busy: 0 };

  constructor(options: PostOptions, events: PipelineEvents) {
    this.#options = options;
    this.#events = events;
  }

  /** False when the queue is full: the message is dropped. */
  send(message: Message): boolean {
    const queue = carriesEntries(message) ? this.#entries : this.#others;
    if (queue.waiting.length >= limits.peerPipelineQueueMax) return false;
    queue.waiting.push(message);
    if (queue.busy < limits.peerPipelineWorkers) void this.#work(queue);
    return true;
  }

  /**
   * Removes and returns the messages that no POST carries yet, so that a new stream can send them.
   */
  takeWaiting(): readonly Message[] {
    return [...this.#others.waiting.splice(0), ...this.#entries.waiting.splice(0)];
  }

  async #work(queue: Queue): Promise<void> {
    queue.busy += 1;
    for (;;) {
      const message = queue.waiting.shift();
      if (message === undefined || this.#options.stop.aborted) break;
      const body = encodeMessage(message);
      try {
        const status = await postMessage(this.#options, body);
        if (status === 204) this.#events.delivered(body.length);
        else if (status === 403) this.#events.removed();
        else this.#events.failed(new Error(`unexpected status ${status} for POST /raft`));
      } catch (error) {
        if (!this.#options.stop.aborted) this.#events.failed(error as Error);
      }
    }
    queue.busy -= 1;
  }
}

/** Returns the response status. Rejects if the request fails or stalls. */
async function postMessage(options: PostOptions, body: Uint8Array): Promise<number> {
  const { identity, picker, dialer, clock, timeoutMs, stop } = options;
  const url = picker.pick();
  let upload: Upload | undefined;
  try {
    return await new Promise<number>((resolve, reject) => {
      const post = dialer.pooled(url, '/raft', {
        method: 'POST',
        signal: stop,
        headers: {
          ...identityHeaders(identity),
          'Content-Type': 'application/protobuf',
          'Content-Length': body.length,
        },
      });
      post.on('error', reject);
      post.on('response', (response) => {
        readBody(response, limits.peerSmallAnswerBytesMax).then(
          () => resolve(response.statusCode ?? 0),
          reject,
        );
      });
      upload = new Upload(post, clock, 'peer-no-answer');
      upload.write(body, timeoutMs).then(() => post.end(), reject);
    });
  } catch (error) {
    picker.failed(url);
    throw error;
  } finally {
    upload?.done();
  }
}
