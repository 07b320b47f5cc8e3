/** `kubectl etcd COMMAND [CLUSTER] …`: the table of commands, and how one is chosen and run. */

import { isatty } from 'node:tty';
import { systemClock } from '../base/clock.ts';
import { messageOf } from '../base/text/error-text.ts';
import { printableLines } from '../base/text/printable.ts';
import { flagsOf, readCommandLine } from '../command-line/command-line.ts';
import type { FlagValues } from '../command-line/flag-values.ts';
import { helpText, parseErrorText } from '../command-line/help.ts';
import type { Environment } from '../command-support/session/global-flags.ts';
import { stopAsked } from '../command-support/session/program.ts';
import { processInput } from '../command-support/terminal/input.ts';
import { processOutput } from '../command-support/terminal/output.ts';
import { rawArguments } from '../command-support/terminal/raw-arguments.ts';
import { etcdTsVersion } from '../version.ts';
import type { Command, Kubernetes, Terminal } from './command.ts';
import { withArgumentSeparator } from './passed-arguments.ts';

/**
 * Only the command that runs is loaded. That shortens the start of `promote`, during which clients
 * cannot write.
 */
const loaders: Readonly<Record<string, () => Promise<Command>>> = {
  status: async () => (await import('./commands/status.ts')).status,
  diff: async () => (await import('./commands/diff.ts')).diff,
  top: async () => (await import('./commands/ctl.ts')).top,
  ctl: async () => (await import('./commands/ctl.ts')).ctl,
  report: async () => (await import('./commands/report.ts')).report,
  backup: async () => (await import('./commands/backup.ts')).backup,
  restore: async () => (await import('./commands/restore.ts')).restore,
  rewind: async () => (await import('./commands/rewind.ts')).rewind,
  'give-up': async () => (await import('./commands/give-up.ts')).giveUp,
  recover: async () => (await import('./commands/recover.ts')).recover,
  'reset-root': async () => (await import('./commands/reset-root.ts')).resetRoot,
  adopt: async () => (await import('./commands/adopt.ts')).adopt,
  promote: async () => (await import('./commands/promote.ts')).promote,
  restart: async () => (await import('./commands/restart.ts')).restart,
  'move-leader': async () => (await import('./commands/move-leader.ts')).moveLeader,
  replace: async () => (await import('./commands/replace.ts')).replace,
  'replace-ca': async () => (await import('./commands/replace-ca.ts')).replaceCa,
  hibernate: async () => (await import('./commands/hibernate.ts')).hibernate,
  wake: async () => (await import('./commands/hibernate.ts')).wake,
};

const program: Command = {
  name: 'kubectl etcd',
  about: `Works with the EtcdClusters of etcd-ts ${etcdTsVersion}. CLUSTER may be left out where the namespace has one.`,
  flags: [
    { name: 'namespace', short: 'n', type: 'text', about: 'Default: that of the context' },
    { name: 'context', type: 'text', about: 'Context of the kubeconfig' },
    { name: 'kubeconfig', type: 'text', about: 'Default: KUBECONFIG, or ~/.kube/config' },
    { name: 'as', type: 'text', about: 'Kubernetes user to impersonate' },
  ],
};

/**
 * Loads only the command that the words name. For the help and for an unknown name, it loads all
 * commands.
 */
async function loadRoot(words: readonly string[]): Promise<Command> {
  const names = Object.keys(loaders).map((name) => ({ name, about: '' }));
  const [, named] = readCommandLine<Command>({ ...program, commands: names }, words).path;
  const wanted = Object.entries(loaders).filter(([name]) => name === (named?.name ?? name));
  const commands = await Promise.all(wanted.map(([, load]) => load()));
  return { ...program, commands };
}

/** Returns the exit code. */
export function runPlugin(argv: readonly string[], environment: Environment): Promise<number> {
  const streams = { output: processOutput, input: processInput, isInteractive: isatty(0) };
  const terminal = { ...streams, environment, clock: systemClock, stopAsked };
  // The help does not need these modules.
  const open = async (flags: FlagValues) =>
    (await import('./connect.ts')).openKubernetes(flags, terminal);
  return runPluginIn(terminal, open, rawArguments(argv));
}

export async function runPluginIn(
  terminal: Terminal,
  open: (flags: FlagValues) => Promise<Kubernetes>,
  argv: readonly string[],
): Promise<number> {
  const words = argv[0] === 'help' ? [...argv.slice(1), '--help'] : argv;
  const root = await loadRoot(words);
  const { path } = readCommandLine(root, words);
  const {
    takes = 0,
    errorCode = 1,
    run,
    name,
    usage,
  } = root.commands?.find((one) => one === path[1]) ?? root;
  const read = readCommandLine(
    root,
    takes === 'passed' ? withArgumentSeparator(flagsOf(path), words) : words,
  );
  if (read.kind === 'parse-error') {
    terminal.output.complaint(parseErrorText(read));
    return errorCode;
  }
  if (read.wantsHelp || run === undefined) {
    terminal.output.raw(helpText(path));
    return 0;
  }
  try {
    const { flags, behindDashes = [] } = read;
    const names = read.args.length - (takes === 'passed' ? behindDashes.length : takes);
    if (names < 0 || names > 1) throw new Error(`usage: kubectl etcd ${name} ${usage} [flags]`);
    const given = { clusterName: read.args[names - 1], args: read.args.slice(names), flags };
    return (await run({ ...terminal, ...(await open(flags)), ...given })) ?? 0;
  } catch (error) {
    terminal.output.complaint(`Error: ${printableLines(messageOf(error))}`);
    return errorCode;
  }
}
