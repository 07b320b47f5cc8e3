/** The commands with which a person decides about claims that no member uses. */
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { annotationKeys, labelKeys } from './labels.ts';
import { kubectlAdvice } from './pod-settings.ts';

/** Each answer has this object's UID, so a copy of the manifest cannot answer for a later cluster. */
export function choosing(cluster: EtcdCluster, names: readonly string[]): string {
  const value = `${cluster.metadata.uid}:${names.join()}`;
  return kubectlAdvice.annotate(cluster, annotationKeys.adoptVolumes, value);
}

/** Gives claims the labels of those that a restore has set aside. */
export function settingAside(cluster: EtcdCluster, names: readonly string[], id: string): string {
  const labels = `${labelKeys.retained}=true ${labelKeys.replaced}=${id}`;
  return `kubectl label pvc -n ${cluster.metadata.namespace} ${names.join(' ')} ${labels}`;
}
