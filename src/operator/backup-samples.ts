import { conditionIn } from './api/conditions.ts';
import type { EtcdCluster, SavedBackup } from './api/etcd-cluster.ts';

export type BackupSample = {
  readonly namespace: string;
  readonly name: string;
  readonly isReady: boolean;
  /** An age is undefined if the cluster has no successful, or no verified, backup. */
  readonly successfulAgeSeconds: number | undefined;
  readonly verifiedAgeSeconds: number | undefined;
};

/** Computes the backup metrics of these clusters. */
export function backupSamples(
  clusters: readonly EtcdCluster[],
  nowMs: number,
): readonly BackupSample[] {
  const ageOf = (saved: SavedBackup | undefined): number | undefined =>
    saved && Math.max(0, Math.round((nowMs - Date.parse(saved.time)) / 1_000));
  return clusters.flatMap(({ metadata, status }) => {
    const ready = conditionIn(status, 'BackupReady');
    if (ready === undefined) return [];
    return {
      namespace: metadata.namespace,
      name: metadata.name,
      isReady: ready.status === 'True',
      successfulAgeSeconds: ageOf(status?.backup?.lastSuccessful),
      verifiedAgeSeconds: ageOf(status?.backup?.lastVerified),
    };
  });
}
