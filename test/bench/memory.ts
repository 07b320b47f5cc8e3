/*
 * Compares the memory of several builds under the same loads (docs/adr/0030-memory-controller.md).
 *   node test/bench/memory.ts NAME=LAUNCHER...     LAUNCHER is the bin/etcd-ts of a bundle
 * A name that is given several times gets the mean and the range of its members.
 * LOADS=puts,lists selects loads, and LIMIT_MIB sets a memory limit. AT_ONCE=1 loads all members at
 * the same time, to compare their processor time on a busy machine. It needs root.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import { freePort } from '../support/network/ports.ts';
import { MemberProcess } from '../support/processes/member-process.ts';
import { MemoryGroup } from '../support/processes/memory-group.ts';
import { PlainConnection } from './bystander/plain-connection.ts';
import { KeyWalk, keyAt, loadKeys, putPath, putRequests, rangePath, valueAt } from './keyspace.ts';
import { crowd, type Requests, runUnaryLoad, type Shape } from './load/unary-load.ts';
import { receiveSnapshot } from './scenarios/maintenance.ts';

const { KV } = methods;
const objects = 5_000;
const objectBytes = 2_000;
const sampleMs = 50;
/** Longer than a member waits before it counts as idle. */
const idleMs = 1_000 * Number(process.env['IDLE_SECONDS'] ?? 12);
const few = { connections: 2, streams: 2 };

type Subject = {
  readonly name: string;
  readonly member: MemberProcess;
  readonly group: MemoryGroup;
};
/** A load is a number of requests, so that a busy machine does not change the work. */
type Load = {
  readonly requests: number;
  /** A light load runs on all members at once, a heavy one on one after another. */
  readonly isLight?: true;
  run(endpoint: string, count: number): Promise<unknown>;
};

function closedLoop(path: string, shape: Shape, requests: () => Requests): Load['run'] {
  return (endpoint, count) => runUnaryLoad([endpoint], path, shape, count, requests());
}

const everyObject = { key: keyAt(0), rangeEnd: keyAt(objects), sortOrder: 2 } as const;
const loads: Record<string, Load> = {
  ordinary: { requests: 3_500, isLight: true, run: ordinary },
  puts: { requests: 80_000, run: closedLoop(putPath, crowd, () => putRequests(objects)) },
  large: {
    requests: 1_500,
    run: closedLoop(putPath, few, () => putRequests(100, { value: valueAt(0, 60_000) })),
  },
  largest: { requests: 160, run: largest },
  snapshots: { requests: 20, run: snapshots },
  lists: {
    requests: 30,
    run: closedLoop(rangePath, few, () => ({ next: () => KV.Range.encodeRequest(everyObject) })),
  },
};

/** 35 puts and 35 gets a second. */
async function ordinary(endpoint: string, count: number): Promise<void> {
  const [connection, walk] = [new PlainConnection(endpoint), new KeyWalk(objects)];
  const startMs = performance.now();
  for (let sent = 0; sent < count; sent += 2) {
    await connection.call(KV.Put, { key: keyAt(walk.next()), value: valueAt(sent, objectBytes) });
    await connection.call(KV.Range, { key: keyAt(walk.next()) });
    await setTimeout(Math.max(0, startMs + (sent * 1_000) / 70 - performance.now()));
  }
  connection.close();
}

/** Four clients put values of 1 MB. */
async function largest(endpoint: string, count: number): Promise<void> {
  const [connection, value] = [new PlainConnection(endpoint), valueAt(0, 1_000_000)];
  const write = async (key: Uint8Array): Promise<void> => {
    for (let sent = 0; sent < count / 4; sent += 1) await connection.call(KV.Put, { key, value });
  };
  await Promise.all([0, 1, 2, 3].map((client) => write(keyAt(objects + client))));
  connection.close();
}

async function snapshots(endpoint: string, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) await receiveSnapshot(endpoint);
}

