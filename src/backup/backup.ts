/** `etcd-ts backup`: saves a cluster's data outside the cluster, and restores it. */
import { options } from '../ctl/about.ts';
import type { Command } from '../ctl/command.ts';
import { readCommandLine } from '../ctl/command-line.ts';
import { type Environment, globalFlags } from '../ctl/global-flags.ts';
import { processInput } from '../ctl/input.ts';
import { processOutput } from '../ctl/output.ts';
import { runCommand } from '../ctl/run-command.ts';
import { exportKeys } from './keys/export.ts';
import { importKeys } from './keys/import.ts';
import { list } from './list.ts';
import { prune } from './prune.ts';
import { restore } from './restore.ts';
import { save } from './save.ts';
import { stream } from './stream/stream.ts';
import { verify } from './verify.ts';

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
    exportKeys,
    importKeys,
    { name: 'options', about: 'Prints the flags that every command takes', ...options },
  ],
};

/** Returns the exit code. */
export async function runBackup(
  argv: readonly string[],
  environment: Environment,
): Promise<number> {
  const surroundings = { environment, output: processOutput, input: processInput };
  return await runCommand(() => Promise.resolve(readCommandLine(root, argv)), surroundings);
}
