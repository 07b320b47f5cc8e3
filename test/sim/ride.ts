/**
 * A run that applications judge. Each stays on one member until that sends it away, while one event
 * hits a calm cluster, in some runs twice. It must keep its lease, by its own clock and by the
 * cluster's, wherever it would on etcd.
 */
import { utf8Bytes } from '../../src/base/bytes.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { Client } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { drawCalmPlan } from './failover.ts';
import { type RideEvent, rideEvents } from './ride-events.ts';

const { KV, Lease } = methods;

export type RideEventName = keyof typeof rideEvents;

const stallMsMax = 5_000;
/** The time after a fault in which the cluster must become whole again. */
const recoveryMs = 8_000;
/** The pause of etcd's Go client before it opens another stream for renewals. */
const renewalRetryMs = 500;

export async function simulate(seed: number, chosen?: RideEventName): Promise<World> {
  const world = new World(seed);
  await world.run(async () => {
    const name = chosen ?? world.pick(Object.keys(rideEvents) as RideEventName[]);
    const cluster = new Cluster(world, drawCalmPlan(world, []));
    while (!cluster.nodes.every(({ life }) => life?.rpcs)) await world.sleep(500);
    const times = world.chance(0.3) ? 2 : 1;
    for (let time = 1; time <= times; time += 1) await rideOnce(cluster, name, time);
  });
  return world;
}

type Ride = {
  readonly cluster: Cluster;
  readonly event: RideEvent;
  readonly healthy: readonly Node[];
  endMs: number;
};

async function rideOnce(cluster: Cluster, name: RideEventName, time: number): Promise<void> {
  const { world, nodes } = cluster;
  const event: RideEvent = rideEvents[name];
  const leader = cluster.leader() as Node;
  const follower = world.pick(nodes.filter((node) => node !== leader));
  const any = world.pick([leader, follower]);
  const victim = { leader, follower, any, none: undefined }[event.victim];
  const healthy = nodes.filter((node) => node !== victim);
  const ride: Ride = { cluster, event, healthy, endMs: Number.POSITIVE_INFINITY };
  // An application that stays on the victim loses its lease, as it does on etcd.
  const homes = event.clients === 'stay' ? healthy : nodes;
  for (const node of nodes) node.dismissals = 0;
  const running = homes.flatMap((home, at) => [
    holdLease(ride, home, BigInt(10 * time + at)),
    write(ride, home),
  ]);
  await world.sleep(world.between(500, 3_000));
  world.tell('fault', name, { member: victim?.name });
  world.count(name);
  await event.inject(cluster, victim ?? leader);
  ride.endMs = world.nowMs + recoveryMs;
  await Promise.all([...running, world.sleep(recoveryMs)]);
  const needless = homes.find((node) => node !== victim && node.dismissals > 0);
  if (needless !== undefined) world.violate(`${needless.name} has dismissed its clients`);
  if (event.clients === 'stay' && victim?.dismissals) world.violate('a drain without evidence');
  for (const node of nodes) {
    const put = await new Client(cluster).call(node, KV.Put, { key: utf8Bytes('after') });
    if (put instanceof Error) world.violate(`${node.name} does not serve again: ${put.message}`);
  }
}

/** The member that an application reaches through a Service, after it first reached `home`. */
function connected({ healthy }: Ride, home: Node): Node {
  return home.dismissals === 0 ? home : (healthy[0] as Node);
}

/** Renews after a third of the TTL, and gives up after a TTL without an answer, as Go's client. */
async function holdLease(ride: Ride, home: Node, ID: bigint): Promise<void> {
  const { world } = ride.cluster;
  const ttlMs = 1_000 * ride.event.ttlSeconds;
  const client = new Client(ride.cluster);
  await client.call(home, Lease.LeaseGrant, { ID, TTL: ride.event.ttlSeconds });
  for (let deadlineMs = world.nowMs + ttlMs, isLast = false; !isLast; ) {
    const stream = await client.stream(connected(ride, home), Lease.LeaseKeepAlive, { ID });
    const answer = await stream.next(Math.max(0, deadlineMs - world.nowMs) + 1);
    stream.close();
    if (answer?.TTL === 0 || world.nowMs > deadlineMs) {
      return world.violate(`the application of ${home.name} has lost its lease`);
    }
    if (answer !== undefined) deadlineMs = world.nowMs + ttlMs;
    // The last renewal comes after the fault, and shows that the cluster still has the lease.
    isLast = answer !== undefined && world.nowMs >= ride.endMs;
    if (!isLast) await world.sleep(answer === undefined ? renewalRetryMs : ttlMs / 3);
  }
}

async function write(ride: Ride, home: Node): Promise<void> {
  const { world } = ride.cluster;
  const { hasQuorum } = ride.event;
  const client = new Client(ride.cluster, 'root', stallMsMax);
  for (let writtenMs = world.nowMs; world.nowMs < ride.endMs; ) {
    const node = connected(ride, home);
    const put = await client.call(node, KV.Put, { key: utf8Bytes(home.name) });
    if (hasQuorum && world.nowMs - writtenMs > stallMsMax) {
      return world.violate(`the application of ${home.name} stalls`);
    }
    if (!(put instanceof Error)) writtenMs = world.nowMs;
    else if (hasQuorum && ride.healthy.includes(node)) {
      return world.violate(`a write at ${node.name} failed: ${put.message}`);
    }
    await world.sleep(world.between(0, 400));
  }
}
