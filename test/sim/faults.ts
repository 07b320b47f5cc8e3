/** What goes wrong: faults begin at random times, overlap, and each ends by itself. */

import { forgetLeader } from './chores.ts';
import { Client } from './client.ts';
import type { Cluster, Node } from './cluster.ts';
import { checkExport, download } from './exports.ts';
import type { FaultKind } from './plan.ts';
import type { Workload } from './workload.ts';

type Clients = Pick<Workload, 'clingTo' | 'read' | 'readAfterPut'>;

/** Resolves when the last fault has ended. */
export async function injectFaults(cluster: Cluster, workload: Clients): Promise<void> {
  const { world, plan } = cluster;
  const endMs = world.nowMs + plan.faultsMs;
  const running: Promise<void>[] = [];
  cluster.betweenSlices = (node) =>
    world.nowMs < endMs && world.chance(0.15) ? interrupt(cluster, workload, node, running) : 0;
  for (;;) {
    await world.sleep(world.between(0.1, 3) * plan.electionMs);
    if (world.nowMs >= endMs) break;
    const lastsMs = world.pick([0.2, 1.5, 3, 6]) * world.between(0.5, 1) * plan.electionMs;
    const kind = world.pick(plan.faults);
    const node = victim(cluster);
    const where = ['all-lose-power', 'lossy-network', 'failover'].includes(kind)
      ? ''
      : ` of ${node.name}`;
    world.tell('fault', `${kind}${where} for ${Math.round(lastsMs)} ms`);
    world.count(kind);
    if (kind === 'failover') await workload.clingTo(cluster.leader() ?? node);
    running.push(
      kind === 'failover'
        ? failOver(cluster, workload, cluster.leader() ?? node, lastsMs)
        : inject(cluster, kind, node, lastsMs),
    );
  }
  await Promise.all(running);
}

/**
 * The operator cannot reach a leader that is cut off, but some clients still can. Among five
 * members, one follower stays with it.
 */
async function failOver(cluster: Cluster, workload: Clients, leader: Node, lastsMs: number) {
  const { world, plan, nodes } = cluster;
  const followers = nodes.filter((one) => one !== leader);
  const side = nodes.length < 5 ? [leader] : [leader, world.pick(followers)];
  const survivors = nodes.filter((one) => !side.includes(one));
  const mend = cut(cluster, side, survivors, 'both');
  await world.sleep(world.between(0, 0.3) * plan.electionMs);
  const successor = world.pick(survivors);
  await forgetLeader(new Client(cluster), successor, survivors);
  void workload.readAfterPut(successor, side);
  await world.sleep(lastsMs);
  mend();
}

/** A moment between two slices is too short to be hit by chance, so it is stretched and aimed at. */
function interrupt(
  cluster: Cluster,
  workload: Clients,
  node: Node,
  running: Promise<void>[],
): number {
  const { world, plan } = cluster;
  const pauseMs = 2 * plan.networkMs + 4 * plan.syncMs;
  const client = new Client(cluster);
  const later = async (): Promise<void> => {
    const dice = world.below(30);
    if (dice === 0) {
      await world.sleep(world.between(0, pauseMs));
      await inject(
        cluster,
        world.pick(['kill', 'power-loss', 'restart']),
        node,
        plan.electionMs / 5,
      );
    } else if (dice === 1) {
      const file = await download(cluster, client, node, 0);
      if (file !== undefined) await checkExport(cluster, `a snapshot of ${node.name}`, file);
      world.count('snapshot between slices');
    } else {
      await workload.read(client, node, 'local');
    }
  };
  running.push(later());
  return pauseMs;
}

/** Often the leader, or a member that is loading a snapshot. */
function victim(cluster: Cluster): Node {
  const { world, nodes } = cluster;
  const loading = nodes.find(({ life }) => life?.state?.loading !== undefined);
  return world.pick([loading, cluster.leader(), undefined]) ?? world.pick(nodes);
}

