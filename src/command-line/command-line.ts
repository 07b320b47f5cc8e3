/**
 * Parses command lines as cobra does: flags may appear anywhere, a command may be shortened to a
 * unique prefix, and `--` ends the flags.
 */
import { quoted } from '../base/text/go-text.ts';
import type { Flag } from './flag-values.ts';
import { type Arguments, helpFlag, readFlags } from './read-flags.ts';

/** What the parser and the help know of a command. `Self` is the program's own type of command. */
export type CommandSyntax<Self> = {
  readonly name: string;
  /** One line for lists of commands. */
  readonly about: string;
  /** The heading under which the command is listed. */
  readonly group?: string;
  /** What may follow the name, for the help text. */
  readonly usage?: string;
  readonly details?: string;
  readonly flags?: readonly Flag[];
  /** Subcommands, which inherit this command's flags. */
  readonly commands?: readonly Self[];
};

export interface AnyCommand extends CommandSyntax<AnyCommand> {}

export type CommandLine<C = AnyCommand> = {
  readonly kind: 'command';
  readonly path: readonly C[];
} & Arguments;

/** A parse error and the command it belongs to. */
export type ParseError = {
  readonly kind: 'parse-error';
  readonly path: readonly AnyCommand[];
  readonly message: string;
  /** An unknown command has no usage text to show. */
  readonly isUnknownCommand: boolean;
};

/** The flags accepted by the last command of `path`. */
export function flagsOf(path: readonly AnyCommand[]): readonly Flag[] {
  return path.flatMap((command) => command.flags ?? []);
}

export function readCommandLine<C extends CommandSyntax<C>>(
  root: C,
  argv: readonly string[],
): CommandLine<C> | ParseError {
  const { path, rest } = findCommand(root, argv);
  const command = path.at(-1) ?? root;
  const { problem, ...read } = readFlags(flagsOf(path), rest);
  const parseError = (message: string, isUnknownCommand: boolean): ParseError => ({
    kind: 'parse-error',
    path,
    message,
    isUnknownCommand,
  });
  const word = read.args[0];
  if (command === root && word !== undefined) {
    const text = `unknown command ${quoted(word)} for ${quoted(root.name)}`;
    return parseError(text + suggestions(root, word), true);
  }
  if (problem !== undefined) return parseError(problem.message, false);
  return { kind: 'command', path, ...read };
}

/** Removes the command names from the arguments and leaves the rest unchanged. */
function findCommand<C extends CommandSyntax<C>>(root: C, argv: readonly string[]) {
  const path = [root];
  const rest = [...argv];
  for (let at = 0; at < rest.length; at += 1) {
    const argument = rest[at] ?? '';
    if (argument === '--') break;
    if (/^-./.test(argument)) {
      // A subcommand's flag may come before the subcommand's name, where the flag is not known yet.
      // It is then assumed to take a value, unless the next word is a command.
      const isBeforeCommand = nextCommand(path.at(-1) ?? root, rest[at + 1] ?? '') !== undefined;
      if (takesNextArgument(flagsOf(path), argument) ?? !isBeforeCommand) at += 1;
      continue;
    }
    const next = nextCommand(path.at(-1) ?? root, argument);
    if (next === undefined) break;
    path.push(next);
    rest.splice(at, 1);
    at -= 1;
  }
  return { path, rest };
}

function nextCommand<C extends CommandSyntax<C>>(
  { commands = [] }: C,
  word: string,
): C | undefined {
  const exact = commands.find(({ name }) => name === word);
  if (exact !== undefined || word === '') return exact;
  const begun = commands.filter(({ name }) => name.startsWith(word));
  return begun.length === 1 ? begun[0] : undefined;
}

/** Whether the next argument is this flag's value. Undefined for an unknown flag. */
function takesNextArgument(flags: readonly Flag[], argument: string): boolean | undefined {
  if (!/^(--[^=]+|-.)$/s.test(argument)) return false;
  const flag = [helpFlag, ...flags].find(
    ({ name, short }) => argument === `--${name}` || argument === `-${short}`,
  );
  return flag === undefined ? undefined : flag.type !== 'bool';
}

/** Suggests commands that start with the word or are within two edits of it. */
function suggestions({ commands = [] }: AnyCommand, word: string): string {
  const near = commands
    .map(({ name }) => name)
    .filter((name) => distance(name, word.toLowerCase()) <= 2 || name.startsWith(word));
  return near.length === 0 ? '' : `\n\nDid you mean this?\n${near.map((n) => `\t${n}\n`).join('')}`;
}

/** The edit distance between two words. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i += 1) {
    const next = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const change = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(change, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row.at(-1) ?? 0;
}
