/**
 * A run for `--fast-failover`: troubles that must cause no election, and then a leader's death,
 * after which a write must succeed within a bound.
 */
import { utf8Bytes } from '../../src/base/bytes.ts';
import { limits } from '../../src/etcd/config/limits.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { Client } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { cut } from './faults.ts';
import { drawPlan, type Plan } from './plan.ts';
import { Workload } from './workload.ts';

const troubleKinds = ['jitter', 'cpu-limit', 'slow-disk', 'stalled-followers', 'bad-link'] as const;
const deathKinds = ['killed', 'powered-off', 'frozen', 'cut-off'] as const;

type Trouble = (typeof troubleKinds)[number];
type Death = (typeof deathKinds)[number];

const troublesMs = 6_000;
/** Time for the members to forget the delays. */
const calmMs = 15_000;
/** The period of Linux's CPU limits. */
const periodMs = 100;

export async function simulate(seed: number): Promise<World> {
  const world = new World(seed);
  await world.run(async () => {
    const share = world.pick([0.2, 0.6, 1]);
    const troubles = troubleKinds.filter(() => world.chance(share));
    const plan = drawCalmPlan(world, troubles);
    world.tell('plan', `seed ${seed}`, { troubles, cpus: plan.cpus, founders: plan.founders });
    const cluster = new Cluster(world, plan);
    while (!cluster.nodes.every(({ life }) => life?.rpcs)) await world.sleep(plan.electionMs);
    const leader = cluster.leader() as Node;
    const term = termOf(cluster);
    const workload = new Workload(cluster);
    const working = workload.run();
    await Promise.all([
      world.sleep(troublesMs),
      ...troubles.map((kind) => trouble(cluster, leader, kind)),
    ]);
    workload.isRunning = false;
    await working;
    const death = world.pick(deathKinds);
    const boundMs = boundOf(plan, leader, death, troubles);
    const needsCalm = troubles.length > 0 && death !== 'killed' && boundMs < plan.electionMs;
    await world.sleep((needsCalm ? calmMs : 2 * plan.electionMs) + world.between(0, 100));
    if (termOf(cluster) !== term) world.violate(`a needless election under ${troubles.join(', ')}`);
    await replace(cluster, leader, death, boundMs);
  });
  return world;
}

/** Has etcd's default timeouts. In a mixed cluster one member is without the flag. */
export function drawCalmPlan(world: World, troubles: readonly Trouble[]): Plan {
  const founders = world.pick([3, 3, 5]);
  return {
    ...drawPlan(world),
    founders,
    electionMs: 1_000,
    thinkMs: world.pick([300, 1_000]),
    networkMs: world.pick([0.3, 3]),
    syncMs: world.pick([0.3, 3]),
    cpus: troubles.includes('cpu-limit') ? world.pick([0.25, 0.5, 1]) : Number.POSITIVE_INFINITY,
    slowMembers: world.chance(0.2) ? [`m${world.below(founders)}`] : [],
    flags: ['--drain-when-unhealthy'],
    limits,
  };
}

function termOf({ nodes }: Cluster): number {
  return Math.max(...nodes.map(({ life }) => life?.member?.replicatedLog.loop.term ?? 0));
}

