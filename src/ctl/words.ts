import { exitCodes, Failure } from './failure.ts';
import { unquote } from './go-text.ts';

const word = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*[^'"\s]?/g;

/** Splits an input line of `txn` or `watch -i` into words; quoted words may contain spaces. */
export function wordsOf(line: string): string[] {
  return (line.match(word) ?? []).map((found) => {
    if (found.startsWith("'")) return found.slice(1, -1);
    if (!found.startsWith('"')) return found;
    const text = unquote(found);
    if (text === undefined) throw new Failure(exitCodes.invalidInput, `bad quoted text: ${found}`);
    return text.value;
  });
}
