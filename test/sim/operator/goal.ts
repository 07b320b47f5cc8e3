/** What must hold of a cluster that has come to rest. */
import assert from 'node:assert/strict';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { ReconcileResult } from '../../../src/operator/core/pass.ts';
import { isHealthy, ownMembers } from '../../../src/operator/core/state.ts';
import { checkAccess, checkBackupLogin } from './access.ts';
import { checkAuthorities } from './authorities.ts';
import type { World } from './cluster-model.ts';
import { hasNeedlessMajority } from './placement.ts';
import { checkUpdates } from './updates.ts';

/** Returns whether the manifest keeps members stopped, and checks that they are, with their data. */
export function checkStopped({
  cluster: { spec, status },
  pods,
  members,
  volumes,
}: World): boolean {
  const fenced = spec.fencedMembers ?? [];
  const stopped = spec.hibernate ? members.map(({ name }) => name) : (status?.fencedMembers ?? []);
  for (const name of stopped)
    assert.ok(!pods.has(name) || pods.get(name)?.endsByMs, `${name} is not stopped`);
  if (spec.hibernate) assert.equal(status?.phase, 'Hibernated');
  for (const name of spec.hibernate ? [] : fenced) {
    const isRefused = conditionIn(status, 'Fenced')?.message.includes(`${name} is not fenced: `);
    assert.ok(stopped.includes(name) ? volumes.has(name) : isRefused, `the fence of ${name}`);
  }
  return spec.hibernate === true || stopped.length > 0;
}

/** `asked` counts the clusters that a restore was requested for; each may be replaced once. */
export function checkGoal(world: World, { state }: ReconcileResult, asked: number): void {
  const { spec, status } = world.cluster;
  const { size } = spec;
  const done = ownMembers(state).filter((one) => isHealthy(one) && one.isUpdated && !one.isLearner);
  // The pod of a removed member stays on a dead node, and so does its volume.
  const isHeld = (name: string): boolean => world.pods.get(name)?.endsByMs !== undefined;
  const used = [...world.volumes].filter(([name, { retained }]) => !retained && !isHeld(name));
  const present = state.members.filter(({ name }) => !isHeld(name));
  assert.deepEqual(
    [done.length, present.length, world.members.length, world.workloads.size, used.length],
    [size, size, size, size, size],
  );
  assert.deepEqual(
    [status?.phase, status?.ready, status?.clusterID, world.hasSettled, world.store.isFull],
    ['Healthy', `${size}/${size}`, world.clusterId.toString(16), true, false],
  );
  const hasFixedQuota =
    world.isMemory() ||
    spec.etcdOptions.some((option) => option.startsWith('--quota-backend-bytes'));
  for (const [name, { volumeBytes }] of hasFixedQuota ? [] : world.workloads) {
    assert.equal(volumeBytes, world.volumes.get(name)?.bytes, `the quota of ${name}`);
  }
  assert.ok(!world.members.some(({ id }) => world.findings.has(id)), 'a damaged member is left');
  const told = status?.recovery?.dataLoss;
  if (told !== undefined) assert.ok(world.recoveries.has(told.confirmation), 'no such recovery');
  assert.ok(!(spec.placement.rebalance && hasNeedlessMajority(world)), 'a needless majority');
  world.replica.judge.checkGoal();
  checkTls(world);
  checkAuthorities(world);
  world.policies.checkGoal();
  world.quotas.checkGoal();
  checkUpdates(world, asked + world.replica.judge.reseeds.size);
  checkBackupLogin(world);
  checkAccess(world);
  checkBackups(world, asked);
  assert.equal(conditionIn(status, 'Ready')?.status, 'True', 'Ready');
}

function checkTls({ cluster: { spec, status }, peers, workloads }: World): void {
  const wanted: string[] = [peers.checkGoal(), spec.tls?.client ? 'tls' : 'plain'];
  const isUnspecified = spec.tls?.client === undefined && !spec.tls?.isClientDisabled;
  const hasDefault = isUnspecified && status?.defaultClientTLS !== undefined;
  if (spec.tls?.client?.allowPlaintext || hasDefault) wanted[1] = 'both';
  const warns = status?.warningDetails?.some(({ reason }) => reason === 'PasswordsInPlaintext');
  if (isUnspecified && spec.auth?.enabled && !status?.takeover)
    assert.equal(warns === true, wanted[1] === 'plain', 'the warning PasswordsInPlaintext');
  for (const { tls } of workloads.values()) {
    assert.deepEqual([tls?.peer ?? 'plain', tls?.client ?? 'plain'], wanted);
  }
  if (wanted.some((stage) => stage !== 'plain'))
    assert.equal(conditionIn(status, 'TLSReady')?.status, 'True', 'TLSReady');
}

function checkBackups(
  { cluster: { spec, status }, restores, trials, backups, hadBootstrap }: World,
  asked: number,
): void {
  const first = restores.filter((name) => name === 'first').length;
  assert.equal(
    first,
    Number(hadBootstrap || spec.bootstrap !== undefined),
    'restores for the bootstrap',
  );
  assert.ok(restores.length - first <= asked, `${restores.length - first} restores of ${asked}`);
  assert.equal(trials.observed, undefined, 'a trial is left');
  if (spec.restore !== undefined) assert.notEqual(spec.restore.replaces, status?.clusterID);
  const last = backups.at(-1);
  if (last === undefined || last.status?.clusterID !== status?.clusterID) return;
  const isGood = last.status?.phase === 'Completed';
  assert.equal(
    conditionIn(status, 'BackupReady')?.status,
    isGood ? 'True' : 'False',
    'BackupReady',
  );
  if (isGood) assert.equal(status?.backup?.lastSuccessful.name, last.metadata.name);
}
