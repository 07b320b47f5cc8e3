import { closeSync, fstatSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { keyAt, putPath, putRequests, runWrites, valueAt } from '../keyspace.ts';
import { crowd } from '../load/unary-load.ts';
import { measureLoad } from '../measure.ts';
import {
  type Figures,
  fresh,
  type Goal,
  grownTo,
  isHuge,
  keysAt,
  loaded,
  type Scale,
  type Scenario,
  type ServerSpec,
} from '../scenario.ts';
import type { Target } from '../target.ts';
import { measureRange } from './range.ts';

/** The share of a log segment that counts as full. Go etcd's has 64 MB, ours 16. */
const fullShare = 0.9;
const idleMs = 7_000;

/** Memory and size on disk are read right after the restart. */
async function restart(target: Target): Promise<Figures> {
  const restartMs = await target.restart();
  return {
    restartMs,
    anonMib: target.memoryMib('RssAnon'),
    rssMib: target.memoryMib('VmRSS'),
    databaseMib: target.databaseMib(),
  };
}

/** The worst case for a start: the last log segment is nearly full of small entries. */
async function restartOnFullSegment(target: Target, scale: Scale): Promise<Figures> {
  const keys = keysAt(scale, 300_000);
  const requests = putRequests(keys, { value: valueAt(0, 100) });
  const write = (n: number) => runWrites(target, [target.endpoint], putPath, crowd, n, requests);
  await write(keys);
  for (let rounds = 0; !scale.isQuick && !isLastSegmentFull(target); rounds += 1) {
    if (rounds === 100) throw new Error('the last log segment does not fill');
    await write(5_000);
  }
  return await restart(target);
}

/** Segments are preallocated with zeros, so a file's size does not show how full it is. */
function isLastSegmentFull(target: Target): boolean {
  const folder = join(target.folder, 'm1/member/wal');
  const names = readdirSync(folder).filter((name) => name.endsWith('.wal'));
  const file = openSync(join(folder, names.sort().at(-1) ?? ''), 'r');
  const sample = Buffer.alloc(8_192);
  readSync(file, sample, { position: Math.floor(fullShare * fstatSync(file).size) });
  closeSync(file);
  return sample.some((byte) => byte !== 0);
}

async function idle(target: Target): Promise<Figures> {
  await setTimeout(idleMs);
  return { anonMib: target.memoryMib('RssAnon'), rssMib: target.memoryMib('VmRSS') };
}

const restartGoals: readonly Goal[] = [
  { figure: 'restartMs', max: 0.05 },
  { figure: 'anonMib', max: 0.3 },
  { figure: 'databaseMib', max: 1 },
];

function grown(server: ServerSpec, word: string): readonly Scenario[] {
  const { keys } = server;
  const hasGoals = keys === 1_000_000;
  const common = { server, ...(keys >= 1_000_000 ? { pairsMax: 1 } : {}) };
  const title = (what: string): string => `${keys.toLocaleString('en')} keys: ${what}`;
  return [
    {
      name: `restart-${word}`,
      title: title('restart'),
      ...common,
      goals: hasGoals ? restartGoals : [],
      run: restart,
    },
    {
      name: `range-${word}`,
      title: title('Range, serializable, 50×20'),
      ...common,
      run: async (target, scale) => {
        const key = keyAt(keysAt(scale, keys) - 17);
        return await measureRange(target, target.endpoint, scale, crowd, {
          key,
          serializable: true,
        });
      },
    },
    {
      name: `put-${word}`,
      title: title('Put 256 B, 50×20'),
      goals: hasGoals ? [{ figure: 'perSecond', min: 3 }] : [],
      ...common,
      run: async (target, scale) => {
        const requests = putRequests(keysAt(scale, keys));
        return await measureLoad(target, scale, crowd, (n) =>
          runWrites(target, [target.endpoint], putPath, crowd, n, requests),
        );
      },
    },
  ];
}

export const growthScenarios: readonly Scenario[] = [
  {
    name: 'idle',
    title: 'An idle member',
    server: fresh,
    pairsMax: 1,
    goals: [{ figure: 'rssMib', max: 60, isAbsolute: true }],
    run: idle,
  },
  // This server keeps the history of all earlier loads, which is longer on the faster side.
  ...grown(loaded, '10k'),
  {
    name: 'restart-full-segment',
    title: '300,000 keys, full last log segment: restart',
    server: fresh,
    pairsMax: 1,
    goals: [{ figure: 'restartMs', max: 0.1 }],
    run: restartOnFullSegment,
  },
  ...grown(grownTo(1_000_000), '1m'),
  ...(isHuge ? grown({ members: 1, keys: 10_000_000, sharedAs: 'huge' }, '10m') : []),
];
