/**
 * Moves a million keys between etcd-ts and Go etcd through snapshots and backups; every hash must
 * match. Prints two tables: time and peak memory of the tools, and a leader's
 * put latency during a backup. KEYS=100000 is quicker.
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { etcdRevisionKey } from '../../../src/etcd/state/mvcc/revision.ts';
import { nodeDisk } from '../../../src/etcd/storage/file-system/node-disk.ts';
import {
  type BboltSource,
  planBbolt,
  streamBbolt,
} from '../../../src/etcd/storage/snap/bbolt-writer.ts';
import { withTrailer, writeChunks } from '../../../src/etcd/storage/snap/snapshot-file.ts';
import { encodeKeyValue } from '../../../src/proto/generated/mvccpb.ts';
import { putRequests } from '../../bench/keyspace.ts';
import { PacedPuts } from '../../bench/load/paced-puts.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { freePort } from '../../support/network/ports.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { type PeerProgram, peerProgram } from '../../support/processes/peers.ts';

const keys = Number(process.env['KEYS'] ?? 1_000_000);
const valueBytes = 256;
const pollMs = 20;
const startMsMax = 300_000;
const quietMs = 4_000;

type Measured = {
  readonly seconds: number;
  /** CPU time of all threads, at the last sample before the process exited. */
  readonly cpuSeconds: number;
  readonly anonymousMb: number;
  readonly out: string;
};
type Tool = PeerProgram | 'etcd-ts';

const folder = mkdtempSync(join(tmpdir(), 'round-trip-'));
process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
const at = (name: string): string => join(folder, name);

/** Runs a tool. Only anonymous memory counts, because the kernel can reclaim mapped file pages. */
async function measure(tool: Tool, ...args: readonly string[]): Promise<Measured> {
  const program = tool === 'etcd-ts' ? etcdTs : peerProgram(tool);
  const startMs = performance.now();
  const child = spawn(program, args, { cwd: folder, stdio: ['ignore', 'pipe', 'pipe'] });
  let out = '';
  let err = '';
  let peakKb = 0;
  let cpuSeconds = 0;
  child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()));
  child.stderr.on('data', (chunk: Buffer) => (err += chunk.toString()));
  const timer = setInterval(() => {
    peakKb = Math.max(peakKb, anonymousKb(child.pid ?? 0));
    cpuSeconds = Math.max(cpuSeconds, cpuSecondsOf(child.pid ?? 0));
  }, pollMs);
  const code = await new Promise((resolve) => child.once('close', resolve));
  clearInterval(timer);
  assert.equal(code, 0, `${tool} ${args.join(' ')}: ${err}`);
  const seconds = (performance.now() - startMs) / 1000;
  return { seconds, cpuSeconds, anonymousMb: peakKb / 1024, out };
}

function anonymousKb(pid: number): number {
  try {
    const found = /^RssAnon:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
    return Number(found?.[1] ?? 0);
  } catch {
    return 0; // It has ended.
  }
}

/** User and system time follow the name in parentheses, in hundredths of a second. */
function cpuSecondsOf(pid: number): number {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    return (Number(fields[11]) + Number(fields[12])) / 100;
  } catch {
    return 0;
  }
}

function row(step: string, ours: Measured | undefined, theirs: Measured | undefined): void {
  const cell = (found: Measured | undefined): string => {
    if (found === undefined) return '';
    const { seconds, cpuSeconds, anonymousMb } = found;
    return `${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s, ${anonymousMb.toFixed(0)} MB`;
  };
  console.log(`| ${step} | ${cell(ours)} | ${cell(theirs)} |`);
}

function* records(): Iterable<readonly [Uint8Array, Uint8Array]> {
  for (let i = 0; i < keys; i += 1) {
    const main = i + 2;
    const key = utf8Bytes(`/registry/pods/namespace-${i % 97}/pod-${i}`);
    const value = Buffer.alloc(valueBytes, `value ${i} `);
    const fields = { key, value, createRevision: main, modRevision: main, version: 1 };
    yield [etcdRevisionKey(main, 0, false), encodeKeyValue(fields)];
  }
}

