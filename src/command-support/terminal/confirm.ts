import { openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { isatty, ReadStream } from 'node:tty';
import { badArguments } from '../failure.ts';

/**
 * Asks a question at the terminal, even if standard input is a pipe. Throws if there is no
 * terminal.
 */
export async function confirm(question: string, stop: AbortSignal): Promise<boolean> {
  const input = terminalInput();
  if (input === undefined) throw badArguments('there is no terminal to ask at: give --yes');
  try {
    process.stderr.write(`${question} [y/N] `);
    // The terminal stays in its line mode, where Ctrl-C is a signal.
    for await (const line of createInterface({ input, terminal: false, signal: stop })) {
      return /^y(es)?$/i.test(line.trim());
    }
    return false;
  } finally {
    input.destroy();
  }
}

function terminalInput(): ReadStream | undefined {
  if (isatty(0)) return process.stdin;
  try {
    return isatty(2) ? new ReadStream(openSync('/dev/tty', 'r')) : undefined;
  } catch {
    return undefined;
  }
}
