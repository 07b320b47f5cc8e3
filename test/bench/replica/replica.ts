/**
 * `npm run bench:replica`: the tables of docs/reference/benchmarks.md#replicas. With `--print` it
 * only prints them, and so it does for the groups that are named: `npm run bench:replica -- pause`.
 * Every row starts its own source and replica.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { WatchResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { catchUp } from '../../integration/replica/backlog.ts';
import { switchWhileBusy } from '../../integration/replica/busy-switch.ts';
import {
  caughtUp,
  outputOf,
  replicaCommand,
  type Site,
  type Sites,
  startFollower,
  startReplica,
  startSource,
  type Without,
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
const bare = { link: isBare, tls: isBare, users: isBare, leases: isBare };
const backlog = 100_000;
const distantKeys = 50_000;
/** More than a follower may hold. */
const largeBacklog = { count: 400, valueBytes: 1_000_000 };
const mirroredKeys = 10_000;
const waitLong = { limitMs: 600_000 };

/** Everything that `use` starts ends with it. */
async function asTest<T>(use: (t: TestContext) => Promise<T>): Promise<T> {
  await using stack = new AsyncDisposableStack();
  const after = (end: () => Promise<void>) => stack.defer(end);
  return await use({ passed: true, after } as TestContext);
}

function withSites<T>(use: (sites: Sites, t: TestContext) => Promise<T>, parts: Without = bare) {
  return asTest(async (t) => {
    const source = await startSource(t, { kind: 'etcd', without: parts });
    return await use({ source, replica: await startReplica(t, source) }, t);
  });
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
async function putMany(source: Site, count: number, valueBytes = value.length): Promise<void> {
  const { tls, urls } = source;
  const sizes = [`--val-size=${valueBytes}`, `--key-space-size=${count}`, '--sequential-keys'];
  const files = tls && [
    `--cacert=${tls.caFile}`,
    `--cert=${tls.client.cert}`,
    `--key=${tls.client.key}`,
  ];
  const clients = `--clients=${valueBytes > value.length ? 2 : 200}`;
  const load = [`--endpoints=${urls}`, ...(files ?? []), 'put', `--total=${count}`, clients];
  outputOf(await source.cluster.run('benchmark', [...load, ...sizes]));
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1_000;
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

/** Starts a follower behind a backlog, and returns the revisions a second and its peak memory. */
function measureBacklog(count: number, parts: Without, valueBytes?: number) {
  return withSites(async (sites, t) => {
    await putMany(sites.source, count, valueBytes);
    const { seconds, peakMib } = await catchUp(t, sites);
    return { rate: count / seconds, peak: `${Math.round(peakMib)} MiB` };
  }, parts);
}

/** Returns the bytes of the snapshot, and the seconds of both whole commands. */
function downloadTwice() {
  return asTest(async (t) => {
    const source = await startSource(t, { kind: 'etcd' });
    const { cluster } = source;
    await putMany(source, distantKeys);
    const file = join(cluster.folder, 'snapshot');
    const save = [...source.flags(), 'snapshot', 'save', file];
    const etcdctl = await secondsOf(async () => outputOf(await cluster.run('etcdctl', save)));
    const flags = [...source.flags(), `--data-dir=${join(cluster.folder, 'seeded')}`];
    const seed = await secondsOf(async () => outputOf(await replicaCommand('seed', ...flags)));
    return { bytes: statSync(file).size, etcdctl, seed };
  });
}

async function transferRows(): Promise<readonly Row[]> {
  const { bytes, etcdctl, seed } = await downloadTwice();
  const small = await measureBacklog(distantKeys, {});
  const large = await measureBacklog(largeBacklog.count, {}, largeBacklog.valueBytes);
  const against = (what: string, bytesPerSecond: number): Row => {
    const [ours, theirs] = [bytesPerSecond / 1e6, bytes / etcdctl / 1e6];
    const rates = `${ours.toFixed(2)} against ${theirs.toFixed(2)} MB/s`;
    return [what, `${(ours / theirs).toFixed(2)} times (${rates})`, '0.8 times', 'level'];
  };
  return [
    against(
      `seed of ${Math.round(bytes / 1e6)} MB, against \`etcdctl snapshot save\``,
      bytes / seed,
    ),
    against('catching up 50,000 revisions, likewise', small.rate * value.length),
    against('catching up 400 revisions of 1 MB, likewise', large.rate * largeBacklog.valueBytes),
    memoryRow('50,000 revisions', small),
    memoryRow('400 revisions of 1 MB', large),
  ];
}

function memoryRow(behind: string, { peak }: { readonly peak: string }): Row {
  return [`the follower's peak memory, ${behind} behind`, peak, '300 MiB', '200 MiB'];
}

/** It replays the same history into Go etcd. */
function mirrorRate(): Promise<number> {
  return withSites(async ({ source }, t) => {
    await putMany(source, mirroredKeys);
    const target = await startSource(t, { kind: 'etcd', without: bare });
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

async function pauseRow(leaseCount: number): Promise<Row> {
  const { pauseMs } = await asTest((t) => switchWhileBusy(t, leaseCount));
  const what = `pause of writes in a switch, with ${leaseCount.toLocaleString('en')} leases`;
  return [what, `${(pauseMs / 1_000).toFixed(1)} s`, '5 s', '3 s'];
}

async function loopbackRows(): Promise<readonly Row[]> {
  const lags = [await lagRow(300, 'keeps up', ''), await lagRow(1_000, '', 'median 10 ms')];
  const far = await measureBacklog(backlog, bare);
  const large = await measureBacklog(largeBacklog.count, bare, largeBacklog.valueBytes);
  const [near, mirror] = [await measureBacklog(mirroredKeys, bare), await mirrorRate()];
  const rates = `${Math.round(near.rate)} against ${Math.round(mirror)} a second`;
  return [
    ...lags,
    memoryRow('400 revisions of 1 MB', large),
    memoryRow('100,000 revisions', far),
    ['catching up those', `${Math.round(far.rate)} revisions a second`, '', ''],
    [
      'catching up 10,000, against `etcdctl make-mirror` into Go etcd',
      `${(near.rate / mirror).toFixed(1)} times (${rates})`,
      '',
      '3 times',
    ],
    await latencyRow(),
  ];
}

const groups = {
  transfer: transferRows,
  pause: async () => [await pauseRow(5_000), await pauseRow(50_000)],
  loopback: loopbackRows,
};
const { values, positionals: named } = parseArgs({
  options: { print: { type: 'boolean' } },
  allowPositionals: true,
});
if (!named.every((name) => name in groups))
  throw new Error(`the groups are ${Object.keys(groups).join(', ')}`);

async function tableOf(title: string, ...names: readonly (keyof typeof groups)[]): Promise<string> {
  const rows: Row[] = [];
  for (const name of names)
    if (named.length === 0 || named.includes(name)) rows.push(...(await groups[name]()));
  const table = formatTable(
    [title, 'measured', 'must', 'goal'],
    rows.map((row) => [...row]),
  );
  if (rows.length > 0) console.log(table);
  return table;
}

const distant = await tableOf('between distant sites', 'transfer', 'pause');
const close = await tableOf('on loopback', 'loopback');
if (!values.print && named.length === 0) {
  const section = `${measuredBy('npm run bench:replica')}\n\n${distant}\n\n${close}\n`;
  writeMarkedSection('docs/reference/benchmarks.md', 'replica', section);
}