async function writeStart(path: string): Promise<void> {
  const source: BboltSource = {
    buckets: [
      { name: 'meta', entries: () => [] },
      { name: 'key', entries: records },
    ],
  };
  await writeChunks(nodeDisk, path, withTrailer(streamBbolt(source, planBbolt(source))));
}

async function memberOf(kind: ServerKind, name: string): Promise<MemberProcess> {
  return new MemberProcess({
    kind,
    name,
    dataDir: at(name),
    logPath: at(`${name}.log`),
    clientPort: await freePort(),
    peerPort: await freePort(),
    flags: ['--quota-backend-bytes=8589934592'],
  });
}

function initialCluster(members: readonly MemberProcess[]): string {
  return members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
}

function restoreFlags(member: MemberProcess, members = [member]): string[] {
  return [
    `--data-dir=${member.config.dataDir}`,
    `--name=${member.name}`,
    `--initial-cluster=${initialCluster(members)}`,
    `--initial-advertise-peer-urls=${member.peerUrl}`,
  ];
}

/** Restores with the member's own tool. */
function restore(file: string, member: MemberProcess, members = [member]): Promise<Measured> {
  const args = ['restore', file, ...restoreFlags(member, members)];
  if (member.config.kind === 'etcd') return measure('etcdutl', 'snapshot', ...args);
  return measure('etcd-ts', 'db', ...args);
}

function etcdctl(member: MemberProcess, ...args: readonly string[]): Promise<Measured> {
  return measure('etcdctl', `--endpoints=${member.endpoint}`, '--command-timeout=300s', ...args);
}

function saveBackup(member: MemberProcess, place: string): Promise<Measured> {
  return measure('etcd-ts', 'backup', 'save', `--endpoints=${member.endpoint}`, place);
}

async function startAndHash(member: MemberProcess): Promise<number> {
  member.start(initialCluster([member]), 'new');
  await member.ready(startMsMax);
  const { out } = await etcdctl(member, 'endpoint', 'hashkv', '-w=json');
  const [answer] = JSON.parse(out) as [{ HashKV: { hash: number } }];
  return answer.HashKV.hash;
}

/** Also removes its data, so that the kernel does not write it back during a later step. */
async function discard(member: MemberProcess): Promise<void> {
  await member.kill('SIGKILL');
  rmSync(member.config.dataDir, { recursive: true });
}

async function leaderOf(members: readonly MemberProcess[]): Promise<MemberProcess> {
  for (const member of members) {
    const client = new EtcdClient(member.endpoint);
    const { header, leader } = await client.status().finally(() => client.close());
    if (header?.memberId === leader) return member;
  }
  throw new Error('the cluster has no leader');
}

/** Table cells with the latencies of 500 puts a second, sent for as long as `work` runs. */
async function putsDuring(leader: MemberProcess, work: () => Promise<void>): Promise<string> {
  const puts = await PacedPuts.start(leader.endpoint, putRequests(10_000));
  try {
    await Promise.race([puts.failed, work()]);
    await puts.stop();
  } finally {
    puts.close();
  }
  const cells = [0.5, 0.99, 1].map((share) => `${puts.latencies.percentile(share).toFixed(1)} ms`);
  return [puts.sent, ...cells].join(' | ');
}

/** The members, the backup and the load all share this machine's cores and disk. */
async function printLeaderLatency(kind: ServerKind, file: string): Promise<void> {
  const members: MemberProcess[] = [];
  for (const name of ['a', 'b', 'c']) members.push(await memberOf(kind, `${kind}-${name}`));
  await Promise.all(members.map((member) => restore(file, member, members)));
  for (const member of members) member.start(initialCluster(members), 'new');
  await Promise.all(members.map((member) => member.ready(startMsMax)));
  const leader = await leaderOf(members);
  await putsDuring(leader, () => sleep(quietMs)); // Warm-up.
  console.log(`| ${kind}, no backup | ${await putsDuring(leader, () => sleep(quietMs))} |`);
  const during = await putsDuring(leader, async () => {
    const { out } = await saveBackup(leader, at(`${kind}-backups/`));
    const source = members.find(({ name }) => out.includes(`from ${name}`));
    assert.ok(source !== undefined && source !== leader, `not saved from a follower: ${out}`);
  });
  assert.equal((await leaderOf(members)).name, leader.name, 'the leader changed');
  console.log(`| ${kind}, backup from a follower | ${during} |`);
  await Promise.all(members.map(discard));
}

