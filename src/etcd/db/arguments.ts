import type { Flag } from '../../command-line/flag-values.ts';
import { type FlagProblem, readFlags } from '../../command-line/read-flags.ts';
import { DbRefusal, ExitCode } from '../storage/data-dir/refusal.ts';
import { type DbCommand, type DbFlagValues } from './command.ts';
import { type OutputFormat, outputFormats } from './output.ts';

export type DbArguments =
  | { readonly kind: 'help' }
  | {
      readonly kind: 'call';
      readonly operands: readonly string[];
      readonly flags: DbFlagValues;
      readonly format: OutputFormat;
    };

const formatFlag: Flag = { name: 'write-out', short: 'w', type: 'text' };

export function parseDbArguments(command: DbCommand, argv: readonly string[]): DbArguments {
  const { args, flags, wantsHelp, problem } = readFlags([formatFlag, ...command.flags], argv);
  const format = flags.typed(formatFlag.name).map(parseFormat).at(-1) ?? 'simple';
  if (problem !== undefined) throw new DbRefusal(messageOf(problem));
  if (wantsHelp) return { kind: 'help' };
  if (args.length !== command.operandCount) {
    const { operandCount: count, name } = command;
    const many = count === 1 ? 'exactly one argument' : `exactly ${count} arguments`;
    throw new DbRefusal(`${name} requires ${many}`, { exitCode: ExitCode.badArguments });
  }
  return { kind: 'call', operands: args, flags, format };
}

function messageOf(problem: FlagProblem): string {
  if (problem.kind === 'no-value') return `flag needs an argument: --${problem.flag.name}`;
  const { argument, message } = problem;
  return argument.startsWith('--') ? message : `unknown shorthand flag: ${argument}`;
}

function parseFormat(text: string): OutputFormat {
  const format = outputFormats.find((known) => known === text);
  if (format !== undefined) return format;
  const words =
    text === 'protobuf' ? 'protobuf not supported as output format' : 'unsupported output format';
  throw new DbRefusal(words, { exitCode: ExitCode.badFormat });
}
