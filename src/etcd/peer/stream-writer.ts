import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { memoryShare } from '../../base/memory-share.ts';
import { limits } from '../config/limits.ts';
import type { Message } from '../proto/generated/raftpb.ts';
import { FrameWriter } from './frames.ts';
import type { StreamEncoder } from './message-stream.ts';
import { ticksOf } from './transport.ts';

export type StreamWriterEvents = {
  /** The peer closed the connection or accepted no bytes for too long. */
  broken(reason: string): void;
  sentBytes(bytes: number): void;
};

/**
 * The sending half of one stream: the body of a GET that the peer opened. Everything between two
 * flushes leaves in one write.
 */
export class StreamWriter {
  readonly #newEncoder: () => StreamEncoder;
  readonly #events: StreamWriterEvents;
  readonly #stuckTicksMax: number;
  readonly #unsentBytesMax = memoryShare(limits.peerStreamUnsentBytesMax, 1 / 8);
  readonly #frames = new FrameWriter();
  #response: ServerResponse | undefined;
  #encoder: StreamEncoder;
  #waiting: Message[] = [];
  /** Heartbeats due while the socket still held bytes of an earlier write. */
  #stuckTicks = 0;

  /** `timeoutMs` is how long the peer may go without accepting bytes. */
  constructor(
    newEncoder: () => StreamEncoder,
    events: StreamWriterEvents,
    timeoutMs: number = limits.peerDeadlineMs,
  ) {
    this.#stuckTicksMax = ticksOf(timeoutMs);
    this.#newEncoder = newEncoder;
    this.#encoder = newEncoder();
    this.#events = events;
  }

  get isAttached(): boolean {
    return this.#response !== undefined;
  }

  /** Takes over the connection. An older one of the same kind is closed silently. */
  attach(response: ServerResponse): void {
    this.close();
    this.#response = response;
    this.#encoder = this.#newEncoder();
    this.#stuckTicks = 0;
    response.on('close', () => this.#onClose(response, 'closed by the peer'));
    response.on('error', (error) => this.#onClose(response, error.message));
  }

  /** Queues a message. Drops it and returns false if the peer cannot keep up. */
  send(message: Message): boolean {
    const response = this.#response;
    if (response === undefined) return false;
    if (this.#waiting.length >= limits.peerStreamQueueMax) return false;
    if (response.writableLength > this.#unsentBytesMax) return false;
    this.#waiting.push(message);
    return true;
  }

  /** Writes what was sent since the last flush, within this call. */
  flush(): void {
    const response = this.#response;
    if (response === undefined || this.#waiting.length === 0) return;
    for (const message of this.#waiting) this.#encoder.encode(message, this.#frames);
    this.#waiting = [];
    this.#write(response);
  }

  /** Called at every link tick. Sends a link heartbeat and checks the write deadline. */
  tick(): void {
    const response = this.#response;
    if (response === undefined) return;
    this.#stuckTicks = outputOf(response).writableNeedDrain ? this.#stuckTicks + 1 : 0;
    if (this.#stuckTicks > this.#stuckTicksMax) {
      response.destroy();
      return;
    }
    this.#encoder.linkHeartbeat(this.#frames);
    this.#write(response);
  }

  close(): void {
    const response = this.#response;
    this.#response = undefined;
    this.#waiting = [];
    response?.destroy();
  }

  /**
   * Ends the stream after everything queued so far. A removed member learns of its removal from the
   * last message; without it, a request waiting there would never be answered.
   */
  finish(): void {
    const response = this.#response;
    if (response === undefined) return;
    this.flush();
    this.#response = undefined;
    response.end();
    response.setTimeout(limits.peerDeadlineMs, () => response.destroy());
  }

  #write(response: ServerResponse): void {
    if (this.#frames.length === 0) return;
    this.#events.sentBytes(this.#frames.length);
    const output = outputOf(response);
    // Uncork to send now, in parallel with our WAL write. Node would wait for the end of the turn.
    const { socket } = response;
    socket?.cork();
    for (const chunk of this.#frames.takeChunks()) output.write(chunk);
    socket?.uncork();
  }

  #onClose(response: ServerResponse, reason: string): void {
    if (this.#response !== response) return;
    this.close();
    this.#events.broken(reason);
  }
}

/** A response has no socket while it waits behind another one on its connection. */
function outputOf(response: ServerResponse): Writable {
  return response.chunkedEncoding ? response : (response.socket ?? response);
}
