/** What grows with the number of keys: a start, a restore, and a put. */
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { peerProgram } from '../../support/processes/peers.ts';
import {
  atLeast,
  type Figures,
  isHuge,
  million,
  type Scale,
  type Scenario,
  type ServerSpec,
  withKeys,
} from '../scenario.ts';
import type { Target } from '../target.ts';
import { putting } from './put.ts';

const run = promisify(execFile);

async function restart(target: Target): Promise<Figures> {
  return { seconds: (await target.restart()) / 1000, ...target.memory() };
}

/** Each server's own tool restores that server's snapshot and verifies its checksum. */
async function restore(
  { contender: { launcher }, endpoint, folder }: Target,
  { pair }: Scale,
): Promise<Figures> {
  const [file, restored] = [join(folder, 'snapshot.db'), join(folder, 'restored')];
  if (pair === 0)
    await run(peerProgram('etcdctl'), [`--endpoints=${endpoint}`, 'snapshot', 'save', file]);
  const [tool, command] = launcher ? [launcher, 'db'] : [peerProgram('etcdutl'), 'snapshot'];
  const startMs = performance.now();
  await run(tool, [command, 'restore', file, `--data-dir=${restored}`]);
  const seconds = (performance.now() - startMs) / 1000;
  rmSync(restored, { recursive: true });
  return { seconds };
}

/** The puts come last, because they leave more history on the faster server. */
function grown(millions: number, server: ServerSpec): readonly Scenario[] {
  const keys = millions * 1_000_000;
  const named = (name: string, what: string) => ({
    name: `${name}-${millions}m`,
    title: `${keys.toLocaleString('en')} keys: ${what}`,
    server,
    isLong: millions > 1,
  });
  return [
    {
      ...named('restore', 'restore'),
      table: 'starts',
      goals: [{ figure: 'seconds', max: 1 }],
      run: restore,
    },
    {
      ...named('restart', 'restart'),
      table: 'starts',
      goals: [{ figure: 'anonMib', max: 0.3 }],
      run: restart,
    },
    { ...named('put', 'Put, 50×20'), table: 'ceiling', goals: [atLeast(3)], run: putting(keys) },
  ];
}

export const growthScenarios: readonly Scenario[] = [
  ...grown(1, million),
  ...(isHuge ? grown(10, withKeys(10_000_000)) : []),
];
