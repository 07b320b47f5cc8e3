import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { describeAction, volumeNamed } from '../../core/action.ts';
import { act, step } from '../../core/step.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { annotationKeys } from '../../resources/labels.ts';
import { recentRefusals } from '../admission/observed.ts';

/**
 * Passes a change of the manifest's labels and annotations on to the claims. Each claim records
 * what it got, so that removed keys go and what others rewrite stays.
 */
export const labelVolumes = step({ needs: ['disks'] }, ({ cluster, observed, nowMs }) => {
  const wanted = addedRecord(cluster);
  const resting = recentRefusals(observed.refusedWrites, nowMs);
  const actions = observed.volumes
    .filter(
      ({ added = wanted, isRetained, state }) =>
        added !== wanted && !isRetained && state !== 'deleting',
    )
    .map((volume) => ({ kind: 'label-volume', ...volumeNamed(volume) }) as const)
    .filter((action) => !resting.some(({ what }) => what === describeAction(action)));
  return act('TrackingVolumes', actions);
});

/** A hash of the additions and their keys, such as `HASH labels:team`; '' if there are none. */
export function addedRecord({ spec }: EtcdCluster): string {
  const { labels = {}, annotations = {} } = spec.storageSpec;
  const keys = Object.entries({ labels, annotations }).flatMap(([part, map]) =>
    Object.keys(map).map((key) => `${part}:${key}`),
  );
  return keys.length === 0 ? '' : [contentHash({ labels, annotations }), ...keys.sort()].join(' ');
}

/** The merge patch for the metadata of a claim that has the record `before`. */
export function addedPatch(cluster: EtcdCluster, before = '') {
  const { labels, annotations } = cluster.spec.storageSpec;
  const removed = (part: string) =>
    Object.fromEntries(
      before
        .split(' ')
        .flatMap((word) => (word.startsWith(part) ? [[word.slice(part.length), null]] : [])),
    );
  return {
    labels: { ...removed('labels:'), ...labels },
    annotations: {
      ...removed('annotations:'),
      ...annotations,
      [annotationKeys.added]: addedRecord(cluster) || null,
    },
  };
}
