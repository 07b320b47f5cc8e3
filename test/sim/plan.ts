/** What a seed draws before anything runs: limits that a small run reaches, and a mix of faults. */
import { type Limits, limits } from '../../src/etcd/config/limits.ts';
import type { World } from './event-queue.ts';

export const faultKinds = [
  'kill',
  'power-loss',
  'all-lose-power',
  'restart',
  'pause',
  'slow-member',
  'hanging-disk',
  'full-disk',
  'failed-sync',
  'partition',
  'lossy-network',
  'failover',
] as const;

export const choreKinds = [
  'compact',
  'defragment',
  'snapshot',
  'hash',
  'members',
  'users',
  'move-leader',
  'forget-leader',
] as const;

/** run.ts adds slow links to every fourth seed. */
export type FaultKind = (typeof faultKinds)[number] | 'slow-link';
export type ChoreKind = (typeof choreKinds)[number];

export type Plan = {
  readonly founders: number;
  readonly electionMs: number;
  readonly faultsMs: number;
  readonly faults: readonly FaultKind[];
  readonly chores: readonly ChoreKind[];
  readonly keys: number;
  readonly snapshotCount: number;
  readonly valueBytesMax: number;
  /** The mean pause of a client between two requests. */
  readonly thinkMs: number;
  readonly networkMs: number;
  readonly syncMs: number;
  /** What loading a snapshot takes. It stands for the size of the store, so it is no fault. */
  readonly loadMs: number;
  /** Whether the members read ahead, as they do in a store that is larger than memory. */
  readonly isDiskBound: boolean;
  /** The CPU limit that the members know of. */
  readonly cpus: number;
  /** The members without `--fast-failover`. */
  readonly slowMembers: readonly string[];
  readonly flags: readonly string[];
  readonly limits: Limits;
};

export function drawPlan(world: World): Plan {
  const heartbeatMs = world.pick([100, 150, 200]);
  const electionMs = heartbeatMs * world.pick([5, 5, 7]);
  const snapshotHoldMs = world.pick([1, 2]) * electionMs;
  const loadMs = world.pick([0.05, 0.3, 0.3, 2, 3]) * snapshotHoldMs;
  const some = <T>(kinds: readonly T[], share: number): T[] =>
    kinds.filter(() => world.chance(share));
  const snapshotCount = world.pick([5, 20, 60]);
  const names = Array.from({ length: 12 }, (_, i) => `m${i}`);
  const gates = some(['InitialCorruptCheck', 'CompactHashCheck', 'LeaseCheckpoint'], 0.3);
  const founders = world.pick([3, 3, 3, 4, 5]);
  // Only five members can lose a leader together with a follower.
  const splits = founders === 5 ? (['failover'] as const) : [];
  return {
    founders,
    electionMs,
    faultsMs: world.pick([5, 7, 9, 20]) * electionMs,
    faults: [world.pick(faultKinds), ...some(faultKinds, 0.35), ...splits],
    chores: ['compact', ...some(choreKinds, 0.6)],
    keys: world.pick([3, 12, 40]),
    snapshotCount,
    valueBytesMax: world.pick([20, 200, 2_500]),
    thinkMs: world.pick([0.15, 0.3]) * electionMs,
    networkMs: world.pick([0.3, 3, 15]),
    syncMs: world.pick([0.3, 3, 15]),
    loadMs,
    isDiskBound: world.chance(0.25),
    cpus: Number.POSITIVE_INFINITY,
    slowMembers: some(names, world.pick([0, 0.3, 1])),
    flags: [
      `--heartbeat-interval=${heartbeatMs}`,
      `--election-timeout=${electionMs}`,
      `--pre-vote=${world.chance(0.8)}`,
      `--strict-reconfig-check=${world.chance(0.2)}`,
      `--snapshot-count=${snapshotCount}`,
      `--snapshot-catchup-entries=${world.pick([2, 6, 30])}`,
      `--max-wals=${world.pick([1, 2])}`,
      `--compaction-batch-limit=${world.pick([1, 1, 3, 1_000])}`,
      `--compaction-sleep-interval=${world.pick([1, 80, 150])}ms`,
      `--compact-hash-check-time=${3 * electionMs}ms`,
      `--shutdown-delay=${world.pick([0, 0, electionMs])}ms`,
      `--drain-when-unhealthy=${world.chance(0.5)}`,
      '--watch-progress-notify-interval=1s',
      `--feature-gates=${gates.map((gate) => `${gate}=true`).join()}`,
    ],
    // A member that is to catch up must hold the entries of a load that outlasts the leader's hold.
    limits: drawLimits(world, snapshotHoldMs, loadMs < snapshotHoldMs / 2),
  };
}

function drawLimits(world: World, snapshotHoldMs: number, isLoadShort: boolean): Limits {
  const either = (small: number, usual: number): number => (world.chance(0.6) ? small : usual);
  const small = <K extends keyof Limits>(name: K, value: number) => ({
    [name]: either(value, limits[name] as number),
  });
  return {
    ...limits,
    // The simulated volumes are tiny.
    defragmentSpareBytes: 0,
    ...small('raftMessageBytesMax', 300),
    ...small('raftInflightMessagesMax', 3),
    ...small('raftApplyEntriesMax', 2),
    ...small('applyChangesMax', 2),
    applySliceKeysMax: world.pick([1, 1, 3, limits.applySliceKeysMax]),
    ...small('watchFanOutMax', 1),
    ...small('pendingBacklogBytesMax', 2_000),
    ...small('readCacheBytesMax', 3_000),
    readCacheLookupsMin: 10,
    ...small('checkpointGrowthBytesMax', 4_000),
    ...small('compactionStepRecords', 5),
    ...small('defragmentKeysPerTurn', 2),
    ...small('defragmentJournalBytesMax', 2_000),
    ...small('watchCatchUpChangesMax', 3),
    ...small('watchResponseBytesSoftMax', 200),
    ...(isLoadShort && small('loadBacklogBytesMax', 600)),
    snapshotHoldMs,
    logCutEntries: world.pick([1, 5]),
    walSegmentBytes: world.pick([8_192, 32_768]),
    walFillStepBytes: 4_096,
    // Busy members then get segments that grow.
    walLargeWriteBytes: 300,
    snapshotRetryMs: { min: 50, max: 400 },
    snapshotRoom: { spareBytes: 8_192, stepBytes: 4_096, refusedMs: 1_000 },
    commit: {
      historyBytes: either(500, limits.commit.historyBytes),
      keysBytes: either(1_000, limits.commit.keysBytes),
      partChangesMax: either(4, limits.commit.partChangesMax),
    },
    readSlice: { ...limits.readSlice, keysMax: world.pick([1, 3, limits.readSlice.keysMax]) },
    listCache: { bytesMax: either(3_000, 100_000), blockBytes: 400, keysMin: 2, revisionsMax: 3 },
  };
}
