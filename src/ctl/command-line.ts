/**
 * Parses command lines as cobra does: flags may appear anywhere, a command may be shortened to a
 * unique prefix, and `--` ends the flags.
 */
import type { Command, Flag } from './command.ts';
import { FlagValues } from './flag-values.ts';
import { quoted } from './go-text.ts';

export type CommandLine = {
  readonly kind: 'command';
  readonly path: readonly Command[];
  readonly args: readonly string[];
  readonly behindDashes: readonly string[] | undefined;
  readonly flags: FlagValues;
  readonly wantsHelp: boolean;
};

/** A parse error and the command it belongs to. */
export type Misread = {
  readonly kind: 'misread';
  readonly path: readonly Command[];
  readonly message: string;
  /** An unknown command has no usage text to show. */
  readonly isUnknownCommand: boolean;
};

const helpFlag: Flag = { name: 'help', short: 'h', type: 'bool', about: 'Shows this text' };

/** The flags accepted by the last command of `path`. */
export function flagsOf(path: readonly Command[]): readonly Flag[] {
  return path.flatMap((command) => command.flags ?? []);
}

export function readCommandLine(root: Command, argv: readonly string[]): CommandLine | Misread {
  const { path, rest } = findCommand(root, argv);
  const command = path.at(-1) ?? root;
  const flags = new FlagValues([helpFlag, ...flagsOf(path)]);
  const read = readFlags(flags, rest);
  const misread = (message: string, isUnknownCommand: boolean): Misread => ({
    kind: 'misread',
    path,
    message,
    isUnknownCommand,
  });
  const word = read.args[0];
  if (command === root && word !== undefined) {
    const text = `unknown command ${quoted(word)} for ${quoted(root.name)}`;
    return misread(text + suggestions(root, word), true);
  }
  if (read.error !== undefined) return misread(read.error, false);
  const { args, behindDashes } = read;
  return { kind: 'command', path, args, behindDashes, flags, wantsHelp: flags.isOn('help') };
}

type Found = { readonly path: readonly Command[]; readonly rest: readonly string[] };

/** Removes the command names from the arguments and leaves the rest unchanged. */
function findCommand(root: Command, argv: readonly string[]): Found {
  const path = [root];
  const rest = [...argv];
  for (let at = 0; at < rest.length; at += 1) {
    const argument = rest[at] ?? '';
    if (argument === '--') break;
    if (/^-./.test(argument)) {
      // A subcommand's flag may come before that command's name, and is not known yet.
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

function nextCommand({ commands = [] }: Command, word: string): Command | undefined {
  const exact = commands.find(({ name }) => name === word);
  if (exact !== undefined || word === '') return exact;
  const begun = commands.filter(({ name }) => name.startsWith(word));
  return begun.length === 1 ? begun[0] : undefined;
}

/** Undefined for an unknown flag. */
function takesNextArgument(flags: readonly Flag[], argument: string): boolean | undefined {
  if (!/^(--[^=]+|-.)$/s.test(argument)) return false;
  const flag = [helpFlag, ...flags].find(
    ({ name, short }) => argument === `--${name}` || argument === `-${short}`,
  );
  return flag === undefined ? undefined : flag.type !== 'bool';
}

type ReadFlags = {
  readonly args: readonly string[];
  readonly behindDashes: readonly string[] | undefined;
  readonly error: string | undefined;
};

function readFlags(flags: FlagValues, given: readonly string[]): ReadFlags {
  const args: string[] = [];
  const queue = [...given];
  while (queue.length > 0) {
    const argument = queue.shift() ?? '';
    if (argument === '--') {
      return { args: [...args, ...queue], behindDashes: queue, error: undefined };
    }
    if (!/^-./.test(argument)) {
      args.push(argument);
      continue;
    }
    const error = argument.startsWith('--')
      ? readLong(flags, argument, queue)
      : readShort(flags, argument.slice(1), queue);
    if (error !== undefined) return { args, behindDashes: undefined, error };
    if (flags.isOn('help')) break;
  }
  return { args, behindDashes: undefined, error: undefined };
}

/** Reads a long flag, taking a separate value from `queue`. Returns an error message, if any. */
function readLong(flags: FlagValues, argument: string, queue: string[]): string | undefined {
  const [, name = '', value] = /^--([^-=][^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
  if (name === '') return `bad flag syntax: ${argument}`;
  const flag = Array.from(flags.all).find((one) => one.name === name);
  if (flag === undefined) return `unknown flag: --${name}`;
  const text = value ?? (flag.type === 'bool' ? 'true' : queue.shift());
  if (text === undefined) return `flag needs an argument: --${name}`;
  return setFlag(flags, flag, text);
}

/** One or more letters: `-w json`, `-wjson`, `-w=json`, `-iw json`. */
function readShort(flags: FlagValues, letters: string, queue: string[]): string | undefined {
  for (let rest = letters; rest !== ''; ) {
    const letter = rest.charAt(0);
    const inLetters = `'${letter}' in -${rest}`;
    const flag = Array.from(flags.all).find(({ short }) => short === letter);
    if (flag === undefined) return `unknown shorthand flag: ${inLetters}`;
    const behind = rest.slice(1);
    const hasValue = behind.length > 1 && behind.startsWith('=');
    const isSwitch = flag.type === 'bool' && !hasValue;
    const text = hasValue ? behind.slice(1) : isSwitch ? 'true' : behind || queue.shift();
    if (text === undefined) return `flag needs an argument: ${inLetters}`;
    const error = setFlag(flags, flag, text);
    if (error !== undefined) return error;
    rest = isSwitch ? behind : '';
  }
  return undefined;
}

function setFlag(flags: FlagValues, flag: Flag, text: string): string | undefined {
  const error = flags.set(flag, text);
  if (error === undefined) return undefined;
  const name = flag.short === undefined ? `--${flag.name}` : `-${flag.short}, --${flag.name}`;
  return `invalid argument ${quoted(text)} for ${quoted(name)} flag: ${error}`;
}

/** Suggests commands that start with the word or are within two edits of it. */
function suggestions({ commands = [] }: Command, word: string): string {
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
