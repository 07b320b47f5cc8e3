/**
 * The Jobs that read volumes without a member, and what the operator may do with such volumes:
 * - it starts on none whose data a later history has continued, unless a person has chosen that,
 * - it sets none aside that a restored member has started on.
 */
import type { KeptData, VolumeReading } from '../../../src/operator/core/observed/restore.ts';
import type { Observed } from '../../../src/operator/core/observed.ts';
import { volumesToRead } from '../../../src/operator/features/restore/restore-in-place.ts';
import { sourceToCompare } from '../../../src/operator/features/storage/outdated-volumes.ts';
import { annotationKeys } from '../../../src/operator/resources/labels.ts';
import type { World } from './cluster-model.ts';
import type { Command } from './commands.ts';
import type { Volume } from './objects.ts';

/** What the destination has after the data of the kept volumes. */
export type Aftermath = 'nothing' | 'unreadable' | 'a drill' | 'a rebuild';

type Seen = Pick<Observed, 'keptVolumes' | 'volumes' | 'workloads' | 'pods'>;

/** Every Job ends within this time. */
const jobMs = 10_000;
const askedMs = new WeakMap<World, Map<string, number>>();

function isAnswered(world: World, question: string): boolean {
  const asked = askedMs.get(world) ?? new Map<string, number>();
  const sinceMs = asked.get(question) ?? world.clock.wallMs();
  askedMs.set(world, asked.set(question, sinceMs));
  return world.clock.wallMs() - sinceMs >= jobMs;
}

export function readUnusedVolumes(world: World, seen: Seen): Partial<Observed> {
  const { cluster } = world;
  const readings = volumesToRead(cluster, seen)
    .filter(({ id }) => isAnswered(world, `${id} ${cluster.metadata.generation}`))
    .map(({ id, memberName }) => [id, readingOf(world, world.volumes.get(memberName))] as const);
  const keptData = sourceToCompare(cluster, seen) && keptDataOf(world);
  return { volumeReadings: new Map(readings), keptData };
}

function readingOf({ nodes }: World, volume: Volume | undefined): VolumeReading {
  const isLocal = volume?.affinity !== undefined;
  if (isLocal && nodes.all.get(volume.selectedNode ?? '')?.off !== undefined)
    return { kind: 'unreadable', why: 'its node is down' };
  return { kind: volume?.memberId === 0n ? 'empty' : 'data' };
}

function keptDataOf(world: World): KeptData | undefined {
  if (!isAnswered(world, world.cluster.metadata.uid)) return { kind: 'reading' };
  if (world.aftermath === 'nothing') return undefined;
  if (world.aftermath === 'unreadable') return { kind: 'unknown', why: 'the bucket is down' };
  const later = { id: '0002bbbb', clusterID: 'c0ffee', began: 'restored', revision: 2e9 };
  const successor = { ...later, time: '2026-12-23T13:00:00Z' };
  const clusterID = world.clusterId.toString(16);
  return { kind: 'continued', clusterID, revision: world.committed, successor };
}

export function judgeAdoption(world: World): void {
  const { spec, status, metadata } = world.cluster;
  const { name, point } = spec.bootstrap?.restore ?? { name: '' };
  const isLatest = point?.latest ?? (name === undefined && point === undefined);
  const isContinued = world.aftermath === 'a drill' || world.aftermath === 'a rebuild';
  const isChosen = annotationKeys.adoptVolumes in metadata.annotations;
  if (isLatest && isContinued && !isChosen && !status?.clusterID && !spec.replica)
    world.accuse('starts on volumes whose data a later history has continued');
}

export function judgeSettingAside(world: World, clusterId: string, volume: Volume): void {
  if (clusterId.endsWith('-unused') && volume.memberId !== 0n)
    world.accuse('takes a restore back whose member has started');
}

export const volumeCommands: readonly Command[] = [
  {
    name: 'start on the kept volumes',
    pattern: /^kubectl annotate --overwrite etcdcluster -n db main (\S+\/adopt-volumes)=(\S+)$/,
    run: (world, [key = '', value]) => world.aftermath === 'a drill' && world.annotate(key, value),
  },
  {
    name: 'set volumes aside',
    pattern: /^kubectl label pvc -n db (.+) \S+\/retained=true \S+\/replaced=(\w+-unused)$/,
    run: (world, [names = '', clusterId = ''], { cause }) => {
      if (cause === 'VolumesOutdated' && world.aftermath !== 'a rebuild') return false;
      for (const memberName of names.split(' ').map((name) => name.slice('data-'.length))) {
        const volume = world.volumes.get(memberName);
        if (volume)
          world.aside.set(`${clusterId}/${memberName}`, { memberName, clusterId, volume });
        world.volumes.delete(memberName);
      }
      return true;
    },
  },
];
