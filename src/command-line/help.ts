/** Help texts: a command's description, usage, subcommands and flags. */

import { type AnyCommand, flagsOf, type ParseError } from './command-line.ts';
import { type Flag, formatDefault } from './flag-values.ts';

/** What `--help` prints. */
export function helpText(path: readonly AnyCommand[]): string {
  const command = path.at(-1);
  const [root] = path;
  const about = command?.details ?? command?.about ?? '';
  const options = `Use "${root?.name} options" to see the global flags.\n`;
  return `${about}\n\n${usageText(path)}${hasOptions(path) ? options : ''}`;
}

/** Whether the program has a command `options` that lists its global flags. */
function hasOptions([root]: readonly AnyCommand[]): boolean {
  return root?.commands?.some(({ name }) => name === 'options') === true;
}

/** What a command-line error prints. */
export function parseErrorText({ path, message, isUnknownCommand }: ParseError): string {
  const name = path.map((command) => command.name).join(' ');
  const advice = isUnknownCommand ? `Run '${name} --help' for usage.` : usageText(path);
  return `Error: ${message}\n${advice}`;
}

function usageText(path: readonly AnyCommand[]): string {
  const command = path.at(-1);
  const flags = flagsOf(hasOptions(path) ? path.slice(1) : path);
  const name = path.map((one) => one.name).join(' ');
  const { commands = [], usage = '' } = command ?? {};
  const parts = [
    commands.length === 0
      ? `Usage:\n  ${[name, usage, '[flags]'].filter((word) => word !== '').join(' ')}\n`
      : `Usage:\n  ${name} [command]\n`,
    ...commandLists(commands),
    flags.length === 0 ? '' : `Flags:\n${flagList(flags)}`,
    commands.length === 0 ? '' : `Use "${name} [command] --help" to see more about a command.\n`,
  ];
  return parts
    .filter((part) => part !== '')
    .map((part) => `${part}\n`)
    .join('');
}

function commandLists(commands: readonly AnyCommand[]): string[] {
  const sorted = commands.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const width = Math.max(11, ...sorted.map(({ name }) => name.length));
  const groups = new Set(commands.map(({ group }) => group));
  return Array.from(groups, (group) => {
    const lines = sorted
      .filter((one) => one.group === group)
      .map(({ name, about }) => `  ${name.padEnd(width)} ${about}\n`);
    return `${group ?? 'Available Commands:'}\n${lines.join('')}`;
  });
}

const valueNames = {
  bool: '',
  text: ' string',
  list: ' strings',
  integer: ' int',
  unsigned: ' uint',
  duration: ' duration',
} as const;

export function flagList(flags: readonly Flag[]): string {
  const sorted = flags.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const heads = sorted.map(({ name, short, type }) => {
    const letter = short === undefined ? '      ' : `  -${short}, `;
    return `${letter}--${name}${valueNames[type]}`;
  });
  const width = Math.max(...heads.map((head) => head.length));
  const lines = sorted.map((flag, i) => {
    const initial = formatDefault(flag);
    const suffix = initial === undefined ? '' : ` (default ${initial})`;
    return `${(heads[i] ?? '').padEnd(width)}   ${flag.about ?? ''}${suffix}\n`;
  });
  return lines.join('');
}