const hashes: number[] = [];
const start = at('start.db');
await writeStart(start);
console.log(`${keys} keys, ${valueBytes} bytes each, a file of ${statSync(start).size} bytes\n`);
console.log('| step | etcd-ts | Go etcd |\n| --- | --- | --- |');

const ours = await memberOf('etcd-ts', 'ours');
const theirs = await memberOf('etcd', 'theirs');
row(
  'status of the file',
  await measure('etcd-ts', 'db', 'status', start),
  await measure('etcdutl', 'snapshot', 'status', start),
);
row('restore of the file', await restore(start, ours), await restore(start, theirs));
const snapshots: Measured[] = [];
const backups: Measured[] = [];
for (const member of [ours, theirs]) {
  hashes.push(await startAndHash(member));
  snapshots.push(await etcdctl(member, 'snapshot', 'save', at(`${member.name}.db`)));
  backups.push(await saveBackup(member, at(`${member.name}-backups/`)));
  await member.stop();
}
row('`snapshot save` from the member', snapshots[0], snapshots[1]);

const oursOfTheirs = await memberOf('etcd-ts', 'ours-of-theirs');
const theirsOfOurs = await memberOf('etcd', 'theirs-of-ours');
row(
  "restore of the other's snapshot",
  await restore(at('theirs.db'), oursOfTheirs),
  await restore(at('ours.db'), theirsOfOurs),
);

row('`etcd-ts backup save` from the member', backups[0], backups[1]);
row(
  '`etcd-ts backup verify`',
  await measure('etcd-ts', 'backup', 'verify', at('ours-backups/')),
  undefined,
);
const oursOfBackup = await memberOf('etcd-ts', 'ours-of-backup');
const theirsOfBackup = await memberOf('etcd', 'theirs-of-backup');
const backupFile = readdirSync(at('ours-backups')).find((name) => name.endsWith('.snapshot'));
row(
  "restore of the other's backup",
  await measure(
    'etcd-ts',
    'backup',
    'restore',
    at('theirs-backups/'),
    '--bump-revision=0',
    ...restoreFlags(oursOfBackup),
  ),
  await restore(at(`ours-backups/${backupFile}`), theirsOfBackup),
);
for (const member of [oursOfTheirs, theirsOfOurs, oursOfBackup, theirsOfBackup]) {
  hashes.push(await startAndHash(member));
  await discard(member);
}

const hashOurs = await measure('etcd-ts', 'db', 'hash', at('ours'), '-w=json');
const hashTheirs = await measure('etcdutl', 'hashkv', at('theirs/member/snap/db'), '-w=json');
row('hash of a stopped member', hashOurs, hashTheirs);
for (const { out } of [hashOurs, hashTheirs]) {
  hashes.push((JSON.parse(out) as { hash: number }).hash);
}
row(
  'export of a stopped member',
  await measure('etcd-ts', 'db', 'export', at('ours'), at('c.db')),
  undefined,
);
row(
  "import of a stopped Go etcd's directory",
  await measure('etcd-ts', 'db', 'import', at('theirs'), `--data-dir=${at('moved')}`),
  undefined,
);
const moved = await measure('etcd-ts', 'db', 'hash', at('moved'), '-w=json');
hashes.push((JSON.parse(moved.out) as { hash: number }).hash);
row('defragmentation', await measure('etcd-ts', 'db', 'defrag', at('ours')), undefined);

assert.equal(new Set(hashes).size, 1, `hashes differ: ${hashes.join(', ')}`);
console.log(`\nall ${hashes.length} hashes are ${hashes[0]}`);

console.log('\n| leader of three | puts | p50 | p99 | worst |\n| --- | --- | --- | --- | --- |');
await printLeaderLatency('etcd-ts', at('ours.db'));
await printLeaderLatency('etcd', at('theirs.db'));
