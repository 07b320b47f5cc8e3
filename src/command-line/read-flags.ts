/** Reads flags and arguments in any order, as Go's pflag does. `--` ends the flags. */
import { quoted } from '../base/text/go-text.ts';
import { type Flag, FlagValues } from './flag-values.ts';

export const helpFlag: Flag = { name: 'help', short: 'h', type: 'bool' };

export type Arguments = {
  readonly args: readonly string[];
  /** The arguments after `--`, which are also in `args`; undefined without `--`. */
  readonly behindDashes: readonly string[] | undefined;
  readonly flags: FlagValues;
  readonly wantsHelp: boolean;
};

/** `message` has pflag's wording. A program with its own wording uses the other fields. */
type Reason =
  | { readonly kind: 'unknown'; readonly message: string }
  | { readonly kind: 'no-value' | 'bad-value'; readonly message: string; readonly flag: Flag };

export type FlagProblem = Reason & { readonly argument: string };

/** Stops at the first problem or at the help flag, and returns what it has read until then. */
export function readFlags(
  known: readonly Flag[],
  argv: readonly string[],
  { joinsLetters = true } = {},
): Arguments & { readonly problem?: FlagProblem } {
  const flags = new FlagValues([helpFlag, ...known]);
  const args: string[] = [];
  const read = { args, behindDashes: undefined, flags, wantsHelp: false };
  const queue = [...argv];
  for (let argument = queue.shift(); argument !== undefined; argument = queue.shift()) {
    if (argument === '--') return { ...read, args: [...args, ...queue], behindDashes: queue };
    if (!/^-./.test(argument)) {
      args.push(argument);
      continue;
    }
    const reason = argument.startsWith('--')
      ? readLong(flags, argument, queue)
      : readShort(flags, argument.slice(1), queue, joinsLetters);
    if (reason !== undefined) return { ...read, problem: { ...reason, argument } };
    if (flags.isOn('help')) return { ...read, wantsHelp: true };
  }
  return read;
}

/**
 * Reads the command line of `operator`, `up` and `down`, which take only flags and need not behave
 * like a program of etcd. Short flags cannot be joined here, so that `-failover` is not read as
 * `-f ailover`.
 */
export function readOnlyFlags(
  known: readonly Flag[],
  argv: readonly string[],
): FlagValues | { readonly kind: 'help' } | { readonly kind: 'refused'; readonly message: string } {
  const read = readFlags(known, argv, { joinsLetters: false });
  const refused = (message: string) => ({ kind: 'refused', message }) as const;
  const unknown = (word: string) => refused(`unknown argument "${word}"`);
  const { args, behindDashes, problem } = read;
  if (args.length > (behindDashes?.length ?? 0)) return unknown(args[0] ?? '');
  if (behindDashes !== undefined) return unknown('--');
  if (problem === undefined) return read.wantsHelp ? { kind: 'help' } : read.flags;
  const { kind, argument } = problem;
  if (kind === 'no-value') return refused(`${argument} needs a value`);
  const [, name = argument, value = ''] = /^(--[^=]*)=(.*)$/s.exec(argument) ?? [];
  return unknown(kind === 'unknown' ? name : value);
}

/** Reads a long flag, taking a separate value from `queue`. */
function readLong(flags: FlagValues, argument: string, queue: string[]): Reason | undefined {
  const [, name = '', value] = /^--([^-=][^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
  if (name === '') return { kind: 'unknown', message: `bad flag syntax: ${argument}` };
  const flag = Array.from(flags.all).find((one) => one.name === name || one.alias === name);
  if (flag === undefined) return { kind: 'unknown', message: `unknown flag: --${name}` };
  const alone = (queue[0]?.startsWith('--') ?? true) ? flag.whenAlone : undefined;
  const text = value ?? (flag.type === 'bool' ? 'true' : (alone ?? queue.shift()));
  return setFlag(flags, flag, text, `--${name}`);
}

/** One or more letters: `-w json`, `-wjson`, `-w=json`, `-iw json`. */
function readShort(
  flags: FlagValues,
  letters: string,
  queue: string[],
  joinsLetters: boolean,
): Reason | undefined {
  for (let rest = letters; rest !== ''; ) {
    const letter = joinsLetters ? rest.charAt(0) : rest;
    const inLetters = `'${letter}' in -${rest}`;
    const flag = Array.from(flags.all).find(({ short }) => short === letter);
    if (flag === undefined)
      return { kind: 'unknown', message: `unknown shorthand flag: ${inLetters}` };
    const behind = rest.slice(1);
    const hasValue = behind.length > 1 && behind.startsWith('=');
    const isSwitch = flag.type === 'bool' && !hasValue;
    const text = hasValue ? behind.slice(1) : isSwitch ? 'true' : behind || queue.shift();
    const reason = setFlag(flags, flag, text, inLetters);
    if (reason !== undefined) return reason;
    rest = isSwitch ? behind : '';
  }
  return undefined;
}

function setFlag(
  flags: FlagValues,
  flag: Flag,
  text: string | undefined,
  typed: string,
): Reason | undefined {
  if (text === undefined)
    return { kind: 'no-value', flag, message: `flag needs an argument: ${typed}` };
  const error = flags.set(flag, text);
  if (error === undefined) return undefined;
  const name = flag.short === undefined ? `--${flag.name}` : `-${flag.short}, --${flag.name}`;
  const message = `invalid argument ${quoted(text)} for ${quoted(name)} flag: ${error}`;
  return { kind: 'bad-value', flag, message };
}
