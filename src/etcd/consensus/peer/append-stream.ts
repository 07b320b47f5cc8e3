import { emptyBytes } from '../../../base/bytes.ts';
import { entryBytes, writeEntryAt } from '../../../proto/entry-bytes.ts';
import {
  decodeMessage,
  type Entry,
  encodeMessage,
  type Message,
  MessageType,
} from '../../../proto/generated/raftpb.ts';
import { limits } from '../../config/limits.ts';
import { ByteQueue, FrameError, type FrameWriter } from './frames.ts';
import { type StreamDecoder, type StreamEncoder, takeLength } from './message-stream.ts';

/*
 * etcd's `msgapp` stream (msgAppV2). Both ends remember term and index of the last message, so a
 * leader that only continues sends bare entries.
 *
 *   00                                                                    link heartbeat
 *   01  count: u64  count × { length: u64, raftpb.Entry }  commit: u64    entries follow the state
 *   02  length: u64  raftpb.Message                                       sets the state
 *
 * A forwarded proposal travels as 02. etcd sends it on the other stream, but reads it from both.
 *
 * The state starts at term 0, index 0 on each connection. After 01 the index grows by count; after
 * 02 it is that of the message's last entry, or the message's own index without entries.
 */
const kindHeartbeat = 0;
const kindEntries = 1;
const kindMessage = 2;

/**
 * Encodes the entries of a frame of kind 01. Followers at the same position get the same entries,
 * so each sequence of entries is encoded only once per flush.
 */
export class EntryFrames {
  /**
   * The key is the last entry. Together with the count, it identifies the sequence of entries
   * (raft's Log Matching property).
   */
  readonly #encoded = new Map<Entry, { readonly count: number; readonly bytes: Uint8Array }>();

  /** The result is shared between peers and must not be modified. */
  of(entries: readonly Entry[]): Uint8Array {
    const last = entries.at(-1);
    if (last === undefined) return emptyBytes;
    const known = this.#encoded.get(last);
    if (known?.count === entries.length) return known.bytes;
    let size = 0;
    for (const entry of entries) size += 8 + entryBytes(entry);
    const bytes = Buffer.allocUnsafe(size);
    let at = 0;
    for (const entry of entries) {
      const start = at + 8;
      const end = writeEntryAt(bytes, start, entry);
      bytes.writeUInt32BE(0, at);
      bytes.writeUInt32BE(end - start, at + 4);
      at = end;
    }
    this.#encoded.set(last, { count: entries.length, bytes });
    return bytes;
  }

  /** Called after every flush to all peers. */
  clear(): void {
    if (this.#encoded.size > 0) this.#encoded.clear();
  }
}

export class AppendStreamEncoder implements StreamEncoder {
  readonly #entryFrames: EntryFrames;
  #term = 0;
  #index = 0;

  constructor(entryFrames: EntryFrames) {
    this.#entryFrames = entryFrames;
  }

  encode(message: Message, to: FrameWriter): void {
    const continues =
      message.index === this.#index &&
      message.term === this.#term &&
      message.logTerm === this.#term &&
      isPlainAppend(message);
    if (continues) this.#encodeEntries(message, to);
    else this.#encodeMessage(message, to);
  }

  linkHeartbeat(to: FrameWriter): void {
    to.byte(kindHeartbeat);
  }

  #encodeEntries(message: Message, to: FrameWriter): void {
    to.byte(kindEntries);
    to.uint64(message.entries.length);
    to.bytes(this.#entryFrames.of(message.entries));
    to.uint64(message.commit);
    this.#index += message.entries.length;
  }

  #encodeMessage(message: Message, to: FrameWriter): void {
    const bytes = encodeMessage(message);
    to.byte(kindMessage);
    to.uint64(bytes.length);
    to.bytes(bytes);
    this.#term = message.term;
    this.#index = indexAfter(message);
  }
}

type Reading =
  | 'start'
  | 'count'
  | 'entry-length'
  | 'entry'
  | 'commit'
  | 'message-length'
  | 'message';

/**
 * start → count → (entry-length → entry)* → commit → start, or start → message-length → message →
 * start.
 */
export class AppendStreamDecoder implements StreamDecoder {
  readonly #queue = new ByteQueue();
  readonly #from: bigint;
  readonly #to: bigint;
  #reading: Reading = 'start';
  /** The size of the item being read. */
  #needed = 1;
  /** Entries of this frame that are still to come. */
  #left = 0;
  #entries: Entry[] = [];
  #entryBytes = 0;
  #term = 0;
  #index = 0;

  /** `from` and `to` complete the messages whose frames do not name them. */
  constructor(from: bigint, to: bigint) {
    this.#from = from;
    this.#to = to;
  }

  push(chunk: Uint8Array, onMessage: (message: Message) => void): void {
    this.#queue.push(chunk);
    while (this.#queue.length >= this.#needed) {
      const message = this.#advance();
      if (message !== undefined) onMessage(message);
    }
  }

  #advance(): Message | undefined {
    const queue = this.#queue;
    switch (this.#reading) {
      case 'start':
        this.#afterKind(queue.take(1)[0] as number);
        return undefined;
      case 'count':
        this.#left = queue.takeUint64();
        if (this.#left > limits.peerFrameEntriesMax) {
          throw new FrameError(`${this.#left} entries in one frame`);
        }
        this.#entries = [];
        this.#entryBytes = 0;
        this.#next(this.#left === 0 ? 'commit' : 'entry-length', 8);
        return undefined;
      case 'entry-length':
        this.#next('entry', takeLength(queue, limits.peerMessageBytesMax - this.#entryBytes));
        return undefined;
      case 'entry':
        this.#entryBytes += this.#needed;
        this.#entries.push(queue.takeEntry(this.#needed));
        this.#left -= 1;
        this.#next(this.#left === 0 ? 'commit' : 'entry-length', 8);
        return undefined;
      case 'commit':
        this.#next('start', 1);
        return this.#append(queue.takeUint64());
      case 'message-length':
        this.#next('message', takeLength(queue, limits.peerMessageBytesMax));
        return undefined;
      default: {
        const message = decodeMessage(queue.take(this.#needed));
        this.#next('start', 1);
        this.#term = message.term;
        this.#index = indexAfter(message);
        return message;
      }
    }
  }

  #next(reading: Reading, needed: number): void {
    this.#reading = reading;
    this.#needed = needed;
  }

  #afterKind(kind: number): void {
    if (kind === kindHeartbeat) this.#next('start', 1);
    else if (kind === kindEntries) this.#next('count', 8);
    else if (kind === kindMessage) this.#next('message-length', 8);
    else throw new FrameError(`unknown frame kind ${kind} on a msgapp stream`);
  }

  #append(commit: number): Message {
    if (!Number.isSafeInteger(commit)) throw new FrameError(`commit index ${commit}`);
    const entries = this.#entries;
    this.#entries = [];
    const index = this.#index;
    this.#index += entries.length;
    return {
      type: MessageType.MsgApp,
      to: this.#to,
      from: this.#from,
      term: this.#term,
      logTerm: this.#term,
      index,
      entries,
      commit,
      snapshot: undefined,
      reject: false,
      rejectHint: 0,
      context: emptyBytes,
      vote: 0n,
      responses: [],
    };
  }
}

/** Whether the message fits the frame of kind 01, which has only entries and a commit index. */
function isPlainAppend(message: Message): boolean {
  return (
    message.type === MessageType.MsgApp &&
    message.context.length === 0 &&
    message.snapshot === undefined &&
    !message.reject
  );
}

function indexAfter(message: Message): number {
  return message.entries.at(-1)?.index ?? message.index;
}
