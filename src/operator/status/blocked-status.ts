import type { Condition, EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { clusterSelectorText } from '../resources/labels.ts';
import { isoSeconds } from './status.ts';

/** Why a cluster is blocked, as a condition's reason and message. */
export type Obstacle = {
  readonly reason: string;
  readonly message: string;
  /** Whether the obstacle clears by itself soon. Otherwise an event alerts the user. */
  readonly isPassing: boolean;
};

/**
 * The status of a cluster that the operator cannot manage. The last known members are kept, and the
 * conditions give the obstacle as their reason.
 */
export function blockedStatus(
  cluster: EtcdCluster,
  { reason, message, isPassing }: Obstacle,
  nowMs: number,
): EtcdClusterStatus {
  const { metadata, spec, status } = cluster;
  const hasFormed = (status?.clusterID ?? '') !== '';
  const condition = (type: Condition['type'], value: Condition['status']): Condition => {
    const before = status?.conditions.find((one) => one.type === type);
    const isSame = before?.status === value;
    const lastTransitionTime = isSame ? before.lastTransitionTime : isoSeconds(nowMs);
    const { generation: observedGeneration } = metadata;
    return { type, status: value, reason, message, observedGeneration, lastTransitionTime };
  };
  return {
    currentReplicas: 0,
    readyReplicas: 0,
    ready: `0/${spec.size}`,
    memberCount: 0,
    updatedMembers: 0,
    currentVersion: '',
    leaderID: '',
    clusterID: '',
    selector: clusterSelectorText(cluster),
    endpoints: { client: '', members: [] },
    members: [],
    warnings: [],
    failover: undefined,
    ...status,
    observedGeneration: metadata.generation,
    phase: hasFormed ? 'Degraded' : 'Creating',
    conditions: [
      condition('Available', hasFormed ? 'Unknown' : 'False'),
      condition('Progressing', isPassing ? 'True' : 'False'),
      condition('Degraded', hasFormed ? 'True' : 'Unknown'),
      condition('StorageHealthy', 'Unknown'),
      ...(status?.conditions ?? [])
        .filter(({ type }) => type === 'TLSReady')
        .map(({ type }) => condition(type, 'Unknown')),
      // Existing backups are unaffected.
      ...(status?.conditions ?? []).filter(({ type }) => type === 'BackupReady'),
    ],
  };
}
