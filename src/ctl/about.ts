/** Commands that describe the program and need no server. */

import type { CommandBody } from '../command-support/session/command.ts';
import { servedEtcdVersion } from '../version.ts';

export const version: CommandBody = {
  run({ session }) {
    const [major, minor] = servedEtcdVersion.split('.');
    session.output.lines([
      `etcdctl version: ${servedEtcdVersion}`,
      `API version: ${major}.${minor}`,
    ]);
  },
};
