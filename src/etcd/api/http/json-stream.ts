import { isAscii } from 'node:buffer';
import { latin1Text } from '../../../base/bytes.ts';
import { Code, StatusError } from '../../../proto/errors.ts';
import { messageTooLarge } from '../../transport/status.ts';

/** The characters that end a run of plain text in a string. */
const stringStops = /["\\]/g;

/** Returns the first value of a whole body, or undefined if it has none. */
export function firstValue(body: Uint8Array, bytesMax: number): string | undefined {
  const splitter = new JsonSplitter(bytesMax);
  for (const value of splitter.push(body)) return value;
  for (const value of splitter.finish()) return value;
  return undefined;
}

/**
 * Splits a request body into JSON values as they arrive, because a watch may send several requests,
 * with or without whitespace between them. Only objects are accepted; their content is not
 * validated.
 */
export class JsonSplitter {
  readonly #bytesMax: number;
  /** Created at the first byte beyond ASCII, because it costs as much as a short request. */
  #decoder: InstanceType<typeof TextDecoder> | undefined;
  #hasBegun = false;
  /** The chunks of an incomplete value. Each chunk is scanned only once. */
  #begun: string[] = [];
  #begunLength = 0;
  #depth = 0;
  #inString = false;
  #escaped = false;

  /** A value of more than `bytesMax` characters is refused, so that memory stays bounded. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The characters of the incomplete value. */
  get heldLength(): number {
    return this.#begunLength;
  }

  /**
   * Yields the values that this chunk completes. It is lazy, so values ahead of a syntax error are
   * still delivered. The caller must consume them all before the next push.
   */
  push(chunk: Uint8Array): Iterable<string> {
    return this.#take(this.#decode(chunk));
  }

  #decode(chunk: Uint8Array): string {
    // Only a byte order mark at the very start is dropped.
    if (!isAscii(chunk)) this.#decoder ??= new TextDecoder('utf-8', { ignoreBOM: this.#hasBegun });
    this.#hasBegun ||= chunk.length > 0;
    return this.#decoder?.decode(chunk, { stream: true }) ?? latin1Text(chunk);
  }

  /** Ends the input. Throws if a value is incomplete. */
  *finish(): Iterable<string> {
    yield* this.#take(this.#decoder?.decode() ?? '');
    if (this.#begun.join('').trim() !== '')
      throw new StatusError(Code.invalidArgument, 'unexpected EOF');
  }

  *#take(text: string): Iterable<string> {
    let from = 0;
    for (let at = 0; at < text.length; ) {
      if (this.#inString && !this.#escaped) {
        // Skips to the next quote or backslash, because most of a request is base64.
        stringStops.lastIndex = at;
        if (!stringStops.test(text)) break;
        at = stringStops.lastIndex - 1;
      }
      const isComplete = this.#step(text.charCodeAt(at++));
      if (!isComplete) continue;
      this.#begun.push(text.slice(from, at));
      const value = this.#begun.join('');
      this.#begun = [];
      this.#begunLength = 0;
      from = at;
      yield value;
    }
    this.#begun.push(text.slice(from));
    this.#begunLength += text.length - from;
    if (this.#begunLength > this.#bytesMax) {
      throw messageTooLarge(this.#begunLength, this.#bytesMax);
    }
  }

  #step(code: number): boolean {
    if (this.#inString) {
      if (this.#escaped) this.#escaped = false;
      else if (code === 0x5c) this.#escaped = true;
      else if (code === 0x22) this.#inString = false;
      return false;
    }
    switch (code) {
      case 0x22:
        this.#inString = true;
        this.#refuseOutside('"');
        return false;
      case 0x7b:
      case 0x5b:
        if (code === 0x5b) this.#refuseOutside('[');
        this.#depth++;
        return false;
      case 0x7d:
      case 0x5d:
        if (--this.#depth < 0) this.#refuseOutside(String.fromCharCode(code));
        return this.#depth === 0;
      case 0x20:
      case 0x09:
      case 0x0a:
      case 0x0d:
        return false;
      default:
        this.#refuseOutside(String.fromCharCode(code));
        return false;
    }
  }

  #refuseOutside(token: string): void {
    if (this.#depth > 0) return;
    const message = `proto: syntax error: unexpected token ${token}`;
    throw new StatusError(Code.invalidArgument, message);
  }
}
