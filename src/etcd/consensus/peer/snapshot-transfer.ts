import type { ClientRequest, IncomingMessage } from 'node:http';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import {
  decodeMessage,
  encodeMessage,
  type Message,
  MessageType,
} from '../../../proto/generated/raftpb.ts';
import { limits } from '../../config/limits.ts';
import type { SnapshotDatabase } from '../../state/state-readers.ts';
import { ByteQueue, FrameError, FrameWriter } from './frames.ts';
import { readBody } from './http-responses.ts';
import { takeLength } from './message-stream.ts';
import { identityHeaders } from './peer-headers.ts';
import type { PostOptions } from './pipeline.ts';
import { Upload } from './upload.ts';

/*
 * The body of POST /raft/snapshot, chunked.
 *
 *   length: uint64 BE | raftpb.Message, a MsgSnap | the bbolt file, up to the end of the body
 *
 * A body that breaks off has no last chunk, so a truncated file is never taken for a whole one.
 */

/** No socket buffers hold this much, so once this much is sent, the receiver must be reading. */
const SURELY_READ_BYTES = 16 * 1024 * 1024;

/**
 * Sends one snapshot, waits until the peer has stored it, and returns the response status. Rejects
 * if the connection fails or stalls. Always closes the database.
 */
export async function sendSnapshotTo(
  options: PostOptions,
  message: Message,
  database: SnapshotDatabase,
): Promise<number> {
  const url = options.picker.pick();
  let upload: Upload | undefined;
  try {
    const post = options.dialer.single(url, '/raft/snapshot', {
      method: 'POST',
      signal: options.stop,
      headers: {
        ...identityHeaders(options.identity),
        'Content-Type': 'application/octet-stream',
        'Transfer-Encoding': 'chunked',
        Expect: '100-continue',
      },
    });
    post.setNoDelay(true);
    // Without keepalive, the sender would wait in vain for a receiver that lost power after the
    // last byte.
    post.setSocketKeepAlive(true, limits.peerDeadlineMs);
    upload = new Upload(post, options.clock, 'peer-snapshot-stalled');
    const answered = statusOf(post);
    // A receiver may refuse and close while we are still writing. Report its response, not the
    // broken pipe.
    const written = writeBody(post, message, database, upload, options.timeoutMs);
    const [status] = await Promise.all([answered, written.catch(() => {})]);
    if (status === 204) return status;
    options.picker.failed(url);
    return status;
  } catch (error) {
    options.picker.failed(url);
    throw error;
  } finally {
    upload?.done();
    database.close();
  }
}

/** An incoming snapshot: the message, and the rest of the body as the database file. */
export type IncomingSnapshot = {
  readonly message: Message;
  readonly database: AsyncIterable<Uint8Array>;
};

/** Reads up to the end of the message. Throws FrameError or DecodeError for anything else. */
export async function receiveSnapshotHead(body: AsyncIterable<Buffer>): Promise<IncomingSnapshot> {
  const chunks = body[Symbol.asyncIterator]();
  const queue = new ByteQueue();
  await fill(queue, chunks, 8);
  const length = takeLength(queue, limits.peerSnapshotMessageBytesMax);
  await fill(queue, chunks, length);
  const message = decodeMessage(queue.take(length));
  return { message, database: rest(queue, chunks) };
}

export function isSnapshot(message: Message): boolean {
  return message.type === MessageType.MsgSnap && message.snapshot?.metadata !== undefined;
}

async function fill(
  queue: ByteQueue,
  chunks: AsyncIterator<Buffer>,
  length: number,
): Promise<void> {
  while (queue.length < length) {
    const next = await chunks.next();
    if (next.done === true) throw new FrameError('unexpected EOF');
    queue.push(plain(next.value));
  }
}

async function* rest(
  queue: ByteQueue,
  chunks: AsyncIterator<Buffer>,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (queue.length > 0) yield queue.take(queue.length);
  for (;;) {
    const next = await chunks.next();
    if (next.done === true) return;
    yield plain(next.value);
  }
}

function plain(chunk: Buffer): Uint8Array {
  return new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
}

/**
 * A receiver gets the long timeouts that its disk may need only once it has shown that it is
 * reading, for example with "100 Continue". The connection alone proves nothing, because a proxy
 * may accept it for a member that is not there.
 */
async function writeBody(
  post: ClientRequest,
  message: Message,
  database: SnapshotDatabase,
  upload: Upload,
  firstTimeoutMs: number,
): Promise<void> {
  let hasContinued = false;
  const timeoutMs = (): number => {
    if (!hasContinued && upload.sentBytes < SURELY_READ_BYTES) return firstTimeoutMs;
    return post.writableEnded ? limits.peerSnapshotAnswerMs : limits.peerSnapshotStallMs;
  };
  post.once('continue', () => {
    hasContinued = true;
    upload.expectProgress(timeoutMs());
  });
  const head = new FrameWriter();
  const bytes = encodeMessage(message);
  head.uint64(bytes.length);
  head.bytes(bytes);
  let written = 0;
  try {
    await upload.write(head.take(), timeoutMs());
    for await (const chunk of database.chunks) {
      written += chunk.length;
      if (post.destroyed) return;
      await upload.write(chunk, timeoutMs());
      // A synchronous iterable never yields, and heartbeats must go out between chunks.
      await yieldToLoop();
    }
    if (written !== database.sizeBytes) {
      throw new Error(`snapshot of ${written} bytes, ${database.sizeBytes} were announced`);
    }
  } catch (error) {
    post.destroy(error as Error);
    throw error;
  }
  post.end();
  upload.expectProgress(timeoutMs());
}

function statusOf(post: ClientRequest): Promise<number> {
  return new Promise((resolve, reject) => {
    post.on('error', reject);
    post.on('response', (response: IncomingMessage) => {
      const status = response.statusCode ?? 0;
      readBody(response, limits.peerSmallAnswerBytesMax).then(
        () => resolve(status),
        () => resolve(status),
      );
    });
  });
}
