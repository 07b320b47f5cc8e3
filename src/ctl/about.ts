/** Commands that describe the program and need no server. */
import { servedEtcdVersion } from '../version.ts';
import type { CommandBody } from './command.ts';
import { globalFlags } from './global-flags.ts';
import { flagList } from './help.ts';

export const version: CommandBody = {
  run({ session }) {
    const [major, minor] = servedEtcdVersion.split('.');
    session.output.lines([
      `etcdctl version: ${servedEtcdVersion}`,
      `API version: ${major}.${minor}`,
    ]);
  },
};

export const options: CommandBody = {
  run({ session }) {
    session.output.raw(`Global flags:\n\n${flagList(globalFlags)}`);
  },
};
