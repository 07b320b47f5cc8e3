/** `etcd-ts ctl`, also run as `etcdctl`: a client with etcdctl's commands and output. */

import {
  type CommandLine,
  type ParseError,
  readCommandLine,
} from '../command-line/command-line.ts';
import { exitCodes, Failure } from '../command-support/failure.ts';
import type { Command } from '../command-support/session/command.ts';
import { type Environment, globalFlags } from '../command-support/session/global-flags.ts';
import { runCommand } from '../command-support/session/run-command.ts';
import type { Surroundings } from '../command-support/session/session.ts';
import { processInput } from '../command-support/terminal/input.ts';
import { processOutput } from '../command-support/terminal/output.ts';
import { rawArguments } from '../command-support/terminal/raw-arguments.ts';
import { type CatalogEntry, catalog, missingCommands } from './catalog.ts';

/** Returns the exit code. */
export async function runCtl(argv: readonly string[], environment: Environment): Promise<number> {
  const surroundings = { environment, output: processOutput, input: processInput };
  return await runCtlIn(surroundings, rawArguments(argv));
}

/** Like `runCtl`, with input and output supplied by the caller. */
export async function runCtlIn(
  surroundings: Surroundings,
  argv: readonly string[],
): Promise<number> {
  return await runCommand(() => parse(argv), surroundings);
}

/** Parses the command line twice: first to find the command, then with that command's flags. */
async function parse(argv: readonly string[]): Promise<CommandLine<Command> | ParseError> {
  const name = 'etcdctl';
  const about = 'Talks to an etcd cluster';
  const root: Command = { name, about, flags: globalFlags, commands: catalog };
  const read = readCommandLine(root, argv);
  const wanted = read.path[1]?.name;
  if (wanted === 'help' && read.kind === 'command') {
    return await parse([...read.args, '--help']);
  }
  const entry = catalog.find((one) => one.name === wanted);
  if (entry === undefined) {
    const [word = ''] = argv.filter((one) => !one.startsWith('-'));
    const instead = missingCommands[word];
    if (instead === undefined) return read;
    throw new Failure(exitCodes.error, `etcd-ts has no "${word}": ${instead}`);
  }
  const command = await loaded(entry);
  const commands = catalog.map((one): Command => (one === entry ? command : one));
  return readCommandLine<Command>({ ...root, commands }, argv);
}

async function loaded({ name, about, group, load }: CatalogEntry): Promise<Command> {
  return { name, about, group, ...(await load()) };
}
