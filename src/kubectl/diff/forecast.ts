/**
 * Says what a manifest would do, by running the operator's own reconcile on a simulated copy of the
 * cluster until reconcile has nothing left to do. So there is no second set of rules to keep in
 * step. The result is called a forecast, and one run of reconcile a pass.
 */

import { conditionIn } from '../../operator/api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../../operator/api/etcd-cluster.ts';
import type { Action } from '../../operator/core/action.ts';
import type { ReconcileResult } from '../../operator/core/pass.ts';
import { haltReasonOf } from '../../operator/core/state.ts';
import type { StepInput } from '../../operator/core/step.ts';
import { nextWindowMs } from '../../operator/features/maintenance/windows.ts';
import { uncountedNotes } from '../../operator/features/quotas/warnings.ts';
import { reconcile } from '../../operator/reconcile.ts';
import { AssumedCluster, type Refusal } from './assumed-cluster.ts';
import { assumedClusterId } from './assumed-members.ts';
import { Effects, type MemberEffect, type VolumeEffect } from './effects.ts';
import { replicaNotes } from './replica-notes.ts';

export type Forecast = {
  /** In the order in which they happen. */
  readonly members: readonly MemberEffect[];
  /**
   * What happens to writes. After a `pause` they resume by themselves. `start` is for a cluster
   * that accepts none now, but will. `refused` is for a replica (a read-only copy of another
   * cluster) that did not accept them before either.
   */
  readonly writes: 'continue' | 'pause' | 'stop' | 'start' | 'refused';
  readonly volumes: readonly VolumeEffect[];
  readonly dataLoss: readonly string[];
  /** Why the cluster would not reach its spec. */
  readonly refusals: readonly string[];
  readonly notes: readonly string[];
};

/** Sends the objects that an action would write to the API server, as a dry run. */
export type DryRun = (cluster: EtcdCluster, action: Action) => Promise<Refusal | undefined>;

/**
 * The limit for a forecast that never settles. A test checks that the longest real change fits:
 * enabling TLS for nine members that keep their data in memory.
 */
const PASSES_MAX = 2_000;
/**
 * The forecast ends only after this many passes without an action. One is not enough, because a
 * pass may change only the status, and the next one act on that.
 */
const IDLE_PASSES_MIN = 3;
/** The clock's step doubles with each pass that only waits, so this many passes span weeks. */
const IDLE_PASSES_MAX = 20;
/**
 * If the cluster is stalled, the forecast waits for this many passes, which span two minutes. That
 * is time for the rollback that follows a refused pod.
 */
const REFUSED_PASSES_MIN = 7;

/**
 * `input` has the new manifest with the present status and objects. `before` is the cluster with
 * its old manifest.
 */
export async function forecast(
  input: StepInput,
  before: EtcdCluster | undefined,
  dryRun: DryRun,
): Promise<Forecast> {
  const world = new AssumedCluster(input);
  const effects = new Effects();
  const takesWrites = () =>
    world.members.hasQuorum && !world.members.isOverQuota && !world.replica.refusesWrites;
  const tookWrites = takesWrites();
  const present = before && reconcile({ ...world.input, cluster: before });
  if (before && present)
    world.replica.assumeFollower({ ...world.input, cluster: before, state: present.state });
  const last = await runToEnd(world, effects, dryRun);
  const { members, volumes, dataLoss, notes, hasOutage } = effects;
  if (world.members.isOverQuota) notes.add("the data is larger than the members' quota");
  const { network } = last.status;
  const admitted = before?.status?.network?.admits ?? 'Everyone';
  if (network && ![admitted, 'Unknown'].includes(network.admits)) notes.add(network.message);
  const refusals = refusalsOf(last);
  const warnings = last.status.warnings
    .filter(
      (text) =>
        !present?.status.warnings.includes(text) && !refusals.some((one) => one.includes(text)),
    )
    .map((text) => text.replaceAll(assumedClusterId, 'CLUSTER-ID'));
  const ofChange = before
    ? [...replicaNotes(before, input.cluster), ...uncountedNotes(before, input.cluster)]
    : [];
  const meanwhile = hasOutage ? 'pause' : 'continue';
  const isRefused = !tookWrites && world.members.hasQuorum && world.replica.refusesWrites;
  const otherwise = isRefused ? 'refused' : 'stop';
  return {
    members,
    writes: takesWrites() ? (tookWrites ? meanwhile : 'start') : otherwise,
    volumes,
    dataLoss: [...dataLoss],
    refusals,
    notes: [...notes, ...ofChange, ...warnings],
  };
}

