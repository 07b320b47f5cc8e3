/** The faults of the ride, each with what applications may expect of it. */

import type { MemberClient } from '../../src/operator/member-client/member-client.ts';
import { ServingReports } from '../../src/operator/member-client/serving-reports.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { ObserveResponse } from '../../src/proto/generated/etcdtspb.ts';
import { Client } from './client.ts';
import type { Cluster, Node } from './cluster.ts';
import { Process } from './event-queue.ts';
import { pause } from './failover.ts';
import { cut } from './faults.ts';

export type RideEvent = {
  /** The one member that is hit. No other member may ever dismiss its clients. */
  readonly victim: 'leader' | 'follower' | 'any' | 'none';
  /**
   * `move`: the victim's applications reach another member if need be, and write on within five
   * seconds. `stay`: no member dismisses its clients.
   */
  readonly clients: 'move' | 'stay';
  /** Whether the members that are not hit take every write. */
  readonly hasQuorum: boolean;
  /** Well clear of the time for which renewals can fail. */
  readonly ttlSeconds: number;
  /** Resolves when the fault is over. */
  readonly inject: (cluster: Cluster, victim: Node) => Promise<void>;
};

const faultMs = 12_000;
const oneFails = { clients: 'move', hasQuorum: true, ttlSeconds: 7 } as const;
const allFail = { victim: 'none', clients: 'stay', hasQuorum: false } as const;

export const rideEvents = {
  "the leader's disk hangs": { ...oneFails, victim: 'leader', inject: hangDisk },
  "a follower's disk hangs": { ...oneFails, victim: 'follower', inject: hangDisk },
  'the leader is cut off': { ...oneFails, victim: 'leader', inject: cutPeers('both') },
  'a follower is cut off': { ...oneFails, victim: 'follower', inject: cutPeers('both') },
  'a member hears and is not heard': { ...oneFails, victim: 'any', inject: cutPeers('out') },
  'a member is heard and does not hear': {
    ...oneFails,
    victim: 'follower',
    inject: cutPeers('in'),
  },
  'only the operator reaches a member': {
    ...oneFails,
    victim: 'any',
    ttlSeconds: 10,
    inject: (cluster, victim) => observed(cluster, () => isolate(cluster, victim)),
  },
  'a member reaches no other': { ...oneFails, victim: 'any', clients: 'stay', inject: isolate },
  "a member's links flap": { ...oneFails, victim: 'any', inject: flap },
  'leadership moves over slow links': { ...allFail, hasQuorum: true, ttlSeconds: 7, inject: move },
  'all disks hang': {
    ...allFail,
    ttlSeconds: 7,
    inject: (cluster) =>
      observed(cluster, async () => {
        for (const { volume } of cluster.nodes) volume.hang(faultMs);
        await cluster.world.sleep(faultMs);
      }),
  },
  'all disks are slow': { ...allFail, ttlSeconds: 7, inject: slowDisks },
  'the quorum is lost for a moment': { ...allFail, ttlSeconds: 20, inject: loseQuorum(1.5, 4) },
  'the quorum is lost for long': { ...allFail, ttlSeconds: 90, inject: loseQuorum(10, 30) },
} as const satisfies Readonly<Record<string, RideEvent>>;

async function hangDisk(cluster: Cluster, victim: Node): Promise<void> {
  const { world, plan } = cluster;
  victim.volume.hang(faultMs);
  await world.sleep(2 * plan.electionMs);
  if ((cluster.leader() ?? victim) === victim) world.violate('no other member leads');
  await world.sleep(faultMs - 2 * plan.electionMs);
}

async function slowDisks({ world, plan, nodes }: Cluster): Promise<void> {
  const syncMs = world.pick([300, 800, 1_500]);
  for (const { volume } of nodes) volume.syncMs = syncMs;
  await world.sleep(faultMs);
  for (const { volume } of nodes) volume.syncMs = plan.syncMs;
}

/** The client ports stay open. */
function cutPeers(way: 'both' | 'out' | 'in'): RideEvent['inject'] {
  return async (cluster, victim) => {
    const mend = cut(cluster, [victim], [...cluster.nodes], way);
    await cluster.world.sleep(faultMs);
    mend();
  };
}

async function isolate(cluster: Cluster, victim: Node): Promise<void> {
  cluster.network.isolated.add(victim.url);
  await cutPeers('both')(cluster, victim);
  cluster.network.isolated.delete(victim.url);
}

/** Each cut is too short to end a connection, so it only delays what is sent. */
async function flap(cluster: Cluster, victim: Node): Promise<void> {
  const { world, nodes, network } = cluster;
  for (const endMs = world.nowMs + faultMs; world.nowMs < endMs; ) {
    const mend = cut(cluster, [victim], [...nodes], world.pick(['both', 'both', 'out']));
    network.unacknowledged = [];
    await world.sleep(world.between(200, 3_500));
    mend();
    for (const sendAgain of network.unacknowledged) sendAgain();
    network.unacknowledged = undefined;
    await world.sleep(world.between(200, 2_000));
  }
}

async function move(cluster: Cluster): Promise<void> {
  const { world, nodes, network } = cluster;
  network.jitterMs = 120;
  for (let moves = 0; moves < 6; moves += 1) {
    const targetID = world.pick(nodes).life?.member?.id ?? 0n;
    const from = cluster.leader() ?? (nodes[0] as Node);
    await new Client(cluster).call(from, methods.Maintenance.MoveLeader, { targetID });
    await world.sleep(world.between(800, 1_500));
  }
  network.jitterMs = 0;
}

/** A majority pauses or is killed, or no member reaches another's peer port. */
function loseQuorum(secondsMin: number, secondsMax: number): RideEvent['inject'] {
  return (cluster) =>
    observed(cluster, async () => {
      const { world, nodes } = cluster;
      const ms = 1_000 * world.between(secondsMin, secondsMax);
      const first = world.below(nodes.length);
      const majority = [...nodes, ...nodes].slice(first, first + (nodes.length + 1) / 2);
      const how = world.pick(['pause', 'kill', 'cut']);
      world.tell('fault', how, { members: majority.map(({ name }) => name), ms });
      const mend = how === 'cut' ? cut(cluster, [...nodes], [...nodes], 'both') : undefined;
      if (how === 'pause') pause(majority, world.nowMs + ms);
      if (how === 'kill') for (const node of majority) node.kill(ms);
      await world.sleep(ms);
      mend?.();
    });
}

/** Runs the fault while the operator's own code observes the members and reports to them. */
async function observed(cluster: Cluster, fault: () => Promise<void>): Promise<void> {
  const reporting = new Map<Node, { member: Pick<MemberClient, 'read'>; last: ObserveResponse }>();
  const { clock } = new Process(cluster.world, 0);
  const reports = new ServingReports(clock, () => [...reporting.values()]);
  const client = new Client(cluster, 'root', 2_000);
  let isOver = false;
  const observe = async (node: Node): Promise<void> => {
    const read: MemberClient['read'] = async (method, request) => {
      const answer = await client.call(node, method, request);
      if (answer instanceof Error) throw answer;
      return answer;
    };
    const stream = await client.stream(node, methods.Failover.Observe, {});
    while (!isOver && stream.isOpen) {
      const last = await stream.next(500);
      if (last === undefined) continue;
      reporting.set(node, { member: { read }, last });
      if (last.outage !== undefined) reports.wake();
    }
    reporting.delete(node);
    stream.close();
  };
  const observing = Promise.all(cluster.nodes.map(observe));
  await cluster.world.sleep(50);
  await fault();
  isOver = true;
  await observing;
}
