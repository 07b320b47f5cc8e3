const utf8Mark = [0xef, 0xbb, 0xbf];
/** The character that a decoder substitutes for invalid UTF-8. A valid file may contain it too. */
const replacement = '\ufffd';
const replacementBytes = Buffer.from(replacement);

/** Matches what YAML forbids: anything but printable characters, tabs and line endings. */
const unprintable = /[^\t\n\r -~\u0085\u00a0-\ufefe\uff00-\ufffd\u{10000}-\u{10ffff}]/u;

/**
 * Decodes a text file: UTF-8 with or without a byte order mark, or UTF-16 with one. Line endings
 * become line feeds. Any other encoding is rejected with its position, because a path with a
 * replaced letter would name a different file. The error message is meant to follow the file name.
 */
export function decodeText(bytes: Uint8Array): string {
  const text = decode(bytes);
  const found = unprintable.exec(text);
  if (found !== null) {
    const code = (found[0].codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
    const hint = code === '0000' ? '; if the file was saved as UTF-16, save it as UTF-8' : '';
    throw new Error(`line ${lineAt(text, found.index)}: control character U+${code}${hint}`);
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
  const encoding = utf16Of(bytes);
  if (encoding === undefined) {
    const text = new TextDecoder().decode(bytes);
    checkUtf8(bytes, text);
    return text;
  }
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error('the file begins as UTF-16 and is cut off or damaged; save it as UTF-8');
  }
}

function utf16Of(bytes: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if (startsWith(bytes, [0xff, 0xfe])) return 'utf-16le';
  return startsWith(bytes, [0xfe, 0xff]) ? 'utf-16be' : undefined;
}

function startsWith(bytes: Uint8Array, mark: readonly number[]): boolean {
  return mark.every((byte, at) => bytes[at] === byte);
}

/** Throws on invalid UTF-8. `text` is the decoded bytes, with replacement characters. */
function checkUtf8(bytes: Uint8Array, text: string): void {
  let offset = startsWith(bytes, utf8Mark) ? utf8Mark.length : 0;
  let read = 0;
  for (;;) {
    const at = text.indexOf(replacement, read);
    if (at < 0) return;
    offset += Buffer.byteLength(text.slice(read, at));
    const isInTheFile = replacementBytes.equals(bytes.subarray(offset, offset + 3));
    if (!isInTheFile) {
      const column = offset - (bytes.subarray(0, offset).lastIndexOf(0x0a) + 1) + 1;
      const byte = (bytes[offset] ?? 0).toString(16).padStart(2, '0');
      // ASCII text in UTF-16 has a zero in every second byte; Latin-1 text has no zeros.
      const encoding = bytes.includes(0) ? 'UTF-16' : 'Latin-1';
      throw new Error(
        `line ${lineAt(text, at)}, byte ${column}: 0x${byte} is not UTF-8; ` +
          `the file was saved in another encoding such as ${encoding}: save it as UTF-8`,
      );
    }
    offset += 3;
    read = at + 1;
  }
}

function lineAt(text: string, at: number): number {
  return text.slice(0, at).split('\n').length;
}
