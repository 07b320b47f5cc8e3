/**
 * The names that a takeover uses. A takeover migrates an existing etcd StatefulSet, the old
 * StatefulSet, to the operator.
 */

import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';

/**
 * The name of the finalizer, and of the scheduling gate that keeps the old pods of removed members
 * from starting.
 */
export const takeoverMark = 'etcd-ts.dev/takeover';

/** On the old StatefulSet: the replicas that the operator last gave it. */
export const replicasAnnotation = 'etcd-ts.dev/replicas';

/** Whether a takeover has begun with this object. */
export function isMarked({ metadata }: KubernetesObject): boolean {
  return (
    metadata?.finalizers?.includes(takeoverMark) ||
    metadata?.annotations?.[replicasAnnotation] !== undefined
  );
}

export const holdVersionOption = '--hold-cluster-version=true';

export const tokenKeysPath = '/etc/etcd-ts/token';

export function ownNames({ metadata: { name } }: EtcdCluster) {
  return {
    /** `spec.auth` uses this Secret too, so that turning it on later keeps root's password. */
    root: `${name}-root`,
    tokenKeys: `${name}-token-keys`,
    peer: `${name}-old-peer-ca`,
    client: `${name}-old-client-ca`,
    aliases: `${name}-old-names`,
    safeguard: `${name}-takeover`,
    backup: `${name}-before-takeover`,
  };
}

/** The name of an old pod, and of its member. */
export function oldName(source: { readonly name: string }, ordinal: number): string {
  return `${source.name}-${ordinal}`;
}

export function returnPodName(source: { readonly name: string }, ordinal: number): string {
  return `${oldName(source, ordinal)}-return`;
}

export function isOldName(source: { readonly name: string }, name: string): boolean {
  return name.replace(/-\d+$/, '') === source.name;
}
