/** Reads standard input: whole, line by line, or without echo. */
import { readSync } from 'node:fs';
import { isatty, ReadStream } from 'node:tty';
import { textOf, unquote } from '../../base/text/go-text.ts';
import { exitCodes, Failure } from '../failure.ts';
import { processOutput } from './output.ts';

export type Input = {
  readonly all: () => Uint8Array;
  /** The next line without its newline; undefined after the last complete line. */
  readonly line: () => string | undefined;
  /** The first word of the next line, even if that line has no newline. */
  readonly word: () => string;
  /** Prompts on standard output and reads the reply without echo. */
  readonly secret: (prompt: string) => Promise<string>;
};

const waitMs = 10;

export const processInput: Input = {
  all: readAll,
  line: () => readLine().line,
  word: () => readLine().text.trim().split(/\s/)[0] ?? '',
  async secret(prompt) {
    processOutput.raw(prompt);
    const text = isatty(0) ? await readUnseen() : readLine().text;
    processOutput.raw('\n');
    return text.trim();
  },
};

const chunkBytes = 64 * 1024;

function readAll(): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (;;) {
    const chunk = Buffer.allocUnsafe(chunkBytes);
    const count = readInto(chunk);
    if (count === 0) return Buffer.concat(chunks);
    chunks.push(chunk.subarray(0, count));
  }
}

type Read = { readonly line: string | undefined; readonly text: string };

/** Reads one byte at a time, because the remaining input may be meant for a child process. */
function readLine(): Read {
  const bytes: number[] = [];
  const one = Buffer.alloc(1);
  for (;;) {
    const isEnd = readInto(one) === 0;
    if (isEnd || one[0] === 0x0a) {
      const text = textOf(Buffer.from(bytes));
      return { line: isEnd ? undefined : text, text };
    }
    bytes.push(one[0] ?? 0);
  }
}

/** Blocks even if standard input is non-blocking. Returns 0 at end of input. */
function readInto(into: Buffer): number {
  for (;;) {
    try {
      return readSync(0, into);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EOF') return 0;
      if (code !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, waitMs);
    }
  }
}

const keys = { interrupt: '\x03', end: '\x04', backspace: '\x7f' };
const interruptedExitCode = 130;

let terminal: ReadStream | undefined;
/** Input that was typed ahead of its prompt. */
let typedAhead = '';

/** Reads in raw mode, where the terminal neither echoes nor handles Ctrl-C. */
async function readUnseen(): Promise<string> {
  terminal ??= new ReadStream(0).setEncoding('utf8');
  terminal.setRawMode(true);
  terminal.resume();
  let text = '';
  try {
    for (;;) {
      const [key = '', ...behind] = typedAhead || (await nextKeys(terminal));
      typedAhead = behind.join('');
      if (key === keys.interrupt) process.exit(interruptedExitCode);
      if (key === '' || key === '\r' || key === '\n' || key === keys.end) return text;
      text = key === keys.backspace ? Array.from(text).slice(0, -1).join('') : text + key;
    }
  } finally {
    terminal.setRawMode(false);
    terminal.pause();
  }
}

/** Empty when the terminal is gone. */
function nextKeys(from: ReadStream): Promise<string> {
  return new Promise((resolve) => {
    const end = (): void => take('');
    const take = (typed: string): void => {
      from.off('data', take).off('end', end);
      resolve(typed);
    };
    from.on('data', take).on('end', end);
  });
}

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
