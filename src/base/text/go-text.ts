/** Text as Go's fmt and strconv packages write and read it. */

const escapes: Readonly<Record<string, string>> = {
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '"': '\\"',
  '\\': '\\\\',
};
const isPrintable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;
/** Matches the characters that `textOf` uses for invalid UTF-8 bytes. */
const strayByte = /^[\udc80-\udcff]$/;

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Decodes bytes so that `bytesOf` can restore them exactly. Each invalid UTF-8 byte becomes a lone
 * surrogate, as with Python's surrogateescape.
 */
export function textOf(bytes: Uint8Array): string {
  try {
    return utf8.decode(bytes);
  } catch {
    return decodeInChunks(bytes);
  }
}

export function bytesOf(text: string): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  const fragments = text.match(/[\udc80-\udcff]|[^\udc80-\udcff]+|./gsu) ?? [];
  return Buffer.concat(
    fragments.map((fragment) =>
      strayByte.test(fragment) ? Buffer.of(fragment.charCodeAt(0) - 0xdc00) : Buffer.from(fragment),
    ),
  );
}

/** Go's `%q`: quotes the value and escapes unprintable characters. */
export function quoted(value: Uint8Array | string): string {
  const text = typeof value === 'string' ? value : textOf(value);
  return `"${Array.from(text, quotedCharacter).join('')}"`;
}

function quotedCharacter(character: string): string {
  const escaped = escapes[character];
  if (escaped !== undefined) return escaped;
  const code = character.codePointAt(0) ?? 0;
  if (strayByte.test(character)) return `\\x${(code - 0xdc00).toString(16)}`;
  if (isPrintable.test(character)) return character;
  if (code < 0x80) return `\\x${code.toString(16).padStart(2, '0')}`;
  if (code < 0x1_0000) return `\\u${code.toString(16).padStart(4, '0')}`;
  return `\\U${code.toString(16).padStart(8, '0')}`;
}

const simpleEscapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
  '"': '"',
  '\\': '\\',
};
const quotedText = /^"(?:[^"\\\n]|\\.)*"/;

/** Parses a leading quoted string into its value and source length; undefined if invalid. */
export function unquote(
  text: string,
): { readonly value: string; readonly length: number } | undefined {
  const found = quotedText.exec(text)?.[0];
  if (found === undefined) return undefined;
  const pattern = /\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-7]{3})|(.))/g;
  let isValid = true;
  const bytes = Buffer.concat(
    splitAround(found.slice(1, -1), pattern).map((part) => {
      if (typeof part === 'string') return bytesOf(part);
      const [, hex, short, long, octal, simple = ''] = part;
      if (hex !== undefined) return Buffer.of(Number.parseInt(hex, 16));
      if (octal !== undefined) return Buffer.of(Number.parseInt(octal, 8) & 0xff);
      const point = short ?? long;
      if (point !== undefined) return Buffer.from(characterOf(Number.parseInt(point, 16)));
      const value = simpleEscapes[simple];
      isValid &&= value !== undefined;
      return Buffer.from(value ?? '');
    }),
  );
  return isValid ? { value: textOf(bytes), length: found.length } : undefined;
}

function characterOf(point: number): string {
  return point > 0x10_ffff ? '\ufffd' : String.fromCodePoint(point).toWellFormed();
}

/** Splits text into matches and the strings between them, in order. */
function splitAround(text: string, pattern: RegExp): (string | RegExpExecArray)[] {
  const parts: (string | RegExpExecArray)[] = [];
  let at = 0;
  for (const match of text.matchAll(pattern)) {
    parts.push(text.slice(at, match.index), match);
    at = match.index + match[0].length;
  }
  return [...parts, text.slice(at)];
}

/** `strconv.ParseInt` and `ParseUint`, including their error messages. */
export function parseInteger(
  text: string,
  base: 10 | 16,
  kind: 'Int' | 'Uint',
): { readonly value: bigint } | { readonly error: string } {
  const digits = base === 16 ? /^[0-9a-fA-F]+$/ : /^[0-9]+$/;
  const refused = (why: string) => ({
    error: `strconv.Parse${kind}: parsing ${quoted(text)}: ${why}`,
  });
  const unsigned = kind === 'Int' ? text.replace(/^[+-]/, '') : text;
  if (!digits.test(unsigned)) return refused('invalid syntax');
  const magnitude = BigInt(base === 16 ? `0x${unsigned}` : unsigned);
  const value = text.startsWith('-') ? -magnitude : magnitude;
  const fits = kind === 'Int' ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value);
  return fits === value ? { value } : refused('value out of range');
}

function decodeInChunks(bytes: Uint8Array): string {
  let text = '';
  let at = 0;
  while (at < bytes.length) {
    const length = characterLength(bytes, at);
    if (length === 0) {
      text += String.fromCharCode(0xdc00 + (bytes[at] ?? 0));
      at += 1;
    } else {
      text += utf8.decode(bytes.subarray(at, at + length));
      at += length;
    }
  }
  return text;
}

/** The byte length of the UTF-8 character at this offset; 0 if it is invalid. */
function characterLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at] ?? 0;
  const length = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (length <= 1) return length;
  try {
    utf8.decode(bytes.subarray(at, at + length));
    return at + length <= bytes.length ? length : 0;
  } catch {
    return 0;
  }
}
