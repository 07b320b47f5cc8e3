/**
 * The changes that may cut off a client in a way that members cannot predict. Members do not know a
 * client's labels, its route, or the name that it dialed.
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

/** Whether the manifest leaves a cluster that started empty to the default policy. */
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
 * A user's own Secret decides the names in its certificate, so the Secret's name stands for them.
 */
function namesOf({ spec: { tls } }: EtcdCluster): readonly string[] {
  if (tls?.client === undefined) return [];
  const { extraNames, commonName, source } = tls.client;
  const secret = source.kind === 'secret' ? source.name : '';
  return [...extraNames, `domain ${tls.clusterDomain}`, `user ${commonName}`, `secret ${secret}`];
}
