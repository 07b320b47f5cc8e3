const utf8Mark = [0xef, 0xbb, 0xbf];

/** Matches what YAML forbids: anything but printable characters, tabs and line endings. */
const unprintable = /[^\t\n\r -~\u0085\u00a0-\ufefe\uff00-\ufffd\u{10000}-\u{10ffff}]/u;

/**
 * Decodes a text file: UTF-8 with or without a byte order mark, or UTF-16 with one. Line endings
 * become line feeds. Any other encoding is rejected, because a path with a replaced letter
 * would name a different file. The error message is meant to follow the file name.
 */
export function decodeText(bytes: Uint8Array): string {
  const text = decode(bytes);
  const found = unprintable.exec(text);
  if (found !== null) {
    const code = (found[0].codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
    const line = text.slice(0, found.index).split('\n').length;
    const hint = code === '0000' ? '; if the file was saved as UTF-16, save it as UTF-8' : '';
    throw new Error(`line ${line}: control character U+${code}${hint}`);
  }
  return text.replace(/\r\n?/g, '\n');
}

/**
 * Converts a PEM file saved with a byte order mark to plain bytes. Only the mark is used to detect
 * the encoding, because comments between certificates may be in any encoding.
 */
export function plainPem(bytes: Uint8Array): Buffer {
  if (utf16Of(bytes) !== undefined) return Buffer.from(decodeText(bytes));
  return Buffer.from(startsWith(bytes, utf8Mark) ? bytes.subarray(utf8Mark.length) : bytes);
}

function decode(bytes: Uint8Array): string {
  const encoding = utf16Of(bytes) ?? 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`it is not ${encoding.toUpperCase()} text: save the file as UTF-8`);
  }
}

function utf16Of(bytes: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (startsWith(bytes, [0xff, 0xfe])) return 'utf-16le';
  return startsWith(bytes, [0xfe, 0xff]) ? 'utf-16be' : undefined;
}

function startsWith(bytes: Uint8Array, mark: readonly number[]): boolean {
  return mark.every((byte, at) => bytes[at] === byte);
}
