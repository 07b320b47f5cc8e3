/** Byte strings: etcd compares keys bytewise everywhere, so these are the only comparisons used. */
const EMPTY = new Uint8Array(0);
const encoder = new TextEncoder();
/** A byte order mark is kept as part of the text, because two names may differ in nothing else. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export const emptyBytes: Uint8Array = EMPTY;

/** Up to this length a loop is faster than a call into the runtime. */
const loopBytesMax = 48;

/** Negative, zero or positive, as `a` sorts before, equal to or after `b`. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  if (length > loopBytesMax) return Buffer.compare(a, b);
  for (let i = 0; i < length; i++) {
    if (a[i] !== b[i]) return (a[i] as number) < (b[i] as number) ? -1 : 1;
  }
  return Math.sign(a.length - b.length);
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(parts);
}

/** Writes a safe integer as eight little-endian bytes, without making a bigint. */
export function writeU64(bytes: Buffer, at: number, value: number): void {
  bytes.writeUInt32LE(value >>> 0, at);
  bytes.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

export function sizeOf(parts: readonly Uint8Array[]): number {
  let size = 0;
  for (const part of parts) size += part.length;
  return size;
}

export function utf8Bytes(text: string): Uint8Array {
  return encoder.encode(text);
}

export function utf8Text(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** One character per byte: a lossless key for a Map, which also sorts as the bytes do. */
export function latin1Text(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
}

export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64');
}

/** The smallest key that sorts after `key`. */
export function afterKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Whether `key` sorts before the end of a range; an undefined end is open. */
export function isBefore(key: Uint8Array, end: Uint8Array | undefined): boolean {
  return end === undefined || compareBytes(key, end) < 0;
}

/** Sorts strings as Go does, by their UTF-8 bytes. */
export function sortedBytewise(texts: Iterable<string>): string[] {
  return [...texts].sort((a, b) => compareBytes(utf8Bytes(a), utf8Bytes(b)));
}

/** Reads a big-endian integer without allocating a view. */
export function uint32At(bytes: Uint8Array, at: number): number {
  const high = ((bytes[at] as number) << 24) | ((bytes[at + 1] as number) << 16);
  return (high | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number)) >>> 0;
}

/** The range end that covers all keys with the prefix; a single zero byte is etcd's open end. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  const at = prefix.findLastIndex((byte) => byte < 0xff);
  if (at === -1) return Uint8Array.of(0);
  const end = Buffer.from(prefix.subarray(0, at + 1));
  end[at] = (prefix[at] ?? 0) + 1;
  return end;
}

/** FNV-1a with a final mix, so that any of its 32 bits can select a slot of a hash table. */
export function hashBytes(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  return hash ^ (hash >>> 13);
}

/**
 * Allocates unpooled memory without zeroing it. The caller must overwrite every byte it exposes.
 */
export function uninitializedBytes(length: number): Uint8Array {
  const { buffer, byteOffset } = Buffer.allocUnsafeSlow(length);
  return new Uint8Array(buffer, byteOffset, length);
}
