/** A source and its replica in one world. */
import { join } from 'node:path';
import { replicaKey } from '../../../src/etcd/state/replica/replica-role.ts';
import { withChecksums } from '../../../src/etcd/storage/backend/checksums/checked-backend.ts';
import { markAsReplica } from '../../../src/etcd/storage/data-dir/format-file.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { encodeReplicaRecord } from '../../../src/proto/generated/replicapb.ts';
import { Replica, type Sides } from '../../../src/replica/sides.ts';
import { usersFingerprint } from '../../../src/replica/users/source-users.ts';
import { Cluster, dataDir, type Node } from '../cluster.ts';
import { Process, type World } from '../event-queue.ts';
import { drawPlan } from '../plan.ts';
import { dial, type Program } from './link.ts';

export type Pair = { readonly world: World; readonly source: Cluster; readonly replica: Cluster };

export const memberFolder = join(dataDir.root, 'member');

/** The replica starts as if it had been seeded from the empty source. */
export async function startPair(world: World): Promise<Pair> {
  const source = newCluster(world, 's', { startsAtOnce: true });
  const process = new Process(world, 0);
  const dialed = dial(source, 'source', { process });
  const connection = await dialed.session.connect();
  const { header } = await connection.call(methods.Maintenance.Status, {}, Date.now() + 60_000);
  const record = encodeReplicaRecord({
    sourceId: header?.clusterId ?? 0n,
    sourceEndpoints: (await dialed.session.settings()).endpoints,
    seededUsers: await usersFingerprint({ ...dialed, answerMs: 60_000 }, connection),
    seededMs: process.clock.wallMs(),
  });
  const replica = newCluster(world, 'r', { startsAtOnce: false });
  await Promise.all(replica.nodes.map((node) => seed(node, process, record)));
  for (const node of replica.nodes) node.start();
  return { world, source, replica };
}

function newCluster(world: World, prefix: string, { startsAtOnce }: { startsAtOnce: boolean }) {
  const drawn = drawPlan(world);
  const slowMembers = drawn.slowMembers.map((name) => name.replace('m', prefix));
  // Three members each keep a run short.
  const plan = { ...drawn, founders: 3, slowMembers };
  const { limits: _, ...shown } = plan;
  world.tell('plan', prefix, shown);
  return new Cluster(world, plan, { prefix, startsAtOnce });
}

async function seed({ volume }: Node, process: Process, record: Uint8Array): Promise<void> {
  const disk = volume.diskOf(process);
  const dir = await dataDir.currentState(disk);
  const stores = volume.storesOf(process);
  const store = withChecksums(await stores.open({ dir } as Parameters<typeof stores.open>[0]));
  store.write((txn) => txn.put('meta', replicaKey, record));
  await store.checkpoint();
  await markAsReplica(disk, memberFolder);
  for (const folder of ['/', dataDir.root, memberFolder, dataDir.state]) await disk.syncDir(folder);
}

/** What a command has once it has connected. Throws if the replica does not answer. */
export async function openSides(pair: Pair, who: string, program: Program): Promise<Sides> {
  const times = dial(pair.replica, 'replica', program);
  return {
    source: dial(pair.source, 'source', program),
    replica: await Replica.open(await times.session.connect(), times),
    clock: program.process.clock,
    stop: new AbortController().signal,
    say: (line) => pair.world.tell(who, line),
  };
}

/** Polls until `lacking` returns nothing. */
export async function within(
  world: World,
  boundMs: number,
  lacking: () => Promise<string | undefined> | string | undefined,
): Promise<void> {
  const endMs = world.nowMs + boundMs;
  for (let lack = await lacking(); lack !== undefined; lack = await lacking()) {
    if (world.nowMs > endMs) world.violate(`after ${Math.round(boundMs)} ms, ${lack}`);
    await world.sleep(250);
  }
}

/** A command reports an expected error and ends. Any other is a fault of its code. */
export function tellFailure(world: World, who: string, error: unknown): void {
  world.tell(who, 'fails', { error });
  if (error instanceof TypeError || error instanceof RangeError) world.violate(`${error.stack}`);
}
