/** `restore` as the step before a member's start, which whatever starts members may repeat. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Call, Flag } from '../ctl/command.ts';
import { badArguments } from '../ctl/failure.ts';

export const memberStartFlags: readonly Flag[] = [
  {
    name: 'initial-cluster-state',
    type: 'text',
    about:
      "As the member that starts next has it: with 'new' data that is there already is left " +
      "alone, with 'existing' nothing is restored",
  },
  { name: 'result-file', type: 'text', about: 'File for what was restored, as JSON' },
];

/**
 * Why there is nothing to do; undefined when the backup is to be restored. Data has its name only
 * when it is whole, so a kill at any moment is followed by the same restore once more. A member of
 * a cluster that has formed gets its data from the others: the backup is older than theirs.
 */
export function reasonToLeave({ flags }: Call): string | undefined {
  const state = flags.text('initial-cluster-state');
  if (state === '') return undefined;
  if (state === 'existing') return 'nothing is restored: the member joins a cluster that has data';
  if (state !== 'new') {
    throw badArguments(`--initial-cluster-state is new or existing, not ${JSON.stringify(state)}`);
  }
  const folder = join(flags.text('data-dir'), 'member');
  return existsSync(folder) ? `nothing is restored: there is data in ${folder}` : undefined;
}

/** What a program reads that has the member restored. Its fields only ever become more. */
export type RestoreResult = {
  /** Where the backup is; left out when the data was there before. */
  readonly backup?: string;
  readonly savedAt?: string;
  /** The restored revision, before the bump. */
  readonly revision?: number;
  /** Known only when the snapshot alone was restored. */
  readonly keys?: number;
  readonly warning?: string | undefined;
  /** Of the new cluster, in hexadecimal. */
  readonly clusterId: string;
};

/** In place: a container's message is a file that kubelet has put there. */
export function writeResult({ flags }: Call, result: RestoreResult): void {
  const path = flags.text('result-file');
  if (path === '') return;
  writeFileSync(path, `${JSON.stringify(result)}\n`);
}
