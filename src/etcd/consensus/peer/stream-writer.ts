import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import { memoryShare } from '../../../base/system/memory-share.ts';
import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { limits } from '../../config/limits.ts';
import { FrameWriter } from './frames.ts';
import { LocalCloseError } from './local-close-error.ts';
import type { StreamEncoder } from './message-stream.ts';
import { linkTickMs, ticksOf } from './transport.ts';
import { sliceBytes, socketDrainMs } from './upload.ts';

export type StreamWriterEvents = {
  /** The connection has ended. The error is a `LocalCloseError` if sending had stalled. */
  broken(error: Error): void;
  sentBytes(bytes: number): void;
};

/**
 * The sending half of one stream, which is the response body of a GET that the peer opened. All
 * messages between two flushes leave in one write. Messages that a slow link cannot take yet wait
 * here, and are written to the socket in slices of bounded size.
 */
export class StreamWriter {
  readonly #newEncoder: () => StreamEncoder;
  readonly #events: StreamWriterEvents;
  readonly #timeoutMs: number;
  readonly #waitingBytesMax = memoryShare(limits.peerStreamUnsentBytesMax, 1 / 8);
  readonly #frames = new FrameWriter();
  #response: ServerResponse | undefined;
  #encoder: StreamEncoder;
  #waiting: Message[] = [];
  #waitingBytes = 0;
  /** Encoded bytes that did not fit into the last slice. */
  #rest: Uint8Array[] = [];
  /** Ticks for which the socket has not taken the last slice; undefined once it has. */
  #stuckTicks: number | undefined;

  /** `timeoutMs` is how long a silent peer may go without accepting bytes. */
  constructor(
    newEncoder: () => StreamEncoder,
    events: StreamWriterEvents,
    timeoutMs: number = limits.peerDeadlineMs,
  ) {
    this.#timeoutMs = timeoutMs;
    this.#newEncoder = newEncoder;
    this.#encoder = newEncoder();
    this.#events = events;
  }

  get isAttached(): boolean {
    return this.#response !== undefined;
  }

  /** Takes over the connection. An older one of the same kind is closed silently. */
  attach(response: ServerResponse): void {
    this.#close();
    this.#response = response;
    this.#encoder = this.#newEncoder();
    response.on('close', () => this.#break(response, new Error('closed by the peer')));
    response.on('error', (error) => this.#break(response, error));
  }

  /** Queues a message. Drops it and returns false if the peer cannot keep up. */
  send(message: Message): boolean {
    if (this.#response === undefined) return false;
    const waiting = this.#waiting;
    // Raft sends a lagging follower an empty append at every heartbeat. Only the newest is needed.
    if (isEmptyAppend(message) && isEmptyAppend(waiting.at(-1))) waiting.pop();
    if (waiting.length >= limits.peerStreamQueueMax) return false;
    if (this.#waitingBytes > this.#waitingBytesMax) return false;
    waiting.push(message);
    this.#waitingBytes += bytesOf(message);
    return true;
  }

  /**
   * Drops the waiting appends of earlier terms, which would only delay the appends of this term.
   */
  dropAppendsBefore(term: number): void {
    this.#waiting = this.#waiting.filter((m) => m.type !== MessageType.MsgApp || m.term >= term);
    this.#waitingBytes = this.#waiting.reduce((sum, message) => sum + bytesOf(message), 0);
  }

  /** Writes what was sent since the last flush, within this call unless the socket is full. */
  flush(): void {
    const response = this.#response;
    if (response === undefined || this.#stuckTicks !== undefined) return;
    if (this.#rest.length === 0) this.#encode(sliceBytes);
    if (this.#rest.length > 0) this.#write(response, sliceBytes);
  }

  /**
   * Called every `linkTickMs`. Sends a link heartbeat (not raft's; it keeps an idle stream open)
   * and checks the write deadline. A full socket accepts more only after megabytes have left it, so
   * the deadline is extended by that time if the peer is known to be alive.
   */
  tick(isPeerHeard: boolean): void {
    const response = this.#response;
    if (response === undefined) return;
    if (this.#stuckTicks === undefined) {
      this.#encoder.linkHeartbeat(this.#frames);
      return this.flush();
    }
    this.#stuckTicks += 1;
    if (this.#stuckTicks <= ticksOf(this.#timeoutMs + (isPeerHeard ? socketDrainMs() : 0))) return;
    const seconds = Math.round(((this.#stuckTicks - 1) * linkTickMs) / 1_000);
    this.#break(
      response,
      new LocalCloseError('peer-write-timeout', `no bytes could be sent for ${seconds}s`),
    );
  }

  /**
   * Ends the stream after everything queued so far. A removed member learns of its removal from the
   * last message; without it, a request waiting there would never be answered.
   */
  finish(): void {
    const response = this.#response;
    if (response === undefined) return;
    this.#encode(Infinity);
    this.#write(response, Infinity);
    this.#response = undefined;
    response.end();
    response.setTimeout(limits.peerDeadlineMs, () => response.destroy());
  }

  #encode(bytesMax: number): void {
    const frames = this.#frames;
    let count = 0;
    for (const message of this.#waiting) {
      if (frames.length >= bytesMax) break;
      this.#encoder.encode(message, frames);
      this.#waitingBytes -= bytesOf(message);
      count += 1;
    }
    if (frames.length === 0) return;
    this.#waiting = this.#waiting.slice(count);
    this.#events.sentBytes(frames.length);
    this.#rest.push(...frames.takeChunks());
  }

  #write(response: ServerResponse, bytesMax: number): void {
    const output = outputOf(response);
    const rest = this.#rest;
    // Cork and uncork, so that the bytes leave now, in parallel with our WAL write. Otherwise Node
    // would wait for the end of the turn. A single chunk that is written straight to the socket
    // leaves at once anyway.
    const socket = rest.length === 1 && output !== response ? undefined : response.socket;
    let hasRoom = true;
    socket?.cork();
    for (let left = bytesMax; left > 0 && rest.length > 0; ) {
      const chunk = rest.shift() as Uint8Array;
      if (chunk.length > left) rest.unshift(chunk.subarray(left));
      hasRoom = output.write(chunk.length > left ? chunk.subarray(0, left) : chunk);
      left -= chunk.length;
    }
    socket?.uncork();
    if (hasRoom) {
      if (rest.length > 0 || this.#waiting.length > 0) this.flush();
      return;
    }
    this.#stuckTicks = 0;
    output.once('drain', () => {
      if (this.#response !== response) return;
      this.#stuckTicks = undefined;
      this.flush();
    });
  }

  #close(): void {
    const response = this.#response;
    this.#response = undefined;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#rest = [];
    this.#stuckTicks = undefined;
    response?.destroy();
  }

  #break(response: ServerResponse, error: Error): void {
    if (this.#response !== response) return;
    this.#close();
    this.#events.broken(error);
  }
}

function bytesOf({ entries }: Message): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes;
}

function isEmptyAppend(message: Message | undefined): boolean {
  return message?.type === MessageType.MsgApp && message.entries.length === 0;
}

/** A response has no socket while it waits behind another one on its connection. */
function outputOf(response: ServerResponse): Writable {
  return response.chunkedEncoding ? response : (response.socket ?? response);
}
