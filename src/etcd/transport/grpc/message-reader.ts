import { gunzipSync } from 'node:zlib';
import { uint32At, uninitializedBytes } from '../../../base/bytes.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import { endedFor } from '../../telemetry/calls/endings.ts';
import { messageTooLarge } from '../status.ts';

/*
 * The body of a call is a sequence of messages:
 *
 *   compressed (1 byte: 0 or 1) │ length (4 bytes, big-endian) │ message
 */

export const MESSAGE_PREFIX_BYTES = 5;
const FIRST_CAPACITY_BYTES = 4_096;
/**
 * Each step of growth costs an allocation and a copy. So a buffer grows by `factor` while its
 * connection holds less than the fraction `share` of its memory limit. Otherwise the buffer
 * doubles.
 */
const FAST_GROWTH = { factor: 16, share: 1 / 32 };

export type MessageEncoding = 'identity' | 'gzip';

export type MessageReaderOptions = {
  readonly bytesMax: number;
  readonly encoding: MessageEncoding;
  /** Counts buffered bytes. Returns false if they exceed `share` of the connection's limit. */
  readonly retain: (bytes: number, share?: number) => boolean;
};

/**
 * Reassembles messages. A message within one chunk is a view of that chunk. Other messages are
 * collected in a buffer that grows with the bytes received, never with the announced length.
 */
export class MessageReader {
  readonly #options: MessageReaderOptions;
  readonly #prefix = new Uint8Array(MESSAGE_PREFIX_BYTES);
  #prefixBytes = 0;
  #isCompressed = false;
  #length = 0;
  #gathered: Uint8Array = nothing;
  #have = 0;

  constructor(options: MessageReaderOptions) {
    this.#options = options;
  }

  /** Whether a message is incomplete. As in Go, a partial prefix does not count as a message. */
  get isWithinMessage(): boolean {
    return this.#prefixBytes === MESSAGE_PREFIX_BYTES;
  }

