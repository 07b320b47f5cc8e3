/**
 * `npm run bench:replica`: the table of docs/reference/benchmarks.md#replicas. With `--print` it
 * only prints it. Every row starts its own source and replica.
 */
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/etcd/proto/generated/descriptors.ts';
import type { WatchResponse } from '../../../src/etcd/proto/generated/etcdserverpb.ts';
import {
  caughtUp,
  outputOf,
  runReplica,
  type Site,
  type Sites,
  startFollower,
  startReplica,
  startSource,
} from '../../integration/replica/sites.ts';
import { percentile } from '../../support/percentile.ts';
import { peerProgram } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { measuredBy, writeMarkedSection } from '../../support/text/marked-section.ts';
import { until } from '../../support/until.ts';
import { formatTable } from '../report.ts';

type Row = readonly [what: string, measured: string, must: string, goal: string];

const value = 'v'.repeat(1_000);
const allKeys = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
const isBare = 'these rows show the cost of the programs themselves';
const without = { link: isBare, tls: isBare, users: isBare, leases: isBare };
const backlog = 100_000;
const mirroredKeys = 10_000;
const waitLong = { limitMs: 600_000 };

async function withSites<T>(
  use: (sites: Sites, t: TestContext) => Promise<T>,
  prepare?: (source: Site) => Promise<void>,
): Promise<T> {
  await using stack = new AsyncDisposableStack();
  const t = { passed: true, after: (end: () => Promise<void>) => stack.defer(end) } as TestContext;
  const source = await startSource(t, { kind: 'etcd', without });
  await prepare?.(source);
  return await use({ source, replica: await startReplica(t, source) }, t);
}

/** Puts at a steady rate, and returns when each revision was answered and how long that took. */
async function putSteadily(source: Site, perSecond: number, seconds: number) {
  const [answeredMs, latencies] = [new Map<number, number>(), [] as number[]];
  const puts: Promise<void>[] = [];
  const startMs = performance.now();
  const put = async (key: string): Promise<void> => {
    const sentMs = performance.now();
    const { header } = await source.client().put(key, value);
    answeredMs.set(header?.revision ?? 0, performance.now());
    latencies.push(performance.now() - sentMs);
  };
  while (puts.length < perSecond * seconds) {
    const due = ((performance.now() - startMs) * perSecond) / 1_000;
    while (puts.length < due) puts.push(put(`k${puts.length % 10_000}`));
    await sleep(1);
  }
  await Promise.all(puts);
  return { answeredMs, latencies, rate: (1_000 * puts.length) / (performance.now() - startMs) };
}

/** etcd's own tool is faster than a client in this process. */
async function putMany(source: Site, count: number): Promise<void> {
  const sizes = ['--val-size=1000', `--key-space-size=${count}`, '--sequential-keys'];
  const load = [`--endpoints=${source.urls}`, 'put', `--total=${count}`, '--clients=200'];
  outputOf(await source.cluster.run('benchmark', [...load, ...sizes]));
}

function lagRow(perSecond: number, must: string, goal: string): Promise<Row> {
  return withSites(async (sites, t) => {
    await startFollower(t, sites).waitFor('following');
    const arrivedMs = new Map<number, number>();
    const watch = sites.replica.client().watch();
    watch.on('error', () => {}).write({ createRequest: allKeys });
    watch.on('data', ({ events }: WatchResponse) => {
      for (const { kv } of events) arrivedMs.set(kv?.modRevision ?? 0, performance.now());
    });
    await putSteadily(sites.source, perSecond, 5);
    const { answeredMs, rate } = await putSteadily(sites.source, perSecond, 15);
    await until('all events', () => [...answeredMs.keys()].every((one) => arrivedMs.has(one)));
    const lags = [...answeredMs].map(([revision, ms]) => (arrivedMs.get(revision) ?? 0) - ms);
    const [median, p99] = [0.5, 0.99].map((share) => percentile(lags, share).toFixed(1));
    const what = `lag at ${Math.round(rate)} revisions a second: median; p99`;
    return [what, `${median}; ${p99} ms`, must, goal];
  });
}

