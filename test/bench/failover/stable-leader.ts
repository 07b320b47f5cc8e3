/**
 * `make stable-leader`: members with `--fast-failover` must hold no election under heavy load,
 * a CPU limit, a slow disk and jitter. In every third minute one follower also has a bad link, and
 * only that one may dismiss its clients.
 * Settings: MINUTES (30), CPUS (0.5 for each member), SEED.
 */
import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '../../../src/base/random.ts';
import { cannotSlowDown, SlowMachine } from '../../faults/slow-machine.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { pollReports } from '../../support/member/polled-reports.ts';
import { PeerNetwork } from '../../support/network/peer-proxy.ts';
import { freePort } from '../../support/network/ports.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { testSeed } from '../../support/seed.ts';
import { HeavyLoad } from './heavy-load.ts';

const minutes = Number(process.env['MINUTES'] ?? 30);
const cpus = Number(process.env['CPUS'] ?? 0.5);
const seed = testSeed();
const jitterMs = 50;
const diskWritesPerSecond = 50;
/** Members lose patience in the rest of the minute, so each load meets them at their most suspicious. */
const loadMs = 45_000;
const logs = join(repositoryRoot, '.cache/stable-leader');

type Node = Awaited<ReturnType<typeof makeNode>>;

assert(minutes >= 1 && cpus > 0, 'MINUTES must be at least 1, and CPUS a number above 0');
const missing = cannotSlowDown();
if (missing !== false) throw new Error(missing);
console.log(`MINUTES=${minutes} CPUS=${cpus} SEED=${seed}; the members' logs are in ${logs}`);
rmSync(logs, { recursive: true, force: true });
mkdirSync(logs, { recursive: true });
// This process is the network. If it stalls, the leader really is cut off.
setPriority(-20);
const random = seededRandom(seed);
const network = new PeerNetwork();
const nodes: Node[] = [];
try {
  for (const name of ['m1', 'm2', 'm3']) nodes.push(await makeNode(name));
  const initial = nodes.map(({ member }) => `${member.name}=${member.peerUrl}`).join(',');
  for (const { member } of nodes) member.start(initial, 'new');
  await Promise.all(nodes.map(({ member }) => member.ready()));
  for (const { client, port, machine } of nodes) {
    network.knows((await client.status()).header?.memberId ?? 0n, port);
    machine.limitWrites(diskWritesPerSecond);
  }
  network.delayMs = () => random.below(jitterMs + 1);
  await countElections();
} finally {
  for (const { client, machine } of nodes) {
    client.close();
    machine.limitWrites(1e6);
  }
  await Promise.all(nodes.map(({ member }) => member.kill('SIGKILL')));
  await Promise.all([network.close(), ...nodes.map(({ machine }) => machine.close())]);
}

async function makeNode(name: string) {
  const machine = new SlowMachine(2_048);
  machine.limitCpus(cpus);
  const port = { advertised: await freePort(), real: await freePort() };
  await network.listen(port);
  const member = new MemberProcess({
    kind: 'etcd-ts',
    name,
    dataDir: join(machine.folder, name),
    logPath: join(logs, `${name}.log`),
    clientPort: await freePort(),
    peerPort: port.advertised,
    flags: [
      `--listen-peer-urls=http://127.0.0.1:${port.real}`,
      '--fast-failover',
      '--drain-when-unhealthy',
    ],
    runBy: machine.runBy,
  });
  return { machine, port, member, client: new EtcdClient(member.endpoint) };
}

async function countElections(): Promise<void> {
  const load = new HeavyLoad();
  const firstTerm = (await readRoles()).term;
  let [elections, needlessDrains, limitedSeconds] = [0, 0, 0];
  for (let minute = 1; minute <= minutes; minute += 1) {
    const { leader, victim, witness } = await readRoles();
    const hasBadLink = minute % 3 === 0;
    const patience = (await readMetrics([witness]))('etcd_ts_leader_patience_seconds');
    const healthy = hasBadLink ? [leader, witness] : nodes;
    needlessDrains -= countDrains(healthy);
    limitedSeconds -= leader.machine.secondsAtCpuLimit;
    const [silenceMs] = await Promise.all([
      longestSilenceMs(witness, 60_000),
      load.run(leader.member.endpoint, leader.client, loadMs),
      hasBadLink && flap(leader, victim),
    ]);
    needlessDrains += countDrains(healthy);
    limitedSeconds += leader.machine.secondsAtCpuLimit;
    elections = (await readRoles()).term - firstTerm;
    console.log(
      `minute ${minute}${hasBadLink ? ', bad link' : ''}: ${elections} elections; on a good ` +
        `link ${Math.round(patience * 1_000)} ms of patience at first, silences up to ${silenceMs} ms`,
    );
  }
  const sum = await readMetrics(nodes);
  const sync = 'etcd_disk_wal_fsync_duration_seconds';
  const suspicions = sum('etcd_ts_leader_suspicions_total');
  console.log({
    elections,
    needlessDrains,
    suspicions,
    ...load.counts,
    leaderSecondsAtCpuLimit: Math.round(limitedSeconds),
    meanWalSyncMs: Math.round((1_000 * sum(`${sync}_sum`)) / sum(`${sync}_count`)),
  });
  assert.equal(elections, 0, 'a living leader was replaced');
  assert.equal(needlessDrains, 0, 'a healthy member dismissed its clients');
  assert(load.counts.puts > 0 && limitedSeconds > 0, 'the load did not reach the CPU limit');
  assert(minutes < 3 || suspicions > 0, 'the bad link raised no suspicion');
}

function countDrains(of: readonly Node[]): number {
  return of.flatMap(({ member }) => member.logText().match(/draining clients:/g) ?? []).length;
}

async function readRoles() {
  const statuses = await Promise.all(nodes.map(({ client }) => client.status()));
  const at = statuses.findIndex(({ leader, header }) => leader === header?.memberId);
  const [leader, victim, witness] = [0, 1, 2].map((i) => nodes.at((at + i) % 3)) as [
    Node,
    Node,
    Node,
  ];
  return { leader, victim, witness, term: Math.max(...statuses.map(({ raftTerm }) => raftTerm)) };
}

/** Cuts the link again and again, in one direction or in both. */
async function flap(leader: Node, victim: Node): Promise<void> {
  for (const endMs = performance.now() + loadMs; performance.now() < endMs; ) {
    const way = random.below(3);
    if (way !== 0) network.cut(leader.port, victim.port);
    if (way !== 1) network.cut(victim.port, leader.port);
    await sleep(100 + random.below(2_400));
    network.heal();
    await sleep(random.below(500));
  }
}

/** The follower is asked every 100 ms, so a silence may have been that much longer. */
async function longestSilenceMs({ member }: Node, durationMs: number): Promise<number> {
  let longestMs = 0;
  using _ = pollReports(member.clientUrl, 100, ({ millisSinceLeader }) => {
    longestMs = Math.max(longestMs, millisSinceLeader);
  });
  await sleep(durationMs);
  return longestMs;
}

/** Returns a function that sums a metric over these members and its labels. */
async function readMetrics(of: readonly Node[]): Promise<(name: string) => number> {
  const read = async ({ member }: Node) => (await fetch(`${member.clientUrl}/metrics`)).text();
  const text = (await Promise.all(of.map(read))).join('\n');
  return (name) =>
    [...text.matchAll(new RegExp(`^${name}\\b\\S* (\\S+)$`, 'gm'))].reduce(
      (sum, [, value]) => sum + Number(value),
      0,
    );
}
