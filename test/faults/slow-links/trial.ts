/** One trial. It takes a `Trial` as JSON, and prints its `Outcome` as the last line. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import {
  decodeLeaseGrantResponse,
  decodeLeaseTimeToLiveResponse,
  encodeLeaseGrantRequest,
  encodeLeaseTimeToLiveRequest,
} from '../../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { peerProgram } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { limitSeconds, type Outcome, type Trial } from './cases.ts';
import { farHost, makeLink, nearHost } from './link.ts';

type Node = ReturnType<typeof makeNode>;

const valueBytes = 100_000;
/** More than a member's first requests to its peers take. */
const firstDataBytes = 30_000;

assert.equal(process.pid, 1, 'a trial changes the network, so it needs namespaces of its own');
const trial = JSON.parse(process.argv[2] as string) as Trial;
const link = await makeLink(trial);
const nodes = [makeNode(0, nearHost), makeNode(1, nearHost), makeNode(2, farHost)] as const;
const [first, second, far] = nodes;
const initialCluster = nodes.map(({ member, peerUrl }) => `${member.name}=${peerUrl}`).join();

for (const { member } of [first, second]) member.start(initialCluster, 'new');
await Promise.all([first.member.ready(), second.member.ready()]);
far.member.start(initialCluster, 'new');
await far.member.ready();
const status = await first.client.status();
const [leader, near] =
  status.leader === status.header?.memberId ? [first, second] : [second, first];
const stories = {
  'catch-up': afterAbsence,
  snapshot: afterAbsence,
  death: whileNeeded,
  forwarding: whileNeeded,
  uplink: whileLeading,
};
console.log(JSON.stringify(await stories[trial.story]()));
process.exit(0);

function makeNode(index: number, host: string) {
  const [clientPort, peerPort] = [2379 + 10 * index, 2380 + 10 * index];
  const [url, peerUrl] = [`http://${host}:${clientPort}`, `http://${host}:${peerPort}`];
  const shortLog = ['--snapshot-count=100', '--snapshot-catchup-entries=10'];
  const member = new MemberProcess({
    kind: trial.kind,
    name: `m${index}`,
    dataDir: join(trial.folder, `m${index}`),
    logPath: join(trial.folder, `m${index}.log`),
    clientPort,
    peerPort,
    runBy: host === farHost ? link.atFarEnd : undefined,
    flags: [
      ...['listen', 'advertise'].map((flag) => `--${flag}-client-urls=${url}`),
      ...['listen', 'initial-advertise'].map((flag) => `--${flag}-peer-urls=${peerUrl}`),
      ...(trial.story === 'snapshot' ? shortLog : []),
      ...(trial.story === 'uplink' && trial.kind !== 'etcd' ? ['--fast-failover'] : []),
    ],
  });
  return { member, url, peerUrl, client: new EtcdClient(`${host}:${clientPort}`, 10_000) };
}

async function afterAbsence(): Promise<Outcome> {
  await far.member.kill('SIGKILL');
  await writeData(leader, 4);
  // A log is cut in steps of up to a thousand entries.
  if (trial.story === 'snapshot') await put(leader, 20, 1_200, 1);
  await leader.client.put('last', 'written');
  const measured = measure();
  far.member.start(initialCluster, 'new');
  const outcome = await measured;
  const hadSnapshot = far.member.logText().includes('receiving database snapshot');
  assert.equal(hadSnapshot, trial.story === 'snapshot', 'whether a snapshot was sent');
  return outcome;
}

async function whileNeeded(): Promise<Outcome> {
  const path = '/etcdserverpb.Lease/Lease';
  const grant = encodeLeaseGrantRequest({ ID: 1n, TTL: 5 });
  await leader.client.call(`${path}Grant`, grant, decodeLeaseGrantResponse);
  spawn(peerProgram('etcdctl'), [`--endpoints=${far.url}`, 'lease', 'keep-alive', '1']);
  const measured = measure();
  if (trial.story === 'death') {
    await writeData(leader, 4);
    await leader.client.put('last', 'written');
  }
  await near.member.kill('SIGKILL');
  const slowestRead = slowestReadUntil(measured);
  if (trial.story === 'forwarding') {
    await writeData(far, 30);
    await until('the last write', () => leader.client.put('last', 'written'));
  }
  const outcome = await measured;
  const ask = encodeLeaseTimeToLiveRequest({ ID: 1n });
  const lease = await leader.client
    .call(`${path}TimeToLive`, ask, decodeLeaseTimeToLiveResponse)
    .catch(() => undefined);
  const isLeaseAlive = lease !== undefined && lease.TTL >= 0;
  return { ...outcome, quorum: { isLeaseAlive, slowestReadMs: await slowestRead } };
}

async function whileLeading(): Promise<Outcome> {
  await leader.client.moveLeader((await far.client.status()).header?.memberId ?? 0n);
  const measured = measure('near', (await far.client.status()).raftTerm);
  await writeData(far, 2 * trial.mbit);
  await until('the last write', () => far.client.put('last', 'written'));
  return await measured;
}

/** Watches the link from now until the members at that end have the last write. */
async function measure(
  end: 'near' | 'far' = 'far',
  termBefore = status.raftTerm,
): Promise<Outcome> {
  const receivers = end === 'far' ? [far] : [first, second];
  const bytesBefore = link.carriedBytes(end);
  const carried = (): number => link.carriedBytes(end) - bytesBefore;
  await until('data on the link', () => carried() > firstDataBytes);
  const startMs = performance.now();
  const dataBytes = trial.megabytes * 1e6 * receivers.length;
  const hasLast = async ({ client }: Node) => (await client.get('last', true)) === 'written';
  // The questions cross the link too, so they begin only when the data can have arrived.
  const hasAll = async (): Promise<boolean> =>
    carried() > dataBytes && (await Promise.all(receivers.map(hasLast))).every(Boolean);
  const seconds = await until('the last write', hasAll, { limitMs: limitSeconds * 1_000 }).then(
    () => (performance.now() - startMs) / 1_000,
    () => null,
  );
  // Copies that are still queued count too.
  await sleep(1_000);
  const elections = Number((await leader.client.status()).raftTerm - termBefore);
  return { wireRatio: carried() / dataBytes, elections, seconds };
}

/** A read that fails counts with the time until the next one that succeeds. */
async function slowestReadUntil(end: Promise<unknown>): Promise<number> {
  const over = new AbortController();
  void end.finally(() => over.abort());
  let slowestMs = 0;
  for (let startMs = performance.now(); !over.signal.aborted; ) {
    const hasRead = await leader.client.get('none').then(
      () => true,
      () => false,
    );
    slowestMs = Math.max(slowestMs, performance.now() - startMs);
    await sleep(100);
    if (hasRead) startMs = performance.now();
  }
  return slowestMs;
}

function writeData(at: Node, clients: number): Promise<void> {
  return put(at, clients, (trial.megabytes * 1e6) / valueBytes, valueBytes);
}

/** The client runs on the member's own side of the link. */
async function put(at: Node, clients: number, count: number, bytes: number): Promise<void> {
  const [program = '', ...args] = [
    ...(at === far ? link.atFarEnd : []),
    peerProgram('benchmark'),
    `--endpoints=${at.url}`,
    `--clients=${clients}`,
    'put',
    `--total=${count}`,
    `--val-size=${bytes}`,
    `--key-space-size=${count}`,
    '--sequential-keys',
  ];
  await promisify(execFile)(program, args);
}
