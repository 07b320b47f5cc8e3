/** Lists the settings of examples/production.yaml that a cluster lacks. */

import { isReplica } from '../operator/api/cluster/replica.ts';
import { willRequireAuth } from '../operator/api/cluster/users.ts';
import type { EtcdCluster } from '../operator/api/etcd-cluster.ts';
import { hasAutoCompaction } from '../operator/features/maintenance/compaction.ts';
import { withInheritedSpec } from '../operator/features/takeover/inherited-spec.ts';
import { withRecordedPeerTls } from '../operator/features/tls/secret-names.ts';

type Schedule = {
  readonly isSuspended: boolean;
  readonly isContinuous: boolean;
  readonly isEncrypted: boolean;
};

/** `schedules` is undefined if they cannot be read; nothing is said of backups then. */
export function productionGaps(given: EtcdCluster, schedules: readonly Schedule[] | undefined) {
  const cluster = withRecordedPeerTls(withInheritedSpec(given));
  const { spec, status } = cluster;
  const { requests, limits } = spec.podTemplate.spec.resources ?? {};
  const requested = { ...status?.defaultRequests, ...limits, ...requests };
  const active = schedules?.filter(({ isSuspended }) => !isSuspended);
  const checks: readonly (readonly [
    isLacking: boolean | undefined,
    what: string,
    field: string,
  ])[] = [
    [spec.size < 3, 'three members', 'spec.size'],
    [spec.storageSpec.medium === 'Memory', 'disks', 'a new cluster without storageSpec.medium'],
    [
      !('cpu' in requested && 'memory' in requested),
      'requests',
      'spec.podTemplate.spec.resources.requests, unless a LimitRange sets them',
    ],
    [!('memory' in (limits ?? {})), 'a memory limit', 'spec.podTemplate.spec.resources.limits'],
    [!spec.tls?.peer, 'TLS between members', 'spec.tls.peer'],
    [!spec.tls?.client, 'TLS for clients', 'spec.tls.client'],
    [!spec.tls?.client?.clientCertAuth, 'client certificates', 'spec.tls.client.clientCertAuth'],
    [!willRequireAuth(cluster), 'users', 'spec.auth.enabled'],
    [
      !hasAutoCompaction(cluster),
      // Until then a replica compacts when its source does.
      isReplica(cluster) ? 'compaction after a promotion' : 'compaction',
      'spec.maintenance.compaction, unless a client compacts; with users, only root may',
    ],
    [
      active?.every(({ isContinuous }) => !isContinuous),
      'continuous backups',
      'spec.continuous of an EtcdBackupSchedule',
    ],
    [
      active?.some(({ isEncrypted }) => !isEncrypted),
      'encrypted backups',
      'spec.template.encryption of each EtcdBackupSchedule',
    ],
    [!spec.monitoring?.enabled, 'monitoring', 'spec.monitoring'],
  ];
  return checks.flatMap(([isLacking, what, field]) => (isLacking ? [{ what, field }] : []));
}
