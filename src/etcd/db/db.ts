import { systemClock } from '../../base/clock.ts';
import { type Log, type LogFields, silentLog } from '../../base/log.ts';
import type { Progress } from '../../base/progress.ts';
import { type ErrorOutput, progressOn } from '../../base/progress-output.ts';
import { messageWithCauses } from '../../base/text/error-text.ts';
import { alignColumns } from '../../base/text/table.ts';
import { DbRefusal, ExitCode } from '../storage/data-dir/refusal.ts';
import { parseDbArguments } from './arguments.ts';
import { type DbCommand } from './command.ts';
import { checkCommand } from './damage/check.ts';
import { surgeryCommands } from './damage/surgery.ts';
import { defragCommand } from './defrag.ts';
import { exportCommand } from './export.ts';
import { hashCommand } from './inspect/hash.ts';
import { identifyCommand } from './inspect/identify.ts';
import { statusCommand } from './inspect/status.ts';
import { formatResult, outputFormats, type Result } from './output.ts';
import { resetRootCommand } from './reset-root.ts';
import { importCommand } from './restore/import.ts';
import { restoreCommand } from './restore/restore-command.ts';

/** In the order of the help text. */
const commands: readonly DbCommand[] = [
  statusCommand,
  hashCommand,
  identifyCommand,
  exportCommand,
  restoreCommand,
  importCommand,
  defragCommand,
  checkCommand,
  resetRootCommand,
  ...surgeryCommands,
];

export type DbStreams = {
  readonly out: { write(text: string): unknown };
  readonly err: ErrorOutput;
};

/** Runs `etcd-ts db COMMAND`. Returns the exit code. */
export async function runDb(argv: readonly string[], streams: DbStreams): Promise<number> {
  const { name, rest } = commandName(argv);
  if (name === undefined || isHelp(name)) {
    (name === undefined ? streams.err : streams.out).write(usage(commands));
    return name === undefined ? ExitCode.badArguments : 0;
  }
  const command = commands.find((known) => known.name === name);
  const family = commands.filter((known) => known.name.startsWith(`${name} `));
  if (family.length > 0 && isHelp(rest[0])) {
    streams.out.write(usage(family));
    return 0;
  }
  if (command === undefined) {
    const [wrong, parent] =
      family.length > 0 ? [rest[0] ?? '', `etcd-ts db ${name}`] : [name, 'etcd-ts db'];
    const known = family.length > 0 ? family : commands;
    streams.err.write(`Error: unknown command "${wrong}" for "${parent}"\n\n${usage(known)}`);
    return ExitCode.failed;
  }
  try {
    return await runDbCommand(command, rest, streams);
  } catch (error) {
    streams.err.write(`Error: ${messageWithCauses(error)}\n`);
    return error instanceof DbRefusal ? error.exitCode : ExitCode.failed;
  }
}

/** Some names have two words. */
function commandName(argv: readonly string[]): {
  name: string | undefined;
  rest: readonly string[];
} {
  const [first, second] = argv;
  const both = `${first} ${second}`;
  if (commands.some(({ name }) => name === both)) return { name: both, rest: argv.slice(2) };
  return { name: first, rest: argv.slice(1) };
}

/** Parses the arguments that follow the command's name and runs it. Failures are thrown. */
export async function runDbCommand(
  command: DbCommand,
  argv: readonly string[],
  { out, err }: DbStreams,
): Promise<number> {
  const parsed = parseDbArguments(command, argv);
  if (parsed.kind === 'help') {
    out.write(commandUsage(command));
    return 0;
  }
  const { operands, flags, format } = parsed;
  const progress = progressOn(err, systemClock);
  const printResult = (result: Result): void => {
    progress.hide();
    out.write(`${formatResult(result, format)}\n`);
  };
  try {
    await command.run({ operands, flags, printResult, log: warningsTo(err, progress), progress });
  } finally {
    progress.hide();
  }
  return 0;
}

/** A log that prints warnings, such as skipped damage or a torn log tail. */
function warningsTo(err: DbStreams['err'], progress: Progress): Log {
  const warn = (message: string, fields: LogFields = {}): void => {
    progress.hide();
    const more = Object.keys(fields).length === 0 ? '' : ` ${JSON.stringify(fields)}`;
    err.write(`Warning: ${message}${more}\n`);
  };
  const log: Log = { ...silentLog, warn, error: warn, child: () => log };
  return log;
}

function isHelp(argument: string | undefined): boolean {
  return argument === 'help' || argument === '--help' || argument === '-h';
}

function usage(shown: readonly DbCommand[]): string {
  const lines = shown.map(({ name, operands, summary }) => {
    return `  ${`${name} ${operands}`.padEnd(36)} ${summary}`;
  });
  return [
    'usage: etcd-ts db <command> [flags]',
    '',
    ...lines,
    '',
    `  -w, --write-out FORMAT   ${outputFormats.join(', ')} (default simple)`,
    '  -h, --help               help for a command',
    '',
  ].join('\n');
}

function commandUsage({ name, operands, summary, flags }: DbCommand): string {
  const shown = [
    ...flags.map((flag) => {
      const value = flag.type === 'bool' ? '' : flag.type === 'unsigned' ? ' N' : ' TEXT';
      const byDefault = flag.initial ? ` (default ${flag.initial})` : '';
      return [`--${flag.name}${value}`, (flag.about ?? '') + byDefault];
    }),
    ['-w, --write-out FORMAT', `${outputFormats.join(', ')} (default simple)`],
  ];
  const lines = alignColumns(shown).map((line) => `  ${line}`);
  return `usage: etcd-ts db ${name} ${operands} [flags]\n\n${summary}\n\n${lines.join('\n')}\n`;
}
