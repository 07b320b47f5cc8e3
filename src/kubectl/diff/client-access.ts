/**
 * For `kubectl etcd diff`: finds the changes of a manifest that may cut clients off, but for which
 * nobody can tell which clients. For example, a member does not know the labels of a client's pod,
 * its route, or the name that it dialed.
 */

import { isDeepStrictEqual } from 'node:util';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import { needsNoPolicy } from '../../operator/features/network/default-policy.ts';
import { publishedHosts } from '../../operator/features/network/service.ts';

export function accessChanges(before: EtcdCluster, after: EtcdCluster): readonly string[] {
  const differs = (part: (cluster: EtcdCluster) => unknown) =>
    !isDeepStrictEqual(part(before), part(after));
  const names = namesOf(after);
  const losesName = namesOf(before).some((name) => !names.includes(name));
  const policyMayNarrow =
    after.spec.networkPolicy?.enabled === true
      ? differs(admitted)
      : before.status?.network?.startedEmpty === true && !isClosed(before) && isClosed(after);
  return [
    policyMayNarrow && 'the network policy',
    differs(exposure) && 'the Service',
    after.spec.tls?.client !== undefined && losesName && "the certificates' names",
  ].filter((change) => change !== false);
}

/**
 * Whether the operator's default NetworkPolicy applies under this manifest, provided that the
 * cluster started without data.
 */
function isClosed(cluster: EtcdCluster): boolean {
  return cluster.spec.networkPolicy === undefined && !needsNoPolicy(cluster);
}

function admitted({ spec: { networkPolicy } }: EtcdCluster) {
  return [networkPolicy?.enabled, networkPolicy?.clients];
}

function exposure(cluster: EtcdCluster) {
  const { labels: _, annotations: __, ...fields } = cluster.spec.service ?? {};
  return {
    type: 'ClusterIP',
    externalTrafficPolicy: 'Cluster',
    ...fields,
    hosts: publishedHosts(cluster),
  };
}

/**
 * Returns what decides the names in the members' certificate for clients. If the user supplies that
 * certificate in a Secret, its names are not known here, so the Secret's name stands for them.
 */
function namesOf({ spec: { tls } }: EtcdCluster): readonly string[] {
  if (tls?.client === undefined) return [];
  const { extraNames, commonName, source } = tls.client;
  const secret = source.kind === 'secret' ? source.name : '';
  return [...extraNames, `domain ${tls.clusterDomain}`, `user ${commonName}`, `secret ${secret}`];
}
