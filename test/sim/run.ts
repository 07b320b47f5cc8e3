/**
 * One run: faults under load, then calm under load, then quiet, in which everything is compared.
 *
 * A run checks that:
 * - every answer is the model's at its revision, and in the order of real time,
 * - watches get every event once, and no lease ends before its time,
 * - `top` counts the model's keys, and at rest its old versions,
 * - the counters of prefix quotas equal a fresh scan,
 * - no comparison of the members finds a difference, and no alarm is raised,
 * - no member ends by itself, unless its disk has failed or its store was damaged,
 * - a damaged record gives no wrong answer, and a damaged tree none after the next walk or start,
 * - no damage enters a snapshot, and only a member that was damaged has a finding,
 * - damaged members are replaced, unless so many are damaged that no repair is possible,
 * - after the faults, every member catches up in bounded time, with at most one new snapshot,
 * - all exports are equal to the model, and the table and log checks of `db check` find nothing,
 * - a volume keeps one store and a bounded log, and two copies during a load.
 */

import { utf8Bytes } from '../../src/base/bytes.ts';
import { noProgress } from '../../src/base/progress.ts';
import { checkTables } from '../../src/etcd/db/damage/check-tables.ts';
import { checkWal } from '../../src/etcd/db/damage/check-wal.ts';
import { Findings } from '../../src/etcd/db/damage/findings.ts';
import { readRevisionMarks } from '../../src/etcd/state/mvcc/compaction.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { Chores } from './chores.ts';
import { Client } from './client.ts';
import { Cluster, dataDir, type Node } from './cluster.ts';
import { Damage, DamageDice } from './damage.ts';
import { World } from './event-queue.ts';
import { checkExport, download, recordsOf } from './exports.ts';
import { simulate as simulateFailover } from './failover.ts';
import { injectFaults } from './faults.ts';
import { drawPlan, type Plan } from './plan.ts';
import { checkAllCounts, keepCounting, quotaFile } from './quotas.ts';
import { simulate as simulateRide } from './ride.ts';
import { checkScans, keepScanning } from './scans.ts';
import { Workload } from './workload.ts';

/** Every tenth seed is a run of failover.ts, every twentieth of ride.ts, and a fifth has damage. */
export async function simulate(seed: number): Promise<World> {
  if (seed % 10 === 0) return await simulateFailover(seed);
  if (seed % 20 === 14) return await simulateRide(seed);
  return await simulateFaults(seed, seed % 5 === 3);
}

export async function simulateFaults(seed: number, hasDamage: boolean): Promise<World> {
  const dice = hasDamage ? new DamageDice(seed) : undefined;
  const world = new World(seed);
  await world.run(async () => {
    const drawn = drawPlan(world);
    const hasQuotas = seed % 4 === 0;
    const usual: Plan = {
      ...drawn,
      faults: seed % 4 === 3 ? [...drawn.faults, 'slow-link'] : drawn.faults,
      flags: [
        ...drawn.flags,
        `--compare-members-time=${3 * drawn.electionMs}ms`,
        `--store-check-interval=${4 * drawn.electionMs}ms`,
        ...(hasQuotas ? [`--prefix-quota-file=${quotaFile}`] : []),
      ],
    };
    const plan = dice?.adapt(usual) ?? usual;
    const { limits, ...shown } = plan;
    world.tell('plan', `seed ${seed}`, { ...shown, snapshotHoldMs: limits.snapshotHoldMs });
    const cluster = new Cluster(world, plan);
    const workload = new Workload(cluster);
    const chores = new Chores(cluster);
    const working = workload.run();
    const doing = chores.run();
    // Calls take another path while `top` counts them, so half of the seeds go without it.
    const isWatched = seed % 2 === 1;
    const scanning = isWatched ? keepScanning(cluster, chores) : undefined;
    const counting = hasQuotas ? keepCounting(cluster, workload) : undefined;
    const damage = dice && new Damage(cluster, chores, dice);
    const damaging = damage?.run();
    await injectFaults(cluster, workload);
    if (damaging !== undefined) await damaging;
    chores.isRunning = false;
    await doing;
    if (scanning !== undefined) await scanning;
    if (damage !== undefined && !(await repair(cluster, damage))) return;
    await catchUp(cluster, workload, chores);
    workload.isRunning = false;
    await working;
    if (counting !== undefined) await counting;
    if (world.chance(0.8)) await sweep(cluster);
    await settle(cluster, workload);
    await compare(cluster);
    if (isWatched) await within(cluster, 30_000, () => checkScans(cluster));
    if (hasQuotas) await within(cluster, 30_000, () => checkAllCounts(cluster));
  });
  return world;
}

