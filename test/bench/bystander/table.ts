/** `make bench ONLY=bystander`: what a modest client endures beside each careless one. */

import { type ChildProcess, fork } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { EtcdClient } from '../../support/etcd-client.ts';
import type { Contender } from '../contender.ts';
import { publishRows } from '../published.ts';
import { formatTable } from '../report.ts';
import { Target } from '../target.ts';
import type { Endured } from './bystander.ts';
import { endure } from './bystander.ts';
import type { Tally } from './careless.ts';
import { type Load, loads, password } from './loads.ts';

type Plan = {
  readonly seed: number;
  readonly seconds: number;
  readonly isPublished: boolean;
  /** The command, the day and the machine. */
  readonly run: string;
};
type Outcome = Endured &
  Tally & { readonly ended: number; readonly elections: number; readonly turnMs: number };

const goals = { turnMs: 50, p99Ms: 100 };
const head = [
  'beside about',
  'harm',
  'longest turn, CPU ms',
  'p99 ms',
  "the load's calls served (failed)",
];
const probe = pathToFileURL(join(import.meta.dirname, 'turn-probe.ts')).href;

function nextMessage<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    child.once('message', (message) => resolve(message as T));
    child.once('exit', () => reject(new Error('the careless client has failed')));
  });
}

async function ask<T>(endpoint: string, question: (client: EtcdClient) => Promise<T>): Promise<T> {
  const client = new EtcdClient(endpoint, 10_000);
  return await question(client).finally(() => client.close());
}

async function termOf({ members }: Target, token: string): Promise<number> {
  const term = (client: EtcdClient): Promise<number> =>
    Object.assign(client, { token: token || undefined })
      .status()
      .then(
        ({ raftTerm }) => raftTerm,
        () => 0,
      );
  return Math.max(...(await Promise.all(members.map(({ endpoint }) => ask(endpoint, term)))));
}

function longestTurnMs(path: string, sinceMs: number): number {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : [];
  const turns = lines.map((line) => line.split(' ').map(Number));
  return turns.reduce(
    (most, [atMs = 0, ms = 0]) => (atMs > sinceMs ? Math.max(most, ms) : most),
    0,
  );
}

async function measure(
  load: Load,
  contender: Contender,
  { seed, seconds }: Plan,
): Promise<Outcome> {
  const target = await Target.start(contender, {
    members: 3,
    quotaGib: 16,
    memberMib: 512,
    flags: contender.launcher === undefined ? [] : ['--fast-failover'],
    variables: (folder) => [
      `NODE_OPTIONS=--import=${probe}`,
      `TURNS_FILE=${join(folder, 'turns')}`,
    ],
  });
  const endpoint = await target.leader();
  const careless = fork(join(import.meta.dirname, 'careless.ts'), [
    load.name,
    endpoint,
    `${seed}`,
    `${seconds}`,
  ]);
  try {
    await nextMessage(careless);
    const token = load.hasUsers
      ? await ask(endpoint, (client) => client.login('root', password))
      : '';
    await setTimeout(1_000);
    const [term, startMs] = [await termOf(target, token), Date.now()];
    const tally = nextMessage<Tally>(careless);
    const endured = await endure(endpoint, token, async () => {
      careless.send('go');
      await tally;
      await setTimeout(500);
    });
    return {
      ...endured,
      ...(await tally),
      turnMs: longestTurnMs(join(target.folder, 'turns'), startMs),
      elections: Math.max(0, (await termOf(target, token)) - term),
      ended: target.members.filter(({ isRunning }) => !isRunning).length,
    };
  } finally {
    careless.kill('SIGKILL');
    await target.close();
  }
}

function harmOf({ ended, elections, hasLease }: Outcome): string {
  const harms = [ended > 0 && `${ended} ended`, elections > 0 && 'election', !hasLease && 'lease'];
  return harms.filter(Boolean).join(', ') || 'none';
}

function rowOf(load: Load, ours: Outcome, theirs: Outcome): string[] {
  const both = (cell: (one: Outcome) => string): string => `${cell(ours)} / ${cell(theirs)}`;
  const missed = [
    harmOf(ours) !== 'none' && 'harm',
    ours.turnMs > goals.turnMs && 'turn',
    ours.p99Ms > Math.max(goals.p99Ms, load.isHugeWrite ? theirs.p99Ms : 0) && 'p99',
  ].filter(Boolean);
  return [
    load.title,
    both(harmOf),
    ours.turnMs.toFixed(0),
    both(({ p99Ms }) => p99Ms.toFixed(0)),
    both(({ served, failed }) => `${served}${failed > 0 ? ` (${failed})` : ''}`),
    missed.length === 0 ? 'met' : `**missed**: ${missed.join(', ')}`,
  ];
}

/** The loads that `ONLY` names, as `bystander` or `bystander-NAME`. */
export function chosenLoads(only: readonly string[]): readonly Load[] {
  return loads.filter(({ name }) => only.some((start) => `bystander-${name}`.startsWith(start)));
}

/** The goals are the project's own, so they are printed and not published. */
export async function compareBystanders(
  chosen: readonly Load[],
  ours: Contender,
  theirs: Contender,
  plan: Plan,
): Promise<void> {
  const rows: string[][] = [];
  for (const load of chosen) {
    const outcome = await measure(load, ours, plan);
    const row = rowOf(load, outcome, await measure(load, theirs, plan));
    rows.push(row);
    console.log(row.join(' | '), outcome.lastError);
    if (plan.isPublished) publishRows('bystander', formatTable(head, [row.slice(0, -1)]), plan.run);
    if (harmOf(outcome) !== 'none') process.exitCode = 1;
  }
  const table = formatTable([...head, 'goals'], rows);
  console.log(`\nThis checkout / ${theirs.name}: ${plan.run}\n\n${table}\n`);
}
