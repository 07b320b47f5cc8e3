/** Good and bad updates, and the promises of docs/guides/upgrades.md, judged from the world alone. */

import assert from 'node:assert/strict';
import type { V1Container } from '@kubernetes/client-node';
import { type ExitReason, exitReasonField } from '../../../src/base/reports/exit-reason.ts';
import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../../src/operator/api/backup/etcd-backup-schedule.ts';
import { isoSeconds } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { lastGoodOf } from '../../../src/operator/core/template/last-good.ts';
import { newerFormatExitCode } from '../../../src/version.ts';
import { podSettings } from '../../support/operator/operator-fixtures.ts';
import type { World } from './cluster-model.ts';
import { chance, pick } from './draw.ts';
import type { Pod, Volume } from './objects.ts';
import { largerQuotaOption } from './store-model.ts';

/** No other image opens what this one has written. */
const newer = 'registry.example/etcd-ts:v0.99.0';
/** Another release that has the formats of the default image. */
const compatible = 'registry.example/etcd-ts:v0.10.1';
/** The operator does not support this one, and it does not know replicas. */
export const oldImage = 'registry.example/etcd-ts:v0.7.0';
const flawPattern = /mistyped|withdrawn|crashes|hangs/;
export const windows = [{ schedule: '*/4 * * * *', duration: '1m' }];
const destination = { s3: { bucket: 'backups' } };
const schedule = {
  metadata: { name: 'nightly' },
  spec: { clusterRef: 'main', schedule: '@daily', template: { destination } },
};

export const schedules = [readEtcdBackupSchedule(schedule)];

/** The newest format that a member opens. */
export function formatOf({ manifest }: Pod): number {
  const { image = '' } = serverOf(manifest);
  return image.includes(newer) ? 5 : image === oldImage ? 3 : 4;
}

export function releaseOf({ manifest }: Pod): string {
  return serverOf(manifest).image === oldImage ? 'earlier' : '0.10.0';
}

/** The last line of a server that fails. The old image gives no code. */
export function exitLine(pod: Pod, reason: ExitReason): string {
  return JSON.stringify(formatOf(pod) < 4 ? { msg: 'failed' } : { [exitReasonField]: reason });
}

function serverOf(pod: Pod['manifest']): Partial<V1Container> {
  return pod.spec?.containers.find((one) => one.name === 'etcd') ?? {};
}

function flawOf(settings: unknown): string | undefined {
  return flawPattern.exec(JSON.stringify(settings) ?? '')?.[0];
}

/** A mistake needs a template to go back to. */
export function changeUpdate(world: World): void {
  const { random, cluster } = world;
  const updateStrategy = {
    canaryDuration: pick(random, ['0s', '10s', '40s']),
    progressDeadline: '2m',
    ...(chance(random, 40) && { backup: { scheduleRef: 'nightly' } }),
  };
  const changes = [
    { image: pick(random, [newer, podSettings.defaultImage]) },
    { image: compatible },
    { image: `${newer}-${pick(random, ['mistyped', 'withdrawn', 'withdrawn', 'crashes'])}` },
    { etcdOptions: [`--host-whitelist=${pick(random, ['crashes', 'hangs'])}`] },
    { etcdOptions: ['--host-whitelist=crashes'], image: newer },
  ];
  if (chance(random, 30)) world.set('maintenance.windows', pick(random, [windows, undefined]));
  if (cluster.status?.lastGoodTemplate) world.change({ updateStrategy, ...pick(random, changes) });
}

export function noteImage({ cluster }: World, volume: Volume | undefined, image: string): void {
  if (volume === undefined) return;
  if (image !== podSettings.defaultImage) volume.wasGivenNewer = true;
  // A manifest that names an older image is obeyed. A rollback has no such excuse.
  if (image === cluster.spec.image && !image.includes(newer)) volume.mayRefuse = true;
}

/** One attempt of kubelet. Returns whether the pod's own settings keep the server from serving. */
export function failsToStart(world: World, name: string, pod: Pod, volume: Volume): boolean {
  const { image = '', args } = serverOf(pod.manifest);
  const flaw = flawOf([image, args]);
  const format = formatOf(pod);
  // Format 4 is that of a replica alone.
  const written = format === 4 ? 3 : format;
  if (flaw === 'mistyped' || flaw === 'withdrawn') {
    // A withdrawn image has run in a pod that nothing has seen, and cannot be pulled again.
    if (flaw === 'withdrawn') Object.assign(volume, { format: written, mayRefuse: true });
    pod.symptoms = { container: { state: 'waiting', reason: 'ImagePullBackOff' } };
    return true;
  }
  // The init container ends first, and has nothing to do on a volume with data.
  if (pod.restore && pod.clusterState === 'new' && volume.memberId !== 0n) pod.restored = true;
  if (format === 3 && volume.memberId !== 0n && world.replica.isActiveOn(volume)) {
    crash(pod, newerFormatExitCode);
    return true;
  }
  if ((volume.format ?? 0) > format && volume.memberId !== 0n) {
    if (!volume.mayRefuse) world.accuse(`starts ${image} on the newer data of ${name}`);
    world.events.push('newer data refused');
    crash(pod, newerFormatExitCode);
    return true;
  }
  volume.format = written;
  if (flaw === 'hangs') pod.symptoms = { container: { state: 'running', startedMs: 0 } };
  if (flaw === 'crashes') crash(pod, 1);
  if (flaw !== undefined || world.strains.endsAtStart(pod, serverOf(pod.manifest), volume))
    return true;
  if (volume.fullBytes !== undefined) pod.symptoms = undefined;
  return false;
}