async function trouble(cluster: Cluster, leader: Node, kind: Trouble): Promise<void> {
  const { world, plan, network, nodes } = cluster;
  const followers = nodes.filter((node) => node !== leader);
  const endMs = world.nowMs + troublesMs;
  const repeat = async (step: () => Promise<void>): Promise<void> => {
    while (world.nowMs < endMs) await step();
  };
  world.count(kind);
  switch (kind) {
    case 'jitter':
      network.jitterMs = 50;
      await world.sleep(troublesMs);
      network.jitterMs = 0;
      return;
    case 'slow-disk':
      for (const { volume } of nodes) volume.syncMs = world.between(50, 400);
      await world.sleep(troublesMs);
      for (const { volume } of nodes) volume.syncMs = plan.syncMs;
      return;
    case 'cpu-limit': {
      // Several threads use up the quota early in each period. After a while, a rare long step such
      // as a garbage collection takes several periods.
      const calmUntilMs = world.nowMs + troublesMs / 2;
      const throttle = async (node: Node): Promise<void> => {
        const isLong = world.nowMs > calmUntilMs && world.chance(0.1);
        const ms = world.between(0.3, 0.9) * periodMs + (isLong ? 1.5 * periodMs : 0);
        pause([node], world.nowMs + ms);
        await world.sleep(Math.ceil(ms / periodMs) * periodMs - world.between(0, 5));
      };
      const busy = nodes.filter((node) => node === leader || world.chance(0.3));
      await Promise.all(busy.map((node) => repeat(() => throttle(node))));
      return;
    }
    case 'stalled-followers':
      // The leader needs a quorum's answer in every election timeout.
      return await repeat(async () => {
        pause(followers, world.nowMs + world.between(200, 450));
        await world.sleep(world.between(1_500, 2_500));
      });
    case 'bad-link': {
      const victim = world.pick(followers);
      return await repeat(async () => {
        const mend = cut(cluster, [victim], [leader], world.pick(['both', 'in', 'out']));
        await world.sleep(world.between(100, 2_500));
        mend();
        await world.sleep(world.between(0, 500));
      });
    }
  }
}

export function pause(nodes: readonly Node[], untilMs: number): void {
  for (const { life } of nodes) {
    if (life === undefined) continue;
    life.process.pausedUntilMs = Math.max(life.process.pausedUntilMs, untilMs);
  }
}

async function replace(cluster: Cluster, leader: Node, death: Death, boundMs: number) {
  const { world, nodes } = cluster;
  const survivors = nodes.filter((node) => node !== leader);
  const [term, diedMs] = [termOf(cluster), world.nowMs];
  if (death === 'killed' && world.chance(0.5)) void forgetLeader(cluster, leader, survivors);
  world.tell('fault', `${leader.name} is ${death}`);
  if (death === 'frozen') pause([leader], diedMs + 60_000);
  else if (death === 'cut-off') cut(cluster, [leader], survivors, 'both');
  else leader.kill(60_000, death === 'killed' ? 'stays' : 'fails');
  let isWritten = false;
  const client = new Client(cluster);
  while (!isWritten) {
    if (world.nowMs - diedMs > boundMs) {
      return world.violate(`no write within ${boundMs} ms after the leader was ${death}`);
    }
    void client.call(world.pick(survivors), methods.KV.Put, { key: utf8Bytes('z') }).then((put) => {
      isWritten ||= !(put instanceof Error) && (put.header?.raftTerm ?? 0) > term;
    });
    await world.sleep(10);
  }
  if (boundMs < 1_000) world.count(`leader ${death}, replaced within ${boundMs} ms`);
  if (survivors.length === 2 && boundMs < 1_000 && termOf(cluster) > term + 1) {
    world.violate('the two survivors split the vote');
  }
}

/** The operator races the members. Its reports may be outdated, so any survivor can be its choice. */
async function forgetLeader(cluster: Cluster, leader: Node, survivors: readonly Node[]) {
  const request = { leaderId: leader.life?.member?.id ?? 0n, term: termOf(cluster) };
  const candidate = cluster.world.pick(survivors);
  const ask = (node: Node) =>
    new Client(cluster).call(node, methods.Failover.ForgetLeader, {
      ...request,
      campaign: node === candidate,
    });
  await Promise.all(survivors.filter((node) => node !== candidate).map(ask));
  await ask(candidate);
}

function boundOf(plan: Plan, leader: Node, death: Death, troubles: readonly Trouble[]): number {
  const [slow] = plan.slowMembers;
  // Three election timeouts of the longest kind: raft's own may split the vote.
  const usualMs = 6 * plan.electionMs;
  if (slow !== undefined && slow !== leader.name) return usualMs;
  if (death === 'killed') return 100;
  // Members remember pauses for minutes. Those of a CPU limit can use up the election timeout.
  if (slow !== undefined || troubles.includes('cpu-limit')) return usualMs;
  return troubles.includes('bad-link') || troubles.includes('stalled-followers') ? 450 : 350;
}
