/*
 * The subset of DER (X.690) that certificates and revocation lists need.
 *
 *   value = tag, one byte | length | content
 *   length = below 0x80 one byte, else 0x80 + n and n bytes, big endian
 */
const constructed = 0x20;
export const derTag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  objectId: 0x06,
  utf8String: 0x0c,
  numericString: 0x12,
  printableString: 0x13,
  t61String: 0x14,
  ia5String: 0x16,
  sequence: 0x10 | constructed,
  set: 0x11 | constructed,
  utcTime: 0x17,
  generalizedTime: 0x18,
  bmpString: 0x1e,
} as const;

/** A context-specific tag, such as `[0] EXPLICIT`. */
export function contextTag(number: number, isConstructed: boolean): number {
  return 0x80 | number | (isConstructed ? constructed : 0);
}

export function der(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(contents);
  if (content.length < 0x80) return Buffer.concat([Buffer.of(tag, content.length), content]);
  const length: number[] = [];
  for (let rest = content.length; rest > 0; rest >>>= 8) length.unshift(rest & 0xff);
  return Buffer.concat([Buffer.of(tag, 0x80 | length.length, ...length), content]);
}

/** Encodes an object identifier such as `1.2.840.10045.4.3.2`. */
export function derObjectId(text: string): Buffer {
  const [first = 0, second = 0, ...arcs] = text.split('.').map(Number);
  const bytes: number[] = [40 * first + second];
  for (const arc of arcs) {
    const groups = [arc & 0x7f];
    for (let rest = arc >>> 7; rest > 0; rest >>>= 7) groups.unshift(0x80 | (rest & 0x7f));
    bytes.push(...groups);
  }
  return der(derTag.objectId, Buffer.from(bytes));
}

/** An unsigned number of any size. */
export function derInteger(bytes: Uint8Array): Buffer {
  let start = 0;
  while (start < bytes.length - 1 && bytes[start] === 0) start += 1;
  const digits = bytes.subarray(start);
  const isNegative = ((digits[0] ?? 0) & 0x80) !== 0;
  return der(derTag.integer, isNegative ? Buffer.concat([Buffer.of(0), digits]) : digits);
}

/** UTCTime up to 2049, GeneralizedTime from then on, as RFC 5280 (4.1.2.5) asks for. */
export function derTime(time: Date): Buffer {
  const digits = `${time.toISOString().replace(/[-:T]|\.\d+Z/g, '')}Z`;
  const isShort = time.getUTCFullYear() < 2050;
  const tag = isShort ? derTag.utcTime : derTag.generalizedTime;
  return der(tag, Buffer.from(isShort ? digits.slice(2) : digits, 'latin1'));
}

export type DerValue = {
  readonly tag: number;
  readonly content: Buffer;
  /** The tag, the length and the content. */
  readonly whole: Buffer;
};

/**
 * Reads consecutive values, and accepts only their shortest encoding, as Go does. Every method
 * throws `x509: malformed WHAT` if the next value is cut off or of another type.
 */
export class DerReader {
  readonly #what: string;
  #rest: Buffer;

  constructor(bytes: Buffer, what: string) {
    this.#rest = bytes;
    this.#what = what;
  }

  get isEmpty(): boolean {
    return this.#rest.length === 0;
  }

  /** Whether the next value has this tag. */
  has(tag: number): boolean {
    return this.#rest[0] === tag;
  }

  /** Reads a value of any type, or of the given one. */
  next(wanted?: number): DerValue {
    const bytes = this.#rest;
    const [tag = 0, first = 0] = bytes;
    const count = first < 0x80 ? 0 : first & 0x7f;
    const start = 2 + count;
    this.require((tag & 0x1f) !== 0x1f && first !== 0x80 && count <= 4 && start <= bytes.length);
    const length = count === 0 ? first : bytes.readUIntBE(2, count);
    this.require(count === 0 || (length >= 0x80 && bytes[2] !== 0));
    this.require(start + length <= bytes.length && tag === (wanted ?? tag));
    const whole = bytes.subarray(0, start + length);
    this.#rest = bytes.subarray(whole.length);
    return { tag, content: whole.subarray(start), whole };
  }

