import type { Log } from '../../base/log.ts';
import type { Progress } from '../../base/progress.ts';
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import type { Result } from './output.ts';

/** A subcommand of `etcd-ts db`. */
export type DbCommand = {
  readonly name: string;
  /** The operands in the usage line, such as `SNAPSHOT`. */
  readonly operands: string;
  readonly summary: string;
  readonly operandCount: number;
  readonly flags: readonly Flag[];
  /** Returns when the work is done; refusals and failures are thrown. */
  readonly run: (call: DbCall) => Promise<void>;
};

export function textFlag(name: string, about: string, initial = ''): Flag {
  return { name, type: 'text', initial, about };
}

export const skipHashCheckFlag: Flag = {
  name: 'skip-hash-check',
  type: 'bool',
  about: 'take a snapshot without its hash, or with a wrong one',
};

export type DbCall = {
  readonly operands: readonly string[];
  readonly flags: DbFlagValues;
  /** Prints to standard output, in the format chosen by `-w`. */
  readonly printResult: (result: Result) => void;
  readonly log: Log;
  /** Reports on standard error, unless that is a pipe. */
  readonly progress: Progress;
};

/** Every declared flag has a value; reading an undeclared one is a bug. */
export type DbFlagValues = Pick<FlagValues, 'text' | 'isOn' | 'number'>;

export function operand(call: DbCall, at: number): string {
  return call.operands[at] as string;
}
