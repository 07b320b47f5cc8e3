/** A command is a description plus one function that does the work. */
import type { FlagValues } from './flag-values.ts';
import type { Session } from './session.ts';

export type FlagType = 'bool' | 'text' | 'list' | 'integer' | 'unsigned' | 'duration';

export type Flag = {
  readonly name: string;
  readonly short?: string;
  readonly type: FlagType;
  /** The default, as it would be typed. If omitted it is false, empty or 0. */
  readonly initial?: string;
  readonly about: string;
};

/** A parsed command line. */
export type Call = {
  readonly args: readonly string[];
  /** The arguments after `--`, which are also in `args`; undefined without `--`. */
  readonly behindDashes: readonly string[] | undefined;
  readonly flags: FlagValues;
  readonly session: Session;
};

export type Command = CommandBody & {
  readonly name: string;
  /** One line for lists of commands. */
  readonly about: string;
  /** The heading under which the command is listed. */
  readonly group?: string;
};

export type CommandBody = {
  /** What may follow the name, for the help text. */
  readonly usage?: string;
  readonly details?: string;
  readonly flags?: readonly Flag[];
  /** Subcommands, which inherit this command's flags. A command has either these or `run`. */
  readonly commands?: readonly Command[];
  readonly run?: (call: Call) => Promise<void> | void;
};
