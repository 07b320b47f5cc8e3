/** Runs a parsed command and prints errors as cobra and etcdctl do. */

import { CallError } from '../../client/call-error.ts';
import { type CommandLine, flagsOf, type ParseError } from '../../command-line/command-line.ts';
import { type FlagValues, formatValue } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../failure.ts';
import type { Command } from './command.ts';
import { applyEnvironment, globalFlags, variableOf } from './global-flags.ts';
import { isClusterSpecified, useLocalCluster } from './local-cluster.ts';
import { Session, type Surroundings } from './session.ts';

/** Returns the exit code. */
export async function runCommand(
  parse: () => Promise<CommandLine<Command> | ParseError>,
  surroundings: Surroundings,
): Promise<number> {
  const { output, environment } = surroundings;
  try {
    const read = await parse();
    if (read.kind === 'parse-error') {
      output.complaint((await import('../../command-line/help.ts')).parseErrorText(read));
      return exitCodes.error;
    }
    const { path, args, behindDashes, flags, wantsHelp } = read;
    const command = path.at(-1);
    if (wantsHelp || command?.run === undefined) {
      const { helpText } = await import('../../command-line/help.ts');
      output.raw(helpText(path));
      return 0;
    }
    const inherited = [...globalFlags, ...flagsOf(path.slice(1, -1))];
    for (const warning of applyEnvironment(flags, inherited, environment)) {
      output.complaint(`warning: ${warning}`);
    }
    const warning = surroundings.cluster ? takeFoundCluster(flags) : useLocalCluster(flags);
    if (flags.isOn('debug')) for (const line of settingLines(flags)) output.complaint(line);
    const session = new Session(flags, surroundings, warning);
    try {
      await command.run({ args, behindDashes, flags, session });
    } finally {
      session.close();
    }
    return 0;
  } catch (error) {
    const isFailure = error instanceof Failure;
    const source = isFailure ? error.cause : error;
    if (source instanceof CallError && source.hint !== undefined) {
      for (const line of source.hint.split('\n')) output.complaint(`warning: ${line}`);
    }
    if (!isFailure && !(error instanceof CallError)) throw error;
    if (!isFailure || error.isShown) output.complaint(`Error: ${error.message}`);
    return isFailure ? error.exitCode : exitCodes.error;
  }
}

/**
 * Adjusts the flags if the caller, the kubectl plugin, has already found the cluster. It refuses
 * --endpoints, so that the cluster's credentials cannot go to another server. It also lengthens the
 * timeouts, because the connection goes through the API server.
 */
function takeFoundCluster(flags: FlagValues): undefined {
  if (isClusterSpecified(flags))
    throw badArguments('the endpoints come from the cluster: choose one with --member');
  for (const flag of globalFlags) {
    const isTimeout = flag.name === 'dial-timeout' || flag.name === 'command-timeout';
    if (isTimeout && !flags.isGiven(flag.name)) flags.assume(flag, '20s');
  }
}

/** The values of these flags are never printed. */
const secretFlags: readonly string[] = ['password', 'auth-jwt-token', 'user'];

function settingLines(flags: FlagValues): string[] {
  return globalFlags.map((flag) => {
    const value = formatValue(flags, flag);
    const isSecret = secretFlags.includes(flag.name) && value !== '';
    return `${variableOf(flag)}=${isSecret ? '(given)' : value}`;
  });
}