  /** Delivers the messages that these bytes complete. An error thrown here ends the call. */
  read(bytes: Buffer, start: number, end: number, deliver: (message: Uint8Array) => void): void {
    let at = start;
    for (;;) {
      if (this.#prefixBytes === 0 && end - at >= MESSAGE_PREFIX_BYTES) {
        this.#prefixBytes = MESSAGE_PREFIX_BYTES;
        this.#begin(bytes, at);
        at += MESSAGE_PREFIX_BYTES;
      }
      while (this.#prefixBytes < MESSAGE_PREFIX_BYTES) {
        if (at >= end) return;
        this.#prefix[this.#prefixBytes++] = bytes[at++] as number;
        if (this.#prefixBytes === MESSAGE_PREFIX_BYTES) this.#begin(this.#prefix, 0);
      }
      if (this.#have === 0 && end - at >= this.#length) {
        const message = new Uint8Array(bytes.buffer, bytes.byteOffset + at, this.#length);
        at += this.#length;
        this.#prefixBytes = 0;
        deliver(this.#decoded(message));
        continue;
      }
      const taken = Math.min(end - at, this.#length - this.#have);
      this.#gather(bytes, at, taken);
      at += taken;
      if (this.#have < this.#length) return;
      const message = this.#gathered.subarray(0, this.#length);
      this.drop();
      deliver(this.#decoded(message));
    }
  }

  /** Discards the partial message. */
  drop(): void {
    this.#options.retain(-this.#gathered.length);
    this.#gathered = nothing;
    this.#have = 0;
    this.#prefixBytes = 0;
  }

  #begin(prefix: Uint8Array, at: number): void {
    const flag = prefix[at] as number;
    if (flag > 1) {
      throw new StatusError(Code.internal, `grpc: received unexpected payload format ${flag}`);
    }
    this.#isCompressed = flag === 1;
    this.#length = uint32At(prefix, at + 1);
    if (this.#length > this.#options.bytesMax) {
      throw messageTooLarge(this.#length, this.#options.bytesMax);
    }
    if (this.#isCompressed && this.#options.encoding === 'identity') {
      const message = 'grpc: compressed flag set with identity or empty encoding';
      throw new StatusError(Code.internal, message);
    }
  }

  #gather(bytes: Buffer, at: number, length: number): void {
    if (length === 0) return;
    const needed = this.#have + length;
    const capacity = this.#gathered.length;
    const fits =
      needed <= capacity ||
      this.#grow(needed * FAST_GROWTH.factor, FAST_GROWTH.share) ||
      this.#grow(Math.max(capacity * 2, needed), 1);
    if (!fits) throw tooMuchBuffered();
    this.#gathered.set(bytes.subarray(at, at + length), this.#have);
    this.#have = needed;
  }

  #grow(wanted: number, share: number): boolean {
    const capacity = Math.min(this.#length, Math.max(FIRST_CAPACITY_BYTES, wanted));
    if (!this.#options.retain(capacity - this.#gathered.length, share)) return false;
    const larger = uninitializedBytes(capacity);
    larger.set(this.#gathered.subarray(0, this.#have));
    this.#gathered = larger;
    return true;
  }

  /** The size limit also applies to the decompressed message. */
  #decoded(message: Uint8Array): Uint8Array {
    if (!this.#isCompressed) return message;
    const { bytesMax } = this.#options;
    try {
      const unpacked = gunzipSync(message, { maxOutputLength: bytesMax });
      return new Uint8Array(unpacked.buffer, unpacked.byteOffset, unpacked.length);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') {
        const words = `grpc: received message after decompression larger than max ${bytesMax}`;
        throw endedFor('request-too-large', new StatusError(Code.resourceExhausted, words));
      }
      const words = `grpc: failed to decompress the received message: ${(error as Error).message}`;
      throw new StatusError(Code.internal, words);
    }
  }
}

/** Returns the prefix of an uncompressed message in a scratch buffer. */
export function messagePrefix(length: number): Uint8Array {
  writeMessagePrefix(prefixScratch, length);
  return prefixScratch;
}

/** Writes the prefix of an uncompressed message at the start of `into`. */
export function writeMessagePrefix(into: Uint8Array, length: number): void {
  into[0] = 0;
  into[1] = length >>> 24;
  into[2] = length >>> 16;
  into[3] = length >>> 8;
  into[4] = length;
}

/**
 * Returns, in a scratch buffer, the prefix of an uncompressed message and its first `headBytes`.
 * Another `restBytes` follow.
 */
export function messageStart(head: Uint8Array, headBytes: number, restBytes: number): Uint8Array {
  const length = headBytes + restBytes;
  if (headBytes === 0) return messagePrefix(length);
  const bytes = MESSAGE_PREFIX_BYTES + headBytes;
  if (bytes > startScratch.length) startScratch = new Uint8Array(2 * bytes);
  writeMessagePrefix(startScratch, length);
  for (let i = 0; i < headBytes; i++) startScratch[MESSAGE_PREFIX_BYTES + i] = head[i] as number;
  return startScratch;
}

const prefixScratch = new Uint8Array(MESSAGE_PREFIX_BYTES);
let startScratch = new Uint8Array(128);
const nothing = new Uint8Array(0);

export function tooMuchBuffered(): StatusError {
  const words = 'grpc: too many bytes of unfinished requests on one connection';
  return endedFor('request-memory', new StatusError(Code.resourceExhausted, words));
}

/** gRPC-Go's error for a method that takes one request and received no message. */
export function noRequest(): StatusError {
  const words = 'cardinality violation: received no request message from non-client-streaming RPC';
  return new StatusError(Code.internal, words);
}

/** gRPC-Go reads a unary request through another code path, which sets no status code. */
export function noUnaryRequest(): StatusError {
  return new StatusError(Code.unknown, 'EOF');
}

export function truncatedUnaryRequest(): StatusError {
  return new StatusError(Code.unknown, 'unexpected EOF');
}

export function multipleRequests(): StatusError {
  const words =
    'cardinality violation: received multiple request messages for non-client-streaming RPC';
  return new StatusError(Code.internal, words);
}
