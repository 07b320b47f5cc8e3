/** Commands that describe the program and need no server. */

import type { Flag } from '../command-line/flag-values.ts';
import { flagList } from '../command-line/help.ts';
import { servedEtcdVersion } from '../version.ts';
import type { CommandBody } from './session/command.ts';
import { globalFlags } from './session/global-flags.ts';

export const version: CommandBody = {
  run({ session }) {
    const [major, minor] = servedEtcdVersion.split('.');
    session.output.lines([
      `etcdctl version: ${servedEtcdVersion}`,
      `API version: ${major}.${minor}`,
    ]);
  },
};

export function optionsOf(flags: readonly Flag[]): CommandBody {
  return { run: ({ session }) => session.output.raw(`Global flags:\n\n${flagList(flags)}`) };
}

export const options = optionsOf(globalFlags);
