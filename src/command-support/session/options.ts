/** The subcommand `options`, which lists the global flags. */
import type { Flag } from '../../command-line/flag-values.ts';
import { flagList } from '../../command-line/help.ts';
import type { CommandBody } from './command.ts';
import { globalFlags } from './global-flags.ts';

export function optionsOf(flags: readonly Flag[]): CommandBody {
  return { run: ({ session }) => session.output.raw(`Global flags:\n\n${flagList(flags)}`) };
}

export const options = optionsOf(globalFlags);
