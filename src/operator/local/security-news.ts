import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';

export type SecurityNews = {
  readonly type: string;
  readonly text: string;
  /** Whether the user has to act. */
  readonly isProblem: boolean;
};

/** Describes the state of TLS and authentication for the output of `etcd-ts up`. */
export function securityNews({
  conditions,
  clusterID,
}: Pick<EtcdClusterStatus, 'conditions' | 'clusterID'>): readonly SecurityNews[] {
  return conditions.flatMap(({ type, status, reason, message }) => {
    if (type !== 'TLSReady' && type !== 'AuthReady') return [];
    // Events report changes in progress, and an unformed cluster has nothing to fix yet.
    if (status === 'Unknown' || reason === 'Changing' || clusterID === '') return [];
    const where = message.includes('Secret ') ? ' (Secrets are folders in secrets/ here)' : '';
    const what = type === 'TLSReady' ? 'TLS' : 'authentication';
    return [{ type, text: `${what}: ${message}${where}`, isProblem: status === 'False' }];
  });
}
