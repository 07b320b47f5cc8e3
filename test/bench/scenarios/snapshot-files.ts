/** Saving and restoring a snapshot file, timed from the start of the command to its exit. */
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { peerProgram } from '../../support/processes/peers.ts';
import { type Figures, grownTo, type Scenario } from '../scenario.ts';
import type { Target } from '../target.ts';

async function timed(program: string, ...args: readonly string[]): Promise<Figures> {
  const startMs = performance.now();
  await promisify(execFile)(program, args);
  return { seconds: (performance.now() - startMs) / 1000 };
}

const fileOf = (target: Target): string => join(target.folder, 'snapshot.db');

function save(target: Target): Promise<Figures> {
  const endpoints = `--endpoints=${target.endpoint}`;
  return timed(peerProgram('etcdctl'), endpoints, 'snapshot', 'save', fileOf(target));
}

/** Each server's own tool restores that server's snapshot and verifies its checksum. */
async function restore(target: Target): Promise<Figures> {
  rmSync(fileOf(target), { force: true });
  await save(target);
  const { launcher } = target.contender;
  const args = ['restore', fileOf(target), `--data-dir=${join(target.folder, 'restored')}`];
  if (launcher !== undefined) return await timed(launcher, 'db', ...args);
  return await timed(peerProgram('etcdutl'), 'snapshot', ...args);
}

const common = { pairsMax: 1, goals: [{ figure: 'seconds', max: 1 }] } as const;

export const snapshotFileScenarios: readonly Scenario[] = [
  {
    name: 'save-500k',
    title: '500,000 keys: snapshot save',
    server: grownTo(500_000),
    ...common,
    run: save,
  },
  {
    name: 'restore-1m',
    title: '1,000,000 keys: restore',
    server: grownTo(1_000_000),
    ...common,
    run: restore,
  },
];
