/** The commands with which a person decides about claims that no member uses. */
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { annotationKeys, labelKeys } from './labels.ts';
import { kubectlAdvice } from './pod-settings.ts';

/**
 * The command that chooses the claims to start from. Its annotation has the EtcdCluster's UID, so
 * that a copy of the manifest cannot make the decision for a later cluster.
 */
export function choosing(cluster: EtcdCluster, names: readonly string[]): string {
  const value = `${cluster.metadata.uid}:${names.join()}`;
  return kubectlAdvice.annotate(cluster, annotationKeys.adoptVolumes, value);
}

/**
 * The command that labels claims as unused, in the way that a restore labels the claims it
 * replaces.
 */
export function settingAside(cluster: EtcdCluster, names: readonly string[], id: string): string {
  const labels = `${labelKeys.retained}=true ${labelKeys.replaced}=${id}`;
  return `kubectl label pvc -n ${cluster.metadata.namespace} ${names.join(' ')} ${labels}`;
}