  /** Reads a constructed value and returns a reader of its content. */
  enter(tag: number = derTag.sequence, what = this.#what): DerReader {
    return new DerReader(this.next(tag).content, what);
  }

  /** Calls `read` until no value is left. */
  all<T>(read: (from: DerReader) => T): T[] {
    const found: T[] = [];
    while (!this.isEmpty) found.push(read(this));
    return found;
  }

  boolean(): boolean {
    const { content } = this.next(derTag.boolean);
    this.require(content.length === 1 && (content[0] === 0 || content[0] === 0xff));
    return content[0] !== 0;
  }

  integer(tag: number = derTag.integer): bigint {
    const { content } = this.next(tag);
    const head = content.length > 1 ? content.readUInt16BE(0) >>> 7 : undefined;
    this.require(content.length > 0 && head !== 0 && head !== 0x1ff);
    return BigInt.asIntN(8 * content.length, BigInt(`0x${content.toString('hex')}`));
  }

  /** An integer that fits in Go's `int`. */
  smallInteger(tag: number = derTag.integer): number {
    const value = this.integer(tag);
    this.require(BigInt.asIntN(64, value) === value);
    return Number(value);
  }

  /** A bit string: its bytes, and the number of unused bits in the last one. */
  bits(): { readonly bytes: Buffer; readonly unused: number } {
    const { content } = this.next(derTag.bitString);
    const [unused = 8] = content;
    const last = content.length > 1 ? (content.at(-1) as number) : 0xff;
    this.require(unused < 8 && (last & ((1 << unused) - 1)) === 0);
    return { bytes: content.subarray(1), unused };
  }

  /** An object identifier such as `2.5.4.3`. */
  objectId(): string {
    const { content } = this.next(derTag.objectId);
    this.require((content.at(-1) ?? 0x80) < 0x80);
    const arcs: number[] = [];
    let arc = 0;
    for (const byte of content) {
      this.require(arc < 2 ** 24 && (arc > 0 || byte !== 0x80));
      arc = arc * 0x80 + (byte & 0x7f);
      if (byte >= 0x80) continue;
      const top = Math.min(2, Math.floor(arc / 40));
      arcs.push(...(arcs.length === 0 ? [top, arc - 40 * top] : [arc]));
      arc = 0;
    }
    return arcs.join('.');
  }

  /** A UTCTime or GeneralizedTime, in Unix milliseconds. */
  time(): number {
    const isShort = this.has(derTag.utcTime);
    const text = this.next(isShort ? undefined : derTag.generalizedTime).content.toString('latin1');
    const century = text < '50' ? '20' : '19';
    const full = isShort ? century + text.replace(/^\d{10}(?!\d)/, '$&00') : text;
    const [, y, month, d, h, m, s, zone = ''] = timeText.exec(full) ?? [];
    const local = `${y}-${month}-${d}T${h}:${m}:${s}`;
    // A date that does not exist, such as 30 February, is parsed as another day, and so fails this
    // comparison.
    this.require(new Date(`${local}Z`).toJSON()?.startsWith(local) === true);
    return Date.parse(local + zone.replace(/\d\d$/, ':$&'));
  }

  require(isRight: boolean): void {
    if (!isRight) throw new Error(`x509: malformed ${this.#what}`);
  }
}

const timeText = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(Z|[+-](?!0000)(?:[01]\d|2[0-3])[0-5]\d)$/;

/** Parses consecutive DER values. Throws if one is malformed. */
export function readDer(bytes: Buffer): readonly DerValue[] {
  return new DerReader(bytes, 'DER').all((from) => from.next());
}
