/**
 * Lists the items of the checklist in docs/guides/production.md that a cluster lacks, as far as its
 * objects show.
 */

import { isReplica } from '../operator/api/cluster/replica.ts';
import { willRequireAuth } from '../operator/api/cluster/users.ts';
import { conditionIn } from '../operator/api/conditions.ts';
import type { Condition, EtcdCluster } from '../operator/api/etcd-cluster.ts';
import { hasAutoCompaction } from '../operator/features/maintenance/compaction.ts';
import { withInheritedSpec } from '../operator/features/takeover/inherited-spec.ts';
import { withRecordedTls } from '../operator/features/tls/secret-names.ts';

type Schedule = {
  readonly isSuspended: boolean;
  readonly isContinuous: boolean;
  readonly isEncrypted: boolean;
  readonly isInBucket: boolean;
  readonly isStreaming: boolean;
};

/** `what` names the item, and `field` says where it is set, or where to look. */
type Check = readonly [isLacking: boolean | undefined, what: string, field: string];

/** `schedules` is undefined if they cannot be read. Backups are then not checked. */
export function productionGaps(given: EtcdCluster, schedules: readonly Schedule[] | undefined) {
  const cluster = withRecordedTls(withInheritedSpec(given));
  const active = schedules?.filter(({ isSuspended }) => !isSuspended);
  const checks = [
    ...settingChecks(cluster),
    ...backupChecks(cluster, active),
    ...stateChecks(cluster),
  ];
  return checks.flatMap(([isLacking, what, field]) => (isLacking ? [{ what, field }] : []));
}

function settingChecks(cluster: EtcdCluster): readonly Check[] {
  const { spec, status } = cluster;
  const { requests, limits } = spec.podTemplate.spec.resources ?? {};
  const requested = { ...status?.defaultRequests, ...limits, ...requests };
  return [
    [spec.size < 3, 'three members', 'spec.size'],
    [spec.storageSpec.medium === 'Memory', 'disks', 'a new cluster without storageSpec.medium'],
    [
      !('cpu' in requested && 'memory' in requested),
      'requests',
      'spec.podTemplate.spec.resources.requests, unless a LimitRange sets them',
    ],
    [!('memory' in (limits ?? {})), 'a memory limit', 'spec.podTemplate.spec.resources.limits'],
    [!spec.tls?.peer, 'TLS between members', 'spec.tls.peer'],
    [!spec.tls?.client || spec.tls.client.isDefault, 'TLS for clients', 'spec.tls.client'],
    [!spec.tls?.client?.clientCertAuth, 'client certificates', 'spec.tls.client.clientCertAuth'],
    [!willRequireAuth(cluster), 'users', 'spec.auth.enabled'],
    [
      !hasAutoCompaction(cluster),
      // A replica (a live copy of another cluster) repeats that cluster's compactions. It needs its
      // own only once it is promoted.
      isReplica(cluster) ? 'compaction after a promotion' : 'compaction',
      'spec.maintenance.compaction, unless a client compacts; with users, only root may',
    ],
    [!spec.monitoring?.enabled, 'monitoring', 'spec.monitoring'],
    [!spec.deletionProtection, 'protection from deletion', 'spec.deletionProtection'],
    [
      (spec.version ?? spec.image) === undefined,
      'a fixed version',
      "spec.version, or the members follow the operator's release",
    ],
  ];
}

function backupChecks(
  cluster: EtcdCluster,
  active: readonly Schedule[] | undefined,
): readonly Check[] {
  const { spec, status } = cluster;
  const continuous = active?.filter(({ isContinuous }) => isContinuous);
  const isScheduled = (active?.length ?? 0) > 0;
  return [
    [continuous?.length === 0, 'continuous backups', 'spec.continuous of an EtcdBackupSchedule'],
    [
      continuous?.some(({ isStreaming }) => !isStreaming),
      'a stream that keeps up',
      'the condition Streaming of the EtcdBackupSchedule',
    ],
    [
      active?.some(({ isEncrypted }) => !isEncrypted),
      'encrypted backups',
      'spec.template.encryption of each EtcdBackupSchedule',
    ],
    [
      isScheduled && active?.every(({ isInBucket }) => !isInBucket),
      'backups outside Kubernetes',
      'a bucket in spec.template.destination of an EtcdBackupSchedule',
    ],
    [isScheduled && !isTrue(cluster, 'BackupReady'), 'a good backup', 'the condition BackupReady'],
    [
      isScheduled && status?.backup !== undefined && status.backup.lastVerified === undefined,
      'a verified backup',
      'spec.template.verify of an EtcdBackupSchedule',
    ],
    [
      // A replica needs no backup to be rebuilt, because it can copy its source cluster again.
      spec.bootstrap?.restore === undefined && !isReplica(cluster),
      'a way to rebuild the site',
      'spec.bootstrap.restore, or a rebuild starts empty',
    ],
  ];
}

function stateChecks(cluster: EtcdCluster): readonly Check[] {
  const { size, monitoring, storageSpec } = cluster.spec;
  return [
    [
      size >= 3 && !isTrue(cluster, 'FaultTolerant'),
      'spread members',
      'the condition FaultTolerant',
    ],
    [
      storageSpec.medium !== 'Memory' && !isTrue(cluster, 'StorageHealthy'),
      'healthy storage',
      'the condition StorageHealthy',
    ],
    [
      monitoring?.enabled && !isTrue(cluster, 'MonitoringReady'),
      'monitors and alerts',
      'the condition MonitoringReady',
    ],
  ];
}

function isTrue({ status }: EtcdCluster, type: Condition['type']): boolean {
  return conditionIn(status, type)?.status === 'True';
}
