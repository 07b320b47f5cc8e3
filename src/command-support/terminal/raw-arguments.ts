import { readFileSync } from 'node:fs';
import { textOf } from '../../base/text/go-text.ts';

/** The character that Node.js substitutes for invalid UTF-8. */
const lost = '\ufffd';

/**
 * Recovers the exact bytes of the arguments, since keys may contain any byte. Returns them
 * unchanged if the system does not expose the raw command line.
 */
export function rawArguments(argv: readonly string[]): readonly string[] {
  if (!argv.some((argument) => argument.includes(lost))) return argv;
  try {
    return lastArguments(readFileSync('/proc/self/cmdline'), argv.length);
  } catch {
    return argv;
  }
}

/** Splits a NUL-terminated command line, skipping the program and Node's own options. */
export function lastArguments(commandLine: Uint8Array, count: number): readonly string[] {
  const all: string[] = [];
  for (let at = 0; at < commandLine.length; ) {
    const end = commandLine.indexOf(0, at);
    const next = end === -1 ? commandLine.length : end;
    all.push(textOf(commandLine.subarray(at, next)));
    at = next + 1;
  }
  return all.slice(all.length - count);
}
