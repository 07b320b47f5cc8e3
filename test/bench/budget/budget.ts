/**
 * `make budget`: counts the work of one idle second and of one write that shares no batch, on the
 * leader and a follower of three members. They run as the operator's pods do: with mutual TLS,
 * probes and the operator's stream. It needs strace, and root for a volume of each member's own, on
 * which it counts what reaches the disk. LAUNCHER names another build.
 *
 * The least possible work is reasoned, not measured: it allows one read or write for each message,
 * and a thread for the sync. Copies are those in JavaScript, and a probe comes on top.
 * A cell reads "leader / follower".
 *
 *                                a write    an idle second
 *   turns of the event loop      3 / 3      20 / 10
 *   system calls                 16 / 11    60 / 30
 *   files opened                 0          0
 *   writes to peers              4 / 1      20 / 10
 *   hand-overs between threads   2 / 2      0
 *   copies of the value          3 / 2
 *   writes to the disk           2 / 2      0           the log's record, and a flush
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdTs } from '../../support/processes/launcher.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { until } from '../../support/until.ts';
import { putSteadily, steadyValue } from '../load/steady-puts.ts';
import { formatTable } from '../report.ts';
import { Target } from '../target.ts';
import type { Totals } from './probe.ts';

const seconds = 10;
const writesPerSecond = [20, 1];

type Counts = Record<string, number>;

const variables = () => [`NODE_OPTIONS=--import=${import.meta.resolve('./probe.ts')}`];
const cluster = await Target.start(
  { name: 'etcd-ts', launcher: etcdTs },
  { members: 3, quotaGib: 2, isPod: true, hasVolumes: true, variables },
);
try {
  await printBudget();
} finally {
  await cluster.close();
}

async function printBudget(): Promise<void> {
  const endpoint = await cluster.leader();
  const leader = cluster.members.find((member) => member.endpoint === endpoint) as MemberProcess;
  const follower = cluster.members.find((member) => member !== leader) as MemberProcess;
  const client = cluster.mutualClient(endpoint);
  const countBoth = () => Promise.all([countPerSecond(leader), countPerSecond(follower)]);
  // The first scrape starts the process's own metrics.
  for (const member of cluster.members)
    await (await fetch(`http://${member.endpoint}/metrics`)).text();
  await putSteadily(client, 1_000, 1);
  const loads: { readonly rate: number; readonly counts: readonly Counts[] }[] = [];
  for (const rate of writesPerSecond) {
    const writing = putSteadily(client, rate, 2 * seconds + 2);
    loads.push({ rate, counts: (await Promise.all([sleep(1_000).then(countBoth), writing]))[0] });
  }
  // The last checkpoint and the collections that follow a load are not part of an idle second.
  await sleep(30_000);
  const idle = await countBoth();
  cluster.podTraffic.assertProbesPassed();
  const rows = Object.keys(idle[0]).map((name) => {
    const atRest = idle.map((counts) => counts[name] as number);
    const perWrite = loads.map(({ rate, counts }) =>
      counts.map((busy, role) => (Number(busy[name]) - Number(atRest[role])) / rate),
    );
    return [
      name,
      ...[...perWrite, atRest].map((both) => both.map((n) => n.toFixed(1)).join(' / ')),
    ];
  });
  const head = writesPerSecond.map((rate) => `a write, at ${rate} a second`);
  console.log(formatTable(['leader / follower', ...head, 'an idle second'], rows));
}

/** Wake-ups come first, because strace puts a thread to sleep at each system call. */
async function countPerSecond(member: MemberProcess): Promise<Counts> {
  const [wakeUpsBefore, cpuBefore] = [cluster.wakeUps([member]), cluster.cpuSeconds([member])];
  const diskBefore = cluster.writtenToDisk([member]);
  await sleep(seconds * 1_000);
  const disk = cluster.writtenToDisk([member]);
  const untraced = {
    'writes to the disk': disk.writes - diskBefore.writes,
    'KiB to the disk': (disk.bytes - diskBefore.bytes) / 1024,
    'wake-ups': cluster.wakeUps([member]) - wakeUpsBefore,
    'CPU ms': (cluster.cpuSeconds([member]) - cpuBefore) * 1_000,
  };
  const before = await totalsOf(member);
  const calls = await systemCalls(member);
  const after = await totalsOf(member);
  const count = (pattern: string) => calls.filter((call) => call.match(pattern)).length;
  const peerPorts = cluster.members.map(({ config }) => config.peerPort).join('|');
  const totals: Counts = {
    ...untraced,
    'turns of the event loop': after.turns - before.turns,
    'system calls': calls.length,
    'files opened': count(' openat\\('),
    'writes to peers': count(` writev?\\(\\d+<TCP.*:(${peerPorts})\\b`),
    'hand-overs between threads': count(' futex\\(.*FUTEX_WAIT| write\\(.*eventfd'),
    'copies of the value': (after.copiedBytes - before.copiedBytes) / steadyValue.length,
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
