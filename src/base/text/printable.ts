/**
 * Control characters and text-direction overrides. They can make a terminal clear its screen,
 * change its title or overwrite a line, and make a log viewer show misleading text. C1 (U+0080 to
 * U+009F) is the eight-bit form of the same escape sequences.
 */
const obeyed = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;
const obeyedInLines = /[^\P{Cc}\n]|[\u2028-\u202e\u2066-\u2069]/gu;
const short: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Escapes untrusted text so that it is safe to display on one line. */
export function printable(text: string): string {
  return text.replace(obeyed, escaped);
}

/** Like `printable`, but keeps line breaks, for example in a parser's error excerpt. */
export function printableLines(text: string): string {
  return text.replace(obeyedInLines, escaped);
}

/** Escapes a line of JSON without changing its value. JSON itself only escapes below U+0020. */
export function printableJson(line: string): string {
  return line.replace(obeyedInLines, unicode);
}

function escaped(character: string): string {
  return short[character] ?? unicode(character);
}

function unicode(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
