/** `kubectl etcd COMMAND [CLUSTER] …`: the table of commands, and how one is chosen and run. */

import { isatty } from 'node:tty';
import { systemClock } from '../base/clock.ts';
import { messageOf } from '../base/text/error-text.ts';
import { printableLines } from '../base/text/printable.ts';
import { flagsOf, readCommandLine } from '../command-line/command-line.ts';
import type { FlagValues } from '../command-line/flag-values.ts';
import { helpText, parseErrorText } from '../command-line/help.ts';
import type { Environment } from '../ctl/session/global-flags.ts';
import { stopAsked } from '../ctl/session/program.ts';
import { processInput } from '../ctl/terminal/input.ts';
import { processOutput } from '../ctl/terminal/output.ts';
import { rawArguments } from '../ctl/terminal/raw-arguments.ts';
import { etcdTsVersion } from '../version.ts';
import type { Command, Kubernetes, Terminal } from './command.ts';
import { adopt } from './commands/adopt.ts';
import { backup } from './commands/backup.ts';
import { ctl, top } from './commands/ctl.ts';
import { diff } from './commands/diff.ts';
import { giveUp } from './commands/give-up.ts';
import { hibernate, wake } from './commands/hibernate.ts';
import { moveLeader } from './commands/move-leader.ts';
import { promote } from './commands/promote.ts';
import { recover } from './commands/recover.ts';
import { replace } from './commands/replace.ts';
import { replaceCa } from './commands/replace-ca.ts';
import { report } from './commands/report.ts';
import { resetRoot } from './commands/reset-root.ts';
import { restart } from './commands/restart.ts';
import { restore } from './commands/restore.ts';
import { status } from './commands/status.ts';
import { withArgumentSeparator } from './passed-arguments.ts';

const commands: readonly Command[] = [
  ...[status, diff, top, ctl, report],
  ...[backup, restore, giveUp, recover, resetRoot, adopt, promote],
  ...[restart, moveLeader, replace, replaceCa, hibernate, wake],
];

const root: Command = {
  name: 'kubectl etcd',
  about: `Works with the EtcdClusters of etcd-ts ${etcdTsVersion}. CLUSTER may be left out where the namespace has one.`,
  flags: [
    { name: 'namespace', short: 'n', type: 'text', about: 'Default: that of the context' },
    { name: 'context', type: 'text', about: 'Context of the kubeconfig' },
    { name: 'kubeconfig', type: 'text', about: 'Default: KUBECONFIG, or ~/.kube/config' },
    { name: 'as', type: 'text', about: 'Kubernetes user to impersonate' },
  ],
  commands,
};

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
  const { path } = readCommandLine(root, words);
  const {
    takes = 0,
    errorCode = 1,
    run,
    name,
    usage,
  } = commands.find((one) => one === path[1]) ?? root;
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
