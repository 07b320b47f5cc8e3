/**
 * Retained PersistentVolumes whose claims are gone, and the command that lets them be claimed
 * again.
 */

import type { V1PersistentVolume, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { isoSeconds } from '../../api/conditions.ts';
import { createdMs, labelKeys } from '../../resources/labels.ts';
import { contentsOf } from './volume-contents.ts';

/**
 * A storage class that retains volumes collects those of every former member over the years. Only
 * this many are read, which is enough for the largest cluster plus the cluster that a restore has
 * replaced.
 */
const READ_MAX = 18;

/** The PersistentVolumes whose claim is gone, the most recently released first. */
export function releasedVolumes(
  volumes: readonly V1PersistentVolume[],
  claims: readonly V1PersistentVolumeClaim[],
): readonly V1PersistentVolume[] {
  const isReleased = ({ metadata, spec }: V1PersistentVolume): boolean => {
    const { uid } = spec?.claimRef ?? {};
    // An administrator may also reserve a new, empty volume for a claim's name.
    const wasBound =
      uid ||
      metadata?.annotations?.['pv.kubernetes.io/provisioned-by'] ||
      metadata?.annotations?.['pv.kubernetes.io/bound-by-controller'];
    const isKept = spec?.persistentVolumeReclaimPolicy === 'Retain' && !metadata?.deletionTimestamp;
    const isClaimed = claims.some(
      (claim) => claim.spec?.volumeName === metadata?.name && !claim.metadata?.deletionTimestamp,
    );
    return Boolean(wasBound) && isKept && !isClaimed;
  };
  const read = claims.filter((claim) => contentsOf(claim) !== undefined);
  // The operator reads each claim so that a person can choose the volumes to start from. If all
  // claims that were read are marked as retained, they are left over from an earlier choice, and do
  // not count against `READ_MAX`.
  const isChoosing = read.some(({ metadata }) => !metadata?.labels?.[labelKeys.retained]);
  const room = READ_MAX - (isChoosing ? read.length : 0);
  // A volume whose `claimRef` a person has cleared of its UID is included however old it is.
  return volumes
    .filter(isReleased)
    .sort((a, b) => releasedMs(b) - releasedMs(a) || createdMs(b) - createdMs(a))
    .filter(({ spec }, at) => at < room || !spec?.claimRef?.uid);
}

/** The newest first: `pvc-1c9e (data-main-0-0, created TIME, released TIME), …` */
export function describeReleased(volumes: readonly V1PersistentVolume[]): string {
  const lines = newestFirst(volumes).map((volume) => {
    const [created, released] = [createdMs(volume), releasedMs(volume)].map(isoSeconds);
    const end = releasedMs(volume) > 0 ? `, released ${released}` : '';
    return `${volume.metadata?.name} (${volume.spec?.claimRef?.name}, created ${created}${end})`;
  });
  const more = volumes.length === READ_MAX ? '; any that were released earlier are left out' : '';
  return lines.join(', ') + more;
}

/**
 * The command that lets the released volumes be claimed again. Several volumes may have had claims
 * of the same name. The newest volume keeps the name, and the others get a suffix.
 */
export function freeingCommand(
  volumes: readonly V1PersistentVolume[],
  claims: readonly V1PersistentVolumeClaim[],
): string {
  const oldNames = volumes.map(({ spec }) => spec?.claimRef?.name);
  const taken = new Set(claims.map(({ metadata }) => metadata?.name));
  const byPatch = Map.groupBy(newestFirst(volumes), ({ spec }) => {
    const old = spec?.claimRef?.name ?? '';
    const first = old.replace(/(?<=-0)-[1-9]\d*$/, '');
    let name = old;
    for (let at = 2; taken.has(name) || (name !== old && oldNames.includes(name)); at += 1)
      name = `${first}-${at}`;
    taken.add(name);
    return JSON.stringify({ spec: { claimRef: { uid: null, ...(name !== old && { name }) } } });
  });
  return Array.from(byPatch, ([patch, same]) => {
    const names = same.map(({ metadata }) => metadata?.name ?? '').sort();
    return `kubectl patch pv ${names.join(' ')} -p '${patch}'`;
  }).join(' && ');
}

function newestFirst(volumes: readonly V1PersistentVolume[]): readonly V1PersistentVolume[] {
  return volumes.toSorted((a, b) => createdMs(b) - createdMs(a));
}

function releasedMs({ status }: V1PersistentVolume): number {
  return new Date(status?.lastPhaseTransitionTime ?? 0).getTime();
}
