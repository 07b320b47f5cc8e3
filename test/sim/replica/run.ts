/**
 * One run: clients write to a source while faults hit it, its replica and the followers. Then the
 * clients are cut off or the source is lost, and the replica is promoted under further faults.
 *
 * A run checks that:
 * - the replica has the source's keys at every revision, and stops only after a real gap,
 * - no follower's clock hides that reports stay out,
 * - it serves no write, renewal or linearizable read before the promotion, and refuses none after,
 * - a planned promotion succeeds, with every write and lease acknowledged before its last look at
 *   the source, and later puts are reported,
 * - no lease expires on a replica, and after the promotion each lives its full TTL and then ends,
 * - a forced promotion is refused only for a write that the replica lacks. It passes the source's
 *   revisions, and watches at those end as compacted,
 * - no deleted user or revoked role comes back, and a planned promotion has the source's users,
 * - `member/format` is there for as long as the role, and is gone at the end,
 * - no member ends by itself, and all end with equal hashes.
 *
 * Seeding, passwords, Go etcd and revisions of a thousand deletions are left to other tests.
 */
import { Client } from '../client.ts';
import type { Cluster, Node } from '../cluster.ts';
import { Process, World } from '../event-queue.ts';
import { cut, inject, injectFaults } from '../faults.ts';
import { Followers } from './followers.ts';
import { Load } from './load.ts';
import {
  checkBump,
  checkLatePuts,
  checkNothingLost,
  checkRest,
  checkServing,
  watchAt,
} from './outcome.ts';
import { type Pair, startPair } from './pair.ts';
import { Promoter } from './promoter.ts';
import { heldSteps } from './steps.ts';
import { Administrator } from './users.ts';
import { Witness } from './witness.ts';

export async function simulate(seed: number): Promise<World> {
  const world = new World(seed);
  // The deadlines of calls are read from the system's clock, and must not differ between runs.
  const { now } = Date;
  Date.now = new Process(world, 0).clock.wallMs;
  await world.run(async () => await play(await startPair(world)));
  Date.now = now;
  return world;
}

async function play(pair: Pair): Promise<void> {
  const { world, source, replica } = pair;
  const witness = new Witness(pair);
  const followers = new Followers(pair);
  const mayOvertake = world.chance(0.1);
  const load = new Load(pair, () => (mayOvertake ? Number.POSITIVE_INFINITY : witness.revision));
  const administrator = new Administrator(pair);
  const [working, probing] = [Promise.all([load.run(), administrator.run(load)]), witness.probe()];
  const faultsMs = Math.max(source.plan.faultsMs, replica.plan.faultsMs);
  const faults = Promise.all([...disturb(pair, witness), followers.injectFaults(faultsMs)]);
  await world.sleep(world.between(0.1, 0.5) * faultsMs);
  const releaseFollower = world.chance(0.5)
    ? followers.startAndHold(world.pick(heldSteps))
    : () => {};
  // Some promotions begin among the faults.
  await (world.chance(0.3) ? world.sleep(world.between(0, 0.5) * faultsMs) : faults);
  const hasStaleMember = world.chance(0.3);
  if (hasStaleMember) await leaveBehind(source);
  const isSourceLost = world.chance(0.2);
  world.tell('run', isSourceLost ? 'the source is lost' : 'the clients are cut off');
  if (isSourceLost) for (const node of source.nodes) node.kill(Number.POSITIVE_INFINITY, 'fails');
  load.isRunning = false;
  await working;
  const next = world.pick([witness.revision, source.oracle.catchUp().current]) + 1;
  const waiting = isSourceLost && (await watchAt(pair, world.pick(replica.nodes), next));
  const promoter = new Promoter(pair, { load, followers, witness, releaseFollower });
  await promoter.run({ isSourceLost, hasStaleMember });
  await faults;
  const { promoted } = witness;
  const look = promoted && promoter.looks.get(promoted.atMs);
  if (!promoted || !look) return world.violate('the command succeeded without a promotion');
  world.count(promoted.isForced ? 'forced promotion' : 'planned promotion');
  if (waiting && (await waiting(promoted))) world.count('waiting watch compacted');
  if (promoted.isForced) await checkBump(pair, promoted);
  else {
    checkNothingLost(pair, load, promoted, look);
    await checkLatePuts(pair, load, promoted.revision);
  }
  for (const node of source.nodes) node.kill(Number.POSITIVE_INFINITY);
  await checkServing(pair, witness, promoted.revision);
  witness.isProbing = false;
  await probing;
  await checkRest(pair, promoted);
  await administrator.check(!promoted.isForced);
  if (replica.nodes.some((node) => node.snapshotsLoaded > 0)) world.count('snapshot of a replica');
}

/** Cuts a member off for the clients' last writes, and for the beginning of the promotion. */
async function leaveBehind(cluster: Cluster): Promise<void> {
  const { world, nodes } = cluster;
  const node = world.pick(nodes.filter((one) => one !== cluster.leader()));
  const mend = cut(
    cluster,
    [node],
    nodes.filter((one) => one !== node),
    'both',
  );
  world.at(world.nowMs + world.between(3_000, 9_000), mend);
  await world.sleep(1_000);
}

/** Starts the faults of both clusters. */
function disturb({ source, replica }: Pair, witness: Witness): Promise<void>[] {
  const clients = {
    clingTo: () => Promise.resolve(),
    readAfterPut: () => Promise.resolve(),
    read: (client: Client, node: Node) => witness.read(client, node),
  };
  const running = [source, replica].map((cluster) => injectFaults(cluster, clients));
  // The usual interruption compares an export with the cluster's own log, which has only replays.
  const endMs = replica.world.nowMs + replica.plan.faultsMs;
  replica.betweenSlices = (node) =>
    replica.world.nowMs < endMs ? interrupt(replica, witness, node) : 0;
  return running;
}

/** Reads from a member that has applied part of a revision, or ends it there. */
function interrupt(replica: Cluster, witness: Witness, node: Node): number {
  const { world, plan } = replica;
  if (!world.chance(0.15)) return 0;
  const pauseMs = 2 * plan.networkMs + 4 * plan.syncMs;
  const end = (): void => void inject(replica, world.pick(['kill', 'power-loss']), node, 200);
  world.count('replay between slices');
  if (world.chance(0.1)) world.at(world.nowMs + world.between(0, pauseMs), end);
  else void witness.read(new Client(replica), node);
  return pauseMs;
}