/** Returns the revisions a second, and the follower's peak memory. */
function catchUp(count: number): Promise<{ rate: number; peakMib: number }> {
  return withSites(async (sites, t) => {
    await putMany(sites.source, count);
    const [revision, startMs] = [await sites.source.revision(), performance.now()];
    const { pid } = startFollower(t, sites);
    await until('the end', async () => (await sites.replica.revision()) >= revision, waitLong);
    const rate = (1_000 * count) / (performance.now() - startMs);
    const peakKib = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    return { rate, peakMib: Number(peakKib) / 1_024 };
  });
}

/** It replays the same history into Go etcd. */
function mirrorRate(): Promise<number> {
  return withSites(async ({ source }, t) => {
    await putMany(source, mirroredKeys);
    const target = await startSource(t, { kind: 'etcd', without });
    const [revision, startMs] = [await source.revision(), performance.now()];
    const mirror = [...source.flags(), 'make-mirror', '--rev=2', target.urls];
    await using _ = new RunningCommand(peerProgram('etcdctl'), mirror);
    await until('the end', async () => (await target.revision()) >= revision, waitLong);
    return (1_000 * mirroredKeys) / (performance.now() - startMs);
  });
}

/** Alternates between a follower and `etcdctl watch`, and compares the medians of their rounds. */
function latencyRow(): Promise<Row> {
  return withSites(async (sites, t) => {
    const { source } = sites;
    const [followed, watched]: [number[], number[]] = [[], []];
    const median = async () => percentile((await putSteadily(source, 300, 5)).latencies, 0.5);
    for (let round = 0; round < 3; round += 1) {
      {
        const watch = `exec "$0" ${source.flags().join(' ')} watch --prefix '' >/dev/null`;
        await using _ = new RunningCommand('sh', ['-c', watch, peerProgram('etcdctl')]);
        await median();
        watched.push(await median());
      }
      await using _ = startFollower(t, sites);
      await caughtUp(sites);
      await median();
      followed.push(await median());
    }
    const [ours, theirs] = [percentile(followed, 0.5), percentile(watched, 0.5)];
    const measured = `${(ours / theirs).toFixed(2)} times (${ours.toFixed(2)} against ${theirs.toFixed(2)} ms)`;
    const what = "the source's median put at 300 a second, against one watcher of all keys";
    return [what, measured, '', '1.1 times'];
  });
}

function pauseRow(): Promise<Row> {
  const switchOver = async (sites: Sites, t: TestContext): Promise<Row> => {
    await startFollower(t, sites).waitFor('following');
    await putSteadily(sites.source, 300, 3);
    const lastMs = performance.now();
    outputOf(await runReplica(sites, 'promote'));
    await sites.replica.client().ask(methods.KV.Put, { key: utf8Bytes('first') });
    const seconds = ((performance.now() - lastMs) / 1_000).toFixed(1);
    return ['pause of writes in a switch, with 100 MB of values', `${seconds} s`, '', '3 s'];
  };
  return withSites(switchOver, (source) => putMany(source, 100_000));
}

const rows: Row[] = [await lagRow(300, 'keeps up', ''), await lagRow(1_000, '', 'median 10 ms')];
const [far, near, mirror] = [
  await catchUp(backlog),
  await catchUp(mirroredKeys),
  await mirrorRate(),
];
const rates = `${Math.round(near.rate)} against ${Math.round(mirror)} a second`;
rows.push(
  [
    "the follower's peak memory, 100,000 revisions behind",
    `${Math.round(far.peakMib)} MiB`,
    '200 MiB',
    '',
  ],
  ['catching up those', `${Math.round(far.rate)} revisions a second`, '', ''],
  [
    'catching up 10,000, against `etcdctl make-mirror` into Go etcd',
    `${(near.rate / mirror).toFixed(1)} times (${rates})`,
    '',
    '3 times',
  ],
  await latencyRow(),
  await pauseRow(),
);
const table = formatTable(
  ['', 'measured', 'must', 'goal'],
  rows.map((row) => [...row]),
);
console.log(table);
if (!process.argv.includes('--print')) {
  const section = `${measuredBy('npm run bench:replica')}\n\n${table}\n`;
  writeMarkedSection('docs/reference/benchmarks.md', 'replica', section);
}