async function runToEnd(
  world: AssumedCluster,
  effects: Effects,
  dryRun: DryRun,
): Promise<ReconcileResult> {
  let hasWaitedForWindow = false;
  for (let pass = 0, idle = 0; pass < PASSES_MAX; pass += 1) {
    const result = reconcile(world.input);
    const { status } = result;
    // A rollback begins in the status, and acts only in the next pass.
    const isNewPhase = status.update?.phase !== world.cluster.status?.update?.phase;
    world.cluster = { ...world.cluster, status };
    idle = (await execute(world, result, effects, dryRun)) || isNewPhase ? 0 : idle + 1;
    if (world.cluster.spec.tls && rotatesAuthority(status)) effects.notes.add(newAuthorityNote);
    const windowMs = nextWindowMs(world);
    const progress = conditionIn(status, 'Progressing');
    if (progress?.reason === 'WaitingForWindow' && windowMs > world.nowMs && windowMs < Infinity) {
      if (!hasWaitedForWindow) effects.notes.add(progress.message);
      [world.nowMs, hasWaitedForWindow, idle] = [windowMs, true, 0];
    } else if (idle >= idlePassesFor(world.cluster, result)) return result;
    else world.nowMs += 1_000 * 2 ** idle;
  }
  throw new Error(`the forecast has not ended after ${PASSES_MAX} steps`);
}

function idlePassesFor(cluster: EtcdCluster, { outcome, status }: ReconcileResult): number {
  if (outcome.then === 'continue' || haltReasonOf(cluster)) return IDLE_PASSES_MIN;
  return conditionIn(status, 'Stalled')?.status === 'True' ? REFUSED_PASSES_MIN : IDLE_PASSES_MAX;
}

/** These actions have no effect on the copy, so reconcile may ask for them again and again. */
const unmodelled: readonly Action['kind'][] = ['emit-event', 'compact', 'defragment'];

/** Resolves to whether anything has changed. */
async function execute(
  world: AssumedCluster,
  { batches }: ReconcileResult,
  effects: Effects,
  dryRun: DryRun,
): Promise<boolean> {
  let hasChanged = false;
  for (const batch of batches) {
    for (const action of batch.filter(({ kind }) => !unmodelled.includes(kind))) {
      const refusal = await dryRun(world.cluster, action);
      const isDone = refusal?.of !== 'write';
      if (isDone) effects.note(world, action, batch);
      world.execute(action, refusal);
      if (!isDone) break;
      hasChanged = true;
    }
  }
  return hasChanged;
}

const newAuthorityNote =
  'a CA changes; if it is that of the clients, they must load the new ca.crt as TLSReady says';

function rotatesAuthority(status: EtcdClusterStatus): boolean {
  const { reason = '' } = conditionIn(status, 'TLSReady') ?? {};
  return ['AuthorityChanging', 'ReplacingAuthority', 'RestartClients'].includes(reason);
}

function refusalsOf({ outcome, status }: ReconcileResult): readonly string[] {
  const unmet = (['TLSReady', 'AuthReady', 'Fenced', 'Following'] as const)
    .flatMap((type) => conditionIn(status, type) ?? [])
    .filter((condition) => condition.status === 'False');
  const causes = [...('message' in outcome ? [outcome] : []), ...unmet];
  return [...new Set(causes.map(({ reason, message }) => `${reason}: ${message}`))];
}
