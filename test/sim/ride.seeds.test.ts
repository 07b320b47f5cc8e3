import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes } from '../../src/base/bytes.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { rounds } from '../support/rounds.ts';
import { testSeed } from '../support/seed.ts';
import { Client } from './client.ts';
import { Cluster, type Node } from './cluster.ts';
import { World } from './event-queue.ts';
import { drawCalmPlan } from './failover.ts';
import { type RideEventName, simulate } from './ride.ts';
import { rideEvents } from './ride-events.ts';

const first = testSeed() % 10 ** 8;

for (const event of Object.keys(rideEvents) as RideEventName[]) {
  test(`applications keep their leases when ${event}`, async () => {
    for (let seed = first; seed < first + rounds(2); seed += 1) {
      assert.equal((await simulate(seed, event)).violation, undefined, `seed ${seed}`);
    }
  });
}

test('a lease loses no time while the leader is stalled, and expires afterwards', async () => {
  const world = new World(1);
  await world.run(async () => {
    const cluster = new Cluster(world, drawCalmPlan(world, []));
    await world.sleep(5_000);
    const [client, leader] = [new Client(cluster), cluster.leader() as Node];
    await client.call(leader, methods.Lease.LeaseGrant, { ID: 1n, TTL: 5 });
    for (const { volume } of cluster.nodes) volume.hang(20_000);
    void client.call(leader, methods.KV.Put, { key: utf8Bytes('a') });
    await world.sleep(23_000);
    assert.equal(cluster.oracle.catchUp().leases.size, 1);
    await world.sleep(3_000);
    assert.equal(cluster.oracle.catchUp().leases.size, 0);
  });
  assert.equal(world.violation, undefined);
});
