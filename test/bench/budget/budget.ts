/**
 * `make budget`: counts the work of one idle second and of one write that shares no batch, on the
 * leader and a follower of three members. It needs strace. LAUNCHER names another build.
 *
 * The least possible work is reasoned, not measured: it allows one read or write for each message,
 * and a thread for the sync. Copies are those in JavaScript. A cell reads "leader / follower".
 *
 *                                a write    an idle second
 *   turns of the event loop      3 / 3      20 / 10
 *   system calls                 16 / 11    60 / 30
 *   files opened                 0          0
 *   writes to peers              4 / 1      20 / 10
 *   hand-overs between threads   2 / 2      0
 *   copies of the value          3 / 2
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';
import type { Totals } from './probe.ts';

const seconds = 10;
const writesPerSecond = 20;
const value = 'v'.repeat(2_000);

type Counts = Record<string, number>;

const probe = `NODE_OPTIONS=--import=${import.meta.resolve('./probe.ts')}`;
const cluster = await ProcessCluster.start({ size: 3, kind: 'etcd-ts', runBy: ['env', probe] });
try {
  await printBudget();
} finally {
  await cluster.close();
}

async function printBudget(): Promise<void> {
  const leader = await cluster.leader();
  const follower = cluster.members.find((member) => member !== leader) as MemberProcess;
  const put = (i: number) => cluster.client(leader).put(`key-${i % 500}`, value);
  const countBoth = () => Promise.all([countPerSecond(leader), countPerSecond(follower)]);
  const write = async (): Promise<void> => {
    const startMs = performance.now();
    for (let i = 0; i < (seconds + 2) * writesPerSecond; i += 1) {
      await sleep(Math.max(0, startMs + (i * 1_000) / writesPerSecond - performance.now()));
      await put(i);
    }
  };
  // The first scrape starts the process's own metrics.
  for (const { clientUrl } of cluster.members) await (await fetch(`${clientUrl}/metrics`)).text();
  for (let i = 0; i < 1_000; i += 1) await put(i);
  const [busy] = await Promise.all([sleep(1_000).then(countBoth), write()]);
  // The last checkpoint and the collections that follow a load are not part of an idle second.
  await sleep(45_000);
  const idle = await countBoth();
  const rows = Object.keys(idle[0]).map((name) => {
    const atRest = (role: 0 | 1) => idle[role][name] as number;
    const perWrite = (role: 0 | 1) => (Number(busy[role][name]) - atRest(role)) / writesPerSecond;
    const cells = [perWrite(0), perWrite(1), atRest(0), atRest(1)];
    return `| ${name} | ${cells.map((cell) => cell.toFixed(1)).join(' | ')} |`;
  });
  console.log('| | a write: leader | follower | an idle second: leader | follower |');
  console.log(['| - | - | - | - | - |', ...rows].join('\n'));
}

async function countPerSecond(member: MemberProcess): Promise<Counts> {
  const before = await totalsOf(member);
  const calls = await systemCalls(member);
  const after = await totalsOf(member);
  const count = (pattern: string) => calls.filter((call) => call.match(pattern)).length;
  const peerPorts = cluster.members.map(({ config }) => config.peerPort).join('|');
  const totals: Counts = {
    'turns of the event loop': after.turns - before.turns,
    'system calls': calls.length,
    'files opened': count(' openat\\('),
    'writes to peers': count(` writev?\\(\\d+<TCP.*:(${peerPorts})\\b`),
    'hand-overs between threads': count(' futex\\(.*FUTEX_WAIT| write\\(.*eventfd'),
    'copies of the value': (after.copiedBytes - before.copiedBytes) / value.length,
    'KiB of objects': (after.allocatedBytes - before.allocatedBytes) / 1024,
  };
  return Object.fromEntries(Object.entries(totals).map(([name, sum]) => [name, sum / seconds]));
}

/** One line for each call of any thread, with the thread's id first. */
async function systemCalls({ name, pid }: MemberProcess): Promise<readonly string[]> {
  const path = join(cluster.folder, `${name}.calls`);
  const flags = ['-q', '-f', '-yy', '-s0', '-o', path, '-p', String(pid)];
  const strace = spawn('strace', flags, { stdio: 'inherit', timeout: seconds * 1_000 });
  await once(strace, 'exit');
  assert(strace.killed, 'strace ended early');
  return readFileSync(path, 'utf8').match(/^\d+ +\w+\(.*/gm) ?? [];
}

async function totalsOf(member: MemberProcess): Promise<Totals> {
  const reports = () => member.logText().match(/(?<=^totals )\{.*\}/gm) ?? [];
  const known = reports().length;
  process.kill(member.pid as number, 'SIGWINCH');
  await until('the member reports its totals', () => reports().length > known);
  return JSON.parse(reports()[known] as string) as Totals;
}
