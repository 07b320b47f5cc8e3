/**
 * The text in at most `max` characters. A longer text is cut between words, and ends with `...`.
 */
export function shortened(text: string, max: number): string {
  return text.length <= max ? text : cut(text, max - 3);
}

/** Like `shortened`, but `max` counts UTF-8 bytes. */
export function shortenedToBytes(text: string, max: number): string {
  const fitting = (bytes: number) => new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read;
  return fitting(max) === text.length ? text : cut(text, fitting(max - 3));
}

/** Keeps at most `kept` characters before the `...`. */
function cut(text: string, kept: number): string {
  const space = text.lastIndexOf(' ', kept - 1);
  // A very long word is cut in the middle, because little text would be left otherwise.
  return space > (kept + 3) / 2
    ? `${text.slice(0, space)} ...`
    : `${text.slice(0, kept).toWellFormed()}...`;
}
