import { join } from 'node:path';
import { inShell } from '../../base/in-shell.ts';
import type { LostQuorum } from '../model/lost-quorum.ts';

/**
 * Lists the shell steps that recover the cluster; `command` starts the survivor manually. The other
 * members' data is dealt with first, or the next run would restart the old cluster.
 */
export function quorumAdvice(quorum: LostQuorum, dir: string, command: readonly string[]): string {
  const { lost, best, others, voterCount } = quorum;
  const folders = others.map((name) => inShell(join(dir, name)));
  const steps = [
    'stop this program (Ctrl-C)',
    ...(folders.length === 0 ? [] : [`move away the data of the others: ${folders.join(' ')}`]),
    `run this until it says "became leader", then stop it:\n     ` +
      [...command, '--force-new-cluster'].map(inShell).join(' '),
    'start this program again: it adds the other members anew',
  ];
  return [
    `the quorum is lost: ${lost.join(', ')} of ${voterCount} voting members have no data any ` +
      'more, and without a majority nothing can be written.',
    `If their data cannot be brought back, go on with what ${best} has:`,
    ...steps.map((step, at) => `  ${at + 1}. ${step}`),
  ].join('\n');
}