function crash(pod: Pod, exitCode: number): void {
  pod.restarts += 1;
  pod.symptoms = {
    container: { state: 'waiting', reason: 'CrashLoopBackOff' },
    lastEnd: `Error (exit code ${exitCode})`,
  };
}

export function saveBackup(world: World, name: string): void {
  const at = world.backups.findIndex(({ metadata }) => metadata.name === name);
  if (at >= 0 && at < world.seen.backupCount) world.accuse(`saves ${name} twice`);
  // The API server gives a name away once, so a late creation does nothing.
  if (at >= 0) return;
  const verified = chance(world.random, 75) || !world.mayBackupsFail;
  // Later than any other backup of this tick, as its place in the list says.
  world.clock.advance(1_000);
  const time = isoSeconds(world.clock.wallMs());
  const status = {
    phase: verified ? 'Completed' : 'Failed',
    verified,
    savedTime: time,
    completionTime: time,
    clusterID: world.clusterId.toString(16),
  };
  const stored = { metadata: { name }, spec: { clusterRef: 'main', destination }, status };
  world.backups.push(readEtcdBackup(stored));
}

export function isWindowClosed({ cluster, clock }: World): boolean {
  return cluster.spec.maintenance?.windows !== undefined && clock.wallMs() % 240_000 >= 60_000;
}

/** Called with each status before it is stored. */
export function judgeUpdate(
  world: World,
  { update, lastGoodTemplate, storage }: EtcdClusterStatus,
): void {
  const { spec, status: before } = world.cluster;
  if (flawOf(lastGoodTemplate?.template)) world.accuse('takes a flawed template for good');
  if (!world.isQuorumSeen) return;
  const enters = (...phases: string[]) =>
    phases.includes(update?.phase ?? '') && !phases.includes(before?.update?.phase ?? '');
  const isClosed = isWindowClosed(world);
  const isCure =
    world.store.isFull &&
    spec.etcdOptions.includes(largerQuotaOption) &&
    !lastGoodTemplate?.template?.includes(largerQuotaOption);
  if (isCure && update?.message?.includes('maintenance window'))
    world.accuse('keeps the quota of a full store for a window');
  if (isClosed && !isCure && enters('BackingUp', 'Canary', 'Rolling'))
    world.blame('updates outside a window', 'quorum');
  if (
    isClosed &&
    !world.store.isFull &&
    storage?.moving &&
    storage.moving !== before?.storage?.moving
  )
    world.accuse('moves outside a window');
  const backup = world.backups.find(({ metadata }) => metadata.name === update?.backup);
  if (spec.updateStrategy?.backup && enters('Canary', 'Rolling') && !backup?.status?.verified) {
    world.blame('updates without a verified backup', 'quorum');
  }
}

/** A person corrects a mistake only after its rollback, unless the status says that there is none. */
export function correctUpdate(
  world: World,
  told: 'rolled back' | 'refused' | 'newer data',
): boolean {
  const { update, members = [] } = world.cluster.status ?? {};
  // A member that has lost its data is removed with the template that it has.
  const isBehind = members.some(
    ({ name, state }) => state !== 'Lost' && flawOf(world.workloads.get(name)?.template),
  );
  if (told === 'rolled back' && update?.phase === 'RolledBack' && isBehind) return false;
  const { image, etcdOptions } = world.cluster.spec;
  const isTooOld = update?.failure?.includes(`code ${newerFormatExitCode}`);
  // The nodes have a taint, and its toleration was removed.
  const { tolerations } = lastGoodOf(world.cluster)?.podTemplate.spec ?? {};
  if (tolerations) world.set('podTemplate.spec.tolerations', tolerations);
  world.change({
    ...((told === 'newer data' || isTooOld || flawOf(image)) && { image: newer }),
    ...(flawOf(etcdOptions) && { etcdOptions: [] }),
  });
  return true;
}

/** Volumes that were adopted, or taken back from a restore, keep their class, as do all if the spec names none. */
export function checkUpdates(
  { cluster: { spec, status }, workloads, volumes }: World,
  restores: number,
): void {
  assert.equal(status?.update, undefined, 'an update is left');
  for (const [name, { template }] of workloads) {
    const { image = template.image, etcdOptions, podTemplate } = spec;
    assert.deepEqual(
      template,
      { ...template, image, etcdOptions, podTemplate },
      `the template of ${name}`,
    );
    const { className, origin } = volumes.get(name) ?? {};
    if (origin === '' && restores === 0 && spec.storageSpec.storageClassName !== undefined)
      assert.equal(className, spec.storageSpec.storageClassName, `the class of ${name}`);
  }
}
