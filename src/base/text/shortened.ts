/** The text in at most `max` characters. A longer one is cut between words, and ends with `...`. */
export function shortened(text: string, max: number): string {
  if (text.length <= max) return text;
  const space = text.lastIndexOf(' ', max - 4);
  // A very long word is cut all the same, or little would be left.
  return space > max / 2
    ? `${text.slice(0, space)} ...`
    : `${text.slice(0, max - 3).toWellFormed()}...`;
}
