/** `etcd-ts backup`: saves a cluster's data outside the cluster, and restores it. */

import { ownUserAgent } from '../base/reports/client-summary.ts';
import { readCommandLine } from '../command-line/command-line.ts';
import type { Command } from '../command-support/session/command.ts';
import { type Environment, globalFlags } from '../command-support/session/global-flags.ts';
import { options } from '../command-support/session/options.ts';
import { runCommand } from '../command-support/session/run-command.ts';
import { processInput } from '../command-support/terminal/input.ts';
import { processOutput } from '../command-support/terminal/output.ts';
import { rawArguments } from '../command-support/terminal/raw-arguments.ts';
import { giveUp } from './give-up.ts';
import { exportKeys } from './keys/export.ts';
import { importKeys } from './keys/import.ts';
import { rewind } from './keys/rewind.ts';
import { list } from './list.ts';
import { prune } from './prune.ts';
import { restore } from './restore/restore.ts';
import { save } from './save/save.ts';
import { stream } from './stream/stream.ts';
import { successor } from './successor.ts';
import { verify } from './verify/verify.ts';

const root: Command = {
  name: 'etcd-ts backup',
  about: 'Saves and restores all data of a cluster',
  flags: globalFlags,
  commands: [
    save,
    stream,
    list,
    restore,
    verify,
    prune,
    giveUp,
    successor,
    exportKeys,
    importKeys,
    rewind,
    { name: 'options', about: 'Prints the flags that every command takes', ...options },
  ],
};

/** Returns the exit code. */
export async function runBackup(
  argv: readonly string[],
  environment: Environment,
): Promise<number> {
  const surroundings = {
    environment,
    output: processOutput,
    input: processInput,
    userAgent: ownUserAgent,
  };
  // The arguments are read as raw bytes, because a key prefix need not be UTF-8.
  const read = () => Promise.resolve(readCommandLine(root, rawArguments(argv)));
  return await runCommand(read, surroundings);
}
