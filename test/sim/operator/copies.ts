/**
 * A backup that ends just before the quorum is lost, and so may be ahead of the survivor. No
 * recovery takes the older copy unless a person or `policy: Automatic` has said so.
 */
import { olderCopySuffix, recoverAnnotation } from '../../../src/operator/api/cluster/recovery.ts';
import type { World } from './cluster-model.ts';
import type { Volume } from './objects.ts';
import { revisionOf } from './revisions.ts';

/** The tests' fixed seeds, all small, keep their stories. */
export const isLastBackupSeed = (seed: number) => seed >= 100_000 && seed % 7 < 3;

export function judgeChoiceOfCopy(world: World, name: string, volume: Volume): void {
  const { spec, metadata } = world.cluster;
  const isOlder = world.backups.some(
    ({ status }) =>
      status?.clusterID === world.clusterId.toString(16) &&
      (status.revision ?? 0) > revisionOf(volume),
  );
  if (!isOlder) return;
  world.events.push('recovery from an older copy');
  const isChosen = metadata.annotations[recoverAnnotation]?.endsWith(olderCopySuffix);
  if (!isChosen && spec.recovery?.quorumLoss.policy !== 'Automatic')
    world.accuse(`has ${name} go on, although a backup has more`);
}

/** Between a newer backup and the survivor, each person keeps to one choice. */
export function prefersBackup(world: World): boolean {
  return world.committed % 2 === 0;
}

/** A person who chooses the survivor first tries the plain code, as a script would. */
export function confirmOlderCopy(world: World, [code = '']: readonly string[]): boolean {
  const given = world.cluster.metadata.annotations[recoverAnnotation];
  if (prefersBackup(world) || given === code + olderCopySuffix) return false;
  world.annotate(recoverAnnotation, given === code ? code + olderCopySuffix : code);
  return true;
}
