import type { TlsStage } from '../api/cluster/tls.ts';
import {
  type MemberBootstrap,
  type MemberPlan,
  plainUrl,
  securedUrl,
} from '../core/member-plan.ts';

/** Where a process listens and keeps its data; a pod and `etcd-ts up` differ only here. */
export type ServerLocation = {
  readonly dataDir: string;
  /**
   * The schemes of these two URLs are replaced, depending on whether each port accepts plain text,
   * TLS or both.
   */
  readonly listenPeerUrl: string;
  readonly listenClientUrl: string;
  readonly listenMetricsUrl: string | undefined;
};

/**
 * The arguments after `etcd-ts server`. User options come first and cannot contain one of ours
 * (api/cluster/etcd-options.ts refuses them), so order does not matter.
 */
export function serverFlags(
  plan: Pick<MemberPlan, 'name' | 'bootstrap' | 'peerUrl' | 'clientUrl' | 'etcdOptions'> &
    Partial<MemberPlan>,
  place: ServerLocation,
): readonly string[] {
  const { bootstrap } = plan;
  const metrics = place.listenMetricsUrl;
  // `existing` keeps a restored member from founding an empty cluster if its data is missing.
  const mayFound = plan.restore === undefined || plan.restore.allowsEmpty;
  const state = mayFound ? bootstrap.initialClusterState : 'existing';
  return [
    ...plan.etcdOptions,
    `--name=${plan.name}`,
    `--data-dir=${place.dataDir}`,
    `--listen-peer-urls=${listenUrls(place.listenPeerUrl, plan.tls?.peer)}`,
    `--listen-client-urls=${listenUrls(place.listenClientUrl, plan.tls?.client)}`,
    ...(metrics === undefined ? [] : [`--listen-metrics-urls=${metrics}`]),
    `--initial-advertise-peer-urls=${plan.peerUrl}`,
    `--advertise-client-urls=${advertisedUrls(plan.clientUrl, plan.tls?.client)}`,
    `--initial-cluster=${initialClusterText(bootstrap)}`,
    `--initial-cluster-state=${state}`,
    `--initial-cluster-token=${bootstrap.initialClusterToken}`,
    ...(plan.recovery === undefined ? [] : [`--force-new-cluster-once=${plan.recovery}`]),
    ...(plan.bumpFrom === undefined ? [] : [`--force-new-cluster-bump-from=${plan.bumpFrom}`]),
    ...(plan.cutsLog ? ['--force-new-cluster-cut-log'] : []),
  ];
}

/** Both schemes on one port: the first byte of a connection decides. */
function listenUrls(url: string, stage: TlsStage = 'plain'): string {
  const urls = { plain: [plainUrl], both: [plainUrl, securedUrl], tls: [securedUrl] }[stage];
  return urls.map((spell) => spell(url)).join(',');
}

/**
 * While its client port accepts both plain text and TLS, a member advertises both schemes, and
 * shows each client the URL with that client's scheme.
 */
function advertisedUrls(url: string, stage: TlsStage | undefined): string {
  return stage === 'both' ? listenUrls(url, stage) : url;
}

export function initialClusterText(bootstrap: MemberBootstrap): string {
  return bootstrap.initialCluster.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
}
