/** Where members find their prefix quotas. */
import type { EtcdCluster } from '../api/etcd-cluster.ts';

export const quotaFileVariable = 'ETCDTS_PREFIX_QUOTA_FILE';
export const quotaFileName = 'prefix-quotas.json';

const name = 'etcd-ts-quotas';
const mountPath = '/etc/etcd-ts/quotas';

export function quotaConfigMapName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-quotas`;
}

/**
 * Every member's pod has the variable, the mount and the volume even without quotas, so that the
 * first quota needs no restart. The volume is empty while the ConfigMap is missing, and a missing
 * file means no quotas.
 */
export const quotaFileEnv = { name: quotaFileVariable, value: `${mountPath}/${quotaFileName}` };
export const quotaFileMount = { name, mountPath, readOnly: true };

export function quotaFileVolume(cluster: EtcdCluster) {
  return { name, configMap: { name: quotaConfigMapName(cluster), optional: true } };
}
