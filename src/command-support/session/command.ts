/** A command is a description plus one function that does the work. */

import type { CommandSyntax } from '../../command-line/command-line.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import type { Session } from './session.ts';

/** A parsed command line. */
export type Call = {
  readonly args: readonly string[];
  /** The arguments after `--`, which are also in `args`; undefined without `--`. */
  readonly behindDashes: readonly string[] | undefined;
  readonly flags: FlagValues;
  readonly session: Session;
};

export interface Command extends CommandSyntax<Command> {
  /** A command has either `run` or subcommands. */
  readonly run?: (call: Call) => Promise<void> | void;
}

/** The part of a command that ctl/catalog.ts loads only when the command is run. */
export type CommandBody = Omit<Command, 'name' | 'about' | 'group'>;