/** Polls until `lacking` returns nothing. */
async function within(
  { world, plan }: Cluster,
  boundMs: number,
  lacking: () => Promise<string | undefined> | string | undefined,
): Promise<void> {
  const endMs = world.nowMs + boundMs;
  for (let lack = await lacking(); lack !== undefined; lack = await lacking()) {
    if (world.nowMs > endMs) world.violate(`after ${Math.round(boundMs)} ms, ${lack}`);
    await world.sleep(plan.electionMs / 2);
  }
}

/** Replaces every member that has damage. Returns false if the cluster is beyond repair. */
async function repair(cluster: Cluster, damage: Damage): Promise<boolean> {
  const { world, plan, oracle } = cluster;
  let stuck = { members: '', sinceMs: 0, index: 0 };
  let isBeyondRepair = false;
  // With --strict-reconfig-check, each change of the members waits for five seconds of connections.
  const stepMs = 2 * plan.loadMs + 10 * plan.electionMs + 5_000;
  await within(cluster, 4 * plan.founders * stepMs, async () => {
    const lack = await damage.replaceSome();
    const members = cluster.nodes.map(({ name }) => name).join();
    oracle.catchUp();
    if (members !== stuck.members) stuck = { members, sinceMs: world.nowMs, index: oracle.index };
    isBeyondRepair = world.nowMs > stuck.sinceMs + stepMs && damage.isBeyondRepair(stuck.index);
    return isBeyondRepair ? undefined : lack;
  });
  world.count(isBeyondRepair ? 'damage beyond repair' : 'damage repaired');
  return !isBeyondRepair;
}

/**
 * While the load goes on, every member must come close to the others. It may finish a load that it
 * has begun, and get one more snapshot.
 */
async function catchUp(cluster: Cluster, workload: Workload, chores: Chores): Promise<void> {
  const { world, plan, oracle } = cluster;
  world.tell('run', 'the faults are over');
  const loadedBefore = new Map(cluster.nodes.map((node) => [node, node.snapshotsLoaded]));
  const client = new Client(cluster);
  const caughtUp = new Set<Node>();
  await within(cluster, 2 * plan.loadMs + 30 * plan.electionMs, async () => {
    const learners = await chores.learnMembers(world.pick(cluster.nodes));
    if (learners === undefined) return 'the cluster does not list its members';
    for (const node of cluster.nodes.filter((one) => !caughtUp.has(one))) {
      if (node.snapshotsLoaded - (loadedBefore.get(node) ?? 0) > 2) {
        world.violate(`${node.name} gets snapshot after snapshot`);
      }
      oracle.catchUp();
      const { index } = oracle;
      const isLearner = learners.includes(node);
      const hasRead = await workload.read(client, node, isLearner ? 'local' : 'newest');
      if (hasRead && isLearner) await world.sleep(plan.electionMs / 2);
      if (hasRead && (node.life?.state?.position().index ?? 0) >= index) caughtUp.add(node);
    }
    const behind = cluster.nodes.find((node) => !caughtUp.has(node));
    return behind && `${behind.name} has not caught up`;
  });
}