export async function inject(
  cluster: Cluster,
  kind: Exclude<FaultKind, 'failover'>,
  node: Node,
  lastsMs: number,
) {
  const { world, plan, network } = cluster;
  const { life, volume } = node;
  let undo = (): void => {};
  switch (kind) {
    case 'kill':
      node.kill(lastsMs);
      break;
    case 'power-loss':
      node.kill(lastsMs, 'fails');
      break;
    case 'all-lose-power':
      for (const one of cluster.nodes) one.kill(world.between(0, lastsMs), 'fails');
      break;
    case 'restart':
      void node.stop(lastsMs);
      break;
    case 'pause':
      if (life !== undefined) {
        life.process.pausedUntilMs = Math.max(life.process.pausedUntilMs, world.nowMs + lastsMs);
      }
      break;
    case 'slow-member': {
      const usualMs = life?.process.turnMs ?? 0;
      volume.syncMs = world.between(0.1, 0.6) * plan.electionMs;
      if (life !== undefined) life.process.turnMs = world.between(1, 40);
      undo = () => {
        volume.syncMs = plan.syncMs;
        if (life !== undefined) life.process.turnMs = Math.min(usualMs, life.process.turnMs);
      };
      break;
    }
    case 'hanging-disk':
      volume.hang(lastsMs);
      break;
    case 'full-disk':
      volume.capacityBytes = volume.usedBytes + world.pick([0, 5_000, 20_000, 60_000]);
      if (life !== undefined) life.hadBadDisk = true;
      undo = () => {
        volume.capacityBytes = Number.POSITIVE_INFINITY;
      };
      break;
    case 'failed-sync':
      volume.files.failSync(1 + world.below(4), world);
      if (life !== undefined) life.hadBadDisk = true;
      undo = () => volume.files.failSync(0);
      break;
    case 'partition':
      undo = partition(cluster, node);
      break;
    case 'slow-link':
      undo = slowDown(cluster, node);
      break;
    case 'lossy-network':
      network.loss = world.pick([0.05, 0.3]);
      undo = () => {
        network.loss = 0;
      };
      break;
  }
  await world.sleep(lastsMs);
  undo();
}

/** Gives a node's links so little bandwidth that its entries and snapshots queue up. */
function slowDown({ world, plan, network, nodes }: Cluster, node: Node): () => void {
  const bytesPerMs = world.pick([1, 4, 20]);
  const queueMs = world.pick([0, 0.1, 0.5]) * plan.electionMs;
  const wires = nodes
    .filter((other) => other !== node)
    .flatMap(({ url }) => [
      network.slowDown(node.url, url, bytesPerMs, queueMs),
      network.slowDown(url, node.url, bytesPerMs, queueMs),
    ]);
  return () => {
    for (const wire of wires) wire.bytesPerMs = Number.POSITIVE_INFINITY;
  };
}

/** Cuts a node, and perhaps a second, from some or all others, in one direction or both. */
function partition(cluster: Cluster, node: Node): () => void {
  const { world, nodes } = cluster;
  const side = [node, ...(world.chance(0.3) ? [world.pick(nodes)] : [])];
  const isPartial = world.chance(0.25);
  const others = nodes.filter((one) => !side.includes(one) && !(isPartial && world.chance(0.5)));
  return cut(cluster, side, others, world.pick(['both', 'both', 'out', 'in']));
}

/** Returns a function that mends the links. */
export function cut(
  { world, network }: Cluster,
  side: Node[],
  others: Node[],
  way: 'both' | 'out' | 'in',
): () => void {
  const links = side.flatMap(({ url }) =>
    others.flatMap((other) => [
      ...(way === 'in' ? [] : [`${url}>${other.url}`]),
      ...(way === 'out' ? [] : [`${other.url}>${url}`]),
    ]),
  );
  for (const link of links) network.cuts.add(link);
  world.tell('fault', 'cut', { links: links.join(' ').replace(/http:..|:2380/g, '') });
  return () => {
    for (const link of links) network.cuts.delete(link);
  };
}