async function start(build: string, launcher: string | undefined): Promise<Subject> {
  const name = `${build}-${subjects.length}`;
  const group = new MemoryGroup();
  if (process.env['LIMIT_MIB'] !== undefined) group.limit(Number(process.env['LIMIT_MIB']));
  const member = new MemberProcess({
    kind: 'etcd-ts',
    launcher,
    name,
    dataDir: join(folder, name),
    logPath: join(folder, `${name}.log`),
    clientPort: await freePort(),
    peerPort: await freePort(),
    flags: [],
    runBy: group.runBy,
  });
  member.start(`${name}=${member.peerUrl}`, 'new');
  await member.ready();
  const client = new EtcdClient(member.endpoint);
  await loadKeys({ endpoint: member.endpoint, client }, objects, { bytes: objectBytes });
  client.close();
  return { name: build, member, group };
}

/** Empty once the member has ended, so that its figures are NaN. */
function procFile({ pid }: MemberProcess, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

function anonymousMib(member: MemberProcess): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(procFile(member, 'status'))?.[1]) / 1024;
}

function cpuMicros(member: MemberProcess): number {
  const fields = procFile(member, 'stat').split(' ');
  return (Number(fields[13]) + Number(fields[14])) * 10_000;
}

/** The means are of the load's second half. */
async function measure({ member, group }: Subject, load: Load) {
  const [startMs, cpuBefore] = [performance.now(), cpuMicros(member)];
  const samples: (readonly [number, number])[] = [];
  const sample = (): number => samples.push([anonymousMib(member), group.workingSetMib()]);
  const timer = setInterval(sample, load.isLight ? 10 * sampleMs : sampleMs);
  await load.run(member.endpoint, load.requests).catch((error: unknown) => {
    console.error(`${member.name}: ${String(error)}`);
  });
  clearInterval(timer);
  const late = samples.slice(samples.length / 2);
  const mean = (at: 0 | 1): number => meanOf(late.map((one) => one[at]));
  return {
    anonymous: mean(0),
    peak: Math.max(...samples.map(([mib]) => mib)),
    'working set': mean(1),
    seconds: (performance.now() - startMs) / 1_000,
    'µs a request': (cpuMicros(member) - cpuBefore) / load.requests,
  };
}

async function compare(subjects: readonly Subject[], load: Load): Promise<void> {
  const rows = new Map<Subject, Record<string, number>>();
  const waits: Promise<unknown>[] = [];
  const fill = async (subject: Subject): Promise<void> => {
    const row = await measure(subject, load);
    const noteIdle = () => rows.set(subject, { ...row, idle: anonymousMib(subject.member) });
    waits.push(setTimeout(idleMs).then(noteIdle));
  };
  if (load.isLight || process.env['AT_ONCE']) await Promise.all(subjects.map(fill));
  else for (const subject of subjects) await fill(subject);
  await Promise.all(waits);
  for (const [build, same] of Map.groupBy(rows, ([{ name }]) => name)) {
    const cells = Object.keys(same[0]?.[1] ?? {}).map((figure) => {
      const values = same.map(([, row]) => row[figure] ?? Number.NaN);
      const [low, high] = [Math.min(...values), Math.max(...values)].map(Math.round);
      return `${figure} ${meanOf(values).toFixed(1)} (${low}–${high})`;
    });
    console.log(`  ${build.padEnd(12)} ${cells.join(', ')}`);
  }
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

const folder = mkdtempSync(join(tmpdir(), 'memory-bench-'));
const subjects: Subject[] = [];
try {
  for (const [name = '', launcher] of process.argv.slice(2).map((word) => word.split('=')))
    subjects.push(await start(name, launcher));
  for (const [name, load] of Object.entries(loads)) {
    if (process.env['LOADS']?.split(',').includes(name) === false) continue;
    console.log(`${name} (MiB):`);
    await compare(subjects, load);
  }
} finally {
  for (const { member, group } of subjects) {
    await member.kill('SIGKILL');
    await group.remove();
  }
  rmSync(folder, { recursive: true, force: true });
}