/** Deletes half of the keys and compacts. A version that any member has missed then stands alone. */
async function sweep(cluster: Cluster): Promise<void> {
  const { world, oracle, nodes } = cluster;
  const client = new Client(cluster);
  const [key, rangeEnd] = [utf8Bytes('a'), utf8Bytes('b')];
  await client.call(world.pick(nodes), methods.KV.DeleteRange, { key, rangeEnd });
  await client.call(world.pick(nodes), methods.KV.Put, { key: rangeEnd });
  await client.call(world.pick(nodes), methods.KV.Compact, { revision: oracle.catchUp().current });
}

/** Without load, leases must end, compactions finish, and watchers get the last event. */
async function settle(cluster: Cluster, workload: Workload): Promise<void> {
  const { world, plan, oracle } = cluster;
  world.tell('run', 'the load is over');
  await within(cluster, 60_000 + plan.loadMs, () => {
    const model = oracle.catchUp();
    if (model.leases.size > 0) return 'a lease has not ended';
    for (const { name, life } of cluster.nodes) {
      const { state } = life ?? {};
      if (state?.position().index !== oracle.index || state.loading) return `${name} is behind`;
      const { scheduled, finished } = state.current.backend.read(readRevisionMarks);
      if (finished < scheduled) return `${name} has not finished its compaction`;
    }
    const waiting = workload.watched.find(({ prefix, revision }) =>
      model.changes(revision).some(({ key }) => key.startsWith(prefix)),
    );
    return waiting && `a watcher still waits for revision ${waiting.revision}`;
  });
  workload.checkLeases();
}

async function compare(cluster: Cluster): Promise<void> {
  const { world, oracle } = cluster;
  const client = new Client(cluster);
  const exported = new Map<Node, string[]>();
  // A login or a new cluster version is an entry, so the exports are taken until none came between.
  await within(cluster, 30_000, async () => {
    const { index } = oracle;
    for (const node of cluster.nodes) {
      const file = await download(cluster, client, node, 0);
      if (file === undefined) return `${node.name} gives no snapshot`;
      const { store, auth } = await checkExport(cluster, `the export of ${node.name}`, file);
      const users = [...oracle.users.keys()].sort().join();
      const isRight = auth.isEnabled === oracle.isAuthEnabled && auth.userNames().join() === users;
      if (store.currentRevision !== oracle.model.current || !isRight) {
        world.violate(`the export of ${node.name} has another revision or other users`);
      }
      exported.set(node, recordsOf(file));
    }
    return oracle.index === index ? undefined : 'entries keep coming';
  });
  const [first, ...others] = cluster.nodes as [Node, ...Node[]];
  for (const node of others) {
    const [ours = [], theirs = []] = [exported.get(first), exported.get(node)];
    const odd =
      ours.find((one) => !theirs.includes(one)) ?? theirs.find((one) => !ours.includes(one));
    if (odd !== undefined)
      world.violate(`exports of ${first.name} and ${node.name} differ: ${odd}`);
  }
  for (const node of cluster.nodes) await checkVolume(cluster, node);
}

/** `db check` finds nothing, and the volume has one store and no more log than it should. */
async function checkVolume({ world, plan }: Cluster, { name, life, volume }: Node): Promise<void> {
  const findings = new Findings();
  life?.state?.current.backend.read((txn) => checkTables(txn, findings, noProgress));
  const wal = await checkWal(dataDir.wal, volume.files, findings);
  const damage = findings.described.find(({ severity }) => severity === 'damage');
  if (damage !== undefined) world.violate(`db check of ${name}: ${damage.kind}: ${damage.message}`);
  const copies = volume.copies().filter((copy) => !copy.endsWith('.part'));
  if (copies.length !== 1) world.violate(`${name} keeps ${copies.join(', ')}`);
  // A segment is released once a marker follows it, and markers are `--snapshot-count` apart.
  const entryBytes = plan.valueBytesMax / 2 + 150;
  const segmentsMax = 3 + (2 * plan.snapshotCount * entryBytes) / plan.limits.walSegmentBytes;
  if ((wal?.segments ?? 0) > segmentsMax) world.violate(`${name} keeps ${wal?.segments} segments`);
}
