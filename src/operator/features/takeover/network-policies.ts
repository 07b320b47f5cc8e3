/**
 * Checks the NetworkPolicies before a takeover, which migrates an existing etcd StatefulSet to the
 * operator. The operator's new pods have other labels than that StatefulSet's old pods, so the
 * namespace's NetworkPolicies may treat them differently. A connection counts as allowed only if
 * the policies themselves prove it: the new pods' addresses and the labels of namespaces are not
 * known.
 */
import type { V1LabelSelector, V1StatefulSet } from '@kubernetes/client-node';
import type { Labels } from '../../api/cluster/takeover.ts';
import { coversNamespace, matchesLabels } from '../../core/scheduling.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { belongsTo, clusterLabels, clusterSelectorText, selects } from '../../resources/labels.ts';
import { ports } from '../../resources/names.ts';
import {
  allowedPeers,
  anybody,
  type Peer,
  type Policies,
  type Port,
  restricts,
} from '../network/policy-rules.ts';
import type { CredentialSearch } from './old-credentials.ts';

type Pods = {
  readonly namespace: string;
  readonly labels: Labels;
  readonly client: Port;
  readonly peer: Port;
  /** The policies that restrict these pods. */
  readonly ingress: Policies;
  readonly egress: Policies;
};

/** OpenShift's DNS pods listen on 5353. */
const dnsPorts = [53, 5353].map((number): Port => ({ number, name: 'dns', isUdp: true }));

export function checkPolicies(search: CredentialSearch, set: V1StatefulSet, all: Policies): void {
  const { cluster, container, obstacles, dropped } = search;
  // `spec.networkPolicy` has no effect while members move.
  const policies = all.filter((policy) => !belongsTo(cluster, policy));
  const podsWith = (labels: Labels, nameOf: (port: 'client' | 'peer') => Port['name']): Pods => {
    const selecting = policies.filter(({ spec }) => matchesLabels(spec?.podSelector, labels));
    return {
      namespace: cluster.metadata.namespace,
      labels,
      client: { number: ports.client, name: nameOf('client') },
      peer: { number: ports.peer, name: nameOf('peer') },
      ingress: selecting.filter((policy) => restricts(policy, 'Ingress')),
      egress: selecting.filter((policy) => restricts(policy, 'Egress')),
    };
  };
  const oldPods = podsWith(
    set.spec?.template.metadata?.labels ?? {},
    (port) => container.ports?.find((one) => one.containerPort === ports[port])?.name,
  );
  const newPods = podsWith(
    { ...cluster.spec.podTemplate.metadata.labels, ...clusterLabels(cluster) },
    (port) => port,
  );
  const isOnlyOld = (selector?: V1LabelSelector): boolean =>
    selects(set.spec?.selector.matchLabels, selector?.matchLabels);
  const move = {
    oldPods,
    newPods,
    isOnlyOld,
    newTitle: `the pods ${clusterSelectorText(cluster)}`,
  };
  obstacles.push(
    ...peerObstacles(move),
    ...dnsObstacles(move),
    ...clientIngressObstacles(move),
    ...clientEgressObstacles(move, policies),
  );
  for (const { metadata, spec } of new Set([...oldPods.ingress, ...oldPods.egress])) {
    if (!matchesLabels(spec?.podSelector, newPods.labels))
      dropped.push(`NetworkPolicy ${metadata?.name} (see spec.networkPolicy)`);
  }
}

type Move = {
  readonly oldPods: Pods;
  readonly newPods: Pods;
  readonly newTitle: string;
  /** Whether a selector can match no pods but the StatefulSet's. */
  readonly isOnlyOld: (selector?: V1LabelSelector) => boolean;
};

function peerObstacles({ oldPods, newPods, newTitle }: Move): readonly string[] {
  const sides = [
    { pods: oldPods, others: [newPods], title: 'the old pods' },
    { pods: newPods, others: [oldPods, newPods], title: newTitle },
  ];
  return sides.flatMap(({ pods, others, title }) =>
    (['ingress', 'egress'] as const).flatMap((direction) => {
      const isOpen = others.every((other) => {
        const { peer: port } = direction === 'ingress' ? pods : other;
        return includesPods(allowedPeers(pods[direction], direction, port), other);
      });
      if (isOpen) return [];
      return (
        `${titleOf(pods[direction])} would separate old and new members: allow ${title} ${direction} on ` +
        `ports ${ports.client} and ${ports.peer} for the whole namespace (podSelector: {})`
      );
    }),
  );
}

/**
 * If the old pods have no rule for DNS either, something else allows it, such as a network plugin's
 * own policy.
 */
function dnsObstacles({ oldPods, newPods, newTitle }: Move): readonly string[] {
  const hasRule = ({ egress }: Pods): boolean =>
    dnsPorts
      .flatMap((port) => allowedPeers(egress, 'egress', port))
      .some((peer) => !isInOwnNamespace(peer));
  if (hasRule(newPods) || !hasRule(oldPods)) return [];
  return [
    `${titleOf(newPods.egress)} would keep the new members from resolving names: allow ${newTitle} egress to DNS`,
  ];
}

/**
 * Every source that ingress rules admit to the old pods' client port must be admitted to the new
 * pods too. That covers the operator, since a plan is accepted only while it reaches the old pods.
 */
function clientIngressObstacles(move: Move): readonly string[] {
  const { oldPods, newPods, newTitle, isOnlyOld } = move;
  const admitted = new Set(
    allowedPeers(newPods.ingress, 'ingress', newPods.client).map((peer) => contentHash(peer)),
  );
  const lost = allowedPeers(oldPods.ingress, 'ingress', oldPods.client).find(
    (peer) =>
      !(isInOwnNamespace(peer) && isOnlyOld(peer.podSelector)) &&
      !supersetsOf(peer).some((one) => admitted.has(contentHash(one))),
  );
  if (lost === undefined) return [];
  const source = lost === anybody ? 'anywhere' : JSON.stringify(lost);
  return [
    `${titleOf(newPods.ingress)} may keep the operator or clients from the new members: allow ${newTitle} ` +
      `ingress on port ${ports.client} from ${source}, as the old pods have it`,
  ];
}

function clientEgressObstacles(move: Move, policies: Policies): readonly string[] {
  const { oldPods, newPods, newTitle, isOnlyOld } = move;
  const reaching = (pods: Pods): Policies =>
    policies.filter(
      (policy) =>
        restricts(policy, 'Egress') &&
        includesPods(allowedPeers([policy], 'egress', pods.client), pods),
    );
  const allowed = new Set(reaching(newPods).map(({ spec }) => contentHash(spec?.podSelector)));
  const lost = reaching(oldPods).filter(
    ({ spec }) =>
      !isOnlyOld(spec?.podSelector) &&
      ![spec?.podSelector, {}].some((selector) => allowed.has(contentHash(selector))),
  );
  if (lost.length === 0) return [];
  return [
    `${titleOf(lost)} lets its pods call only the old members: add egress to ${newTitle} on port ${ports.client}`,
  ];
}

/**
 * Returns the policy peer itself, and the usual wider peers that include it, such as its whole
 * namespace.
 */
function supersetsOf(peer: Peer): readonly Peer[] {
  if (peer === anybody || peer.ipBlock) return [peer, anybody];
  const wholeNamespaces = [peer.namespaceSelector, {}].flatMap((namespaceSelector): Peer[] =>
    namespaceSelector
      ? [{ namespaceSelector }, { namespaceSelector, podSelector: {} }]
      : [{ podSelector: {} }],
  );
  return [peer, anybody, ...wholeNamespaces];
}

function includesPods(peers: readonly Peer[], { namespace, labels }: Pods): boolean {
  return peers.some(
    (peer) =>
      !peer.ipBlock && coversNamespace(peer, namespace) && matchesLabels(peer.podSelector, labels),
  );
}

function isInOwnNamespace({ podSelector, namespaceSelector }: Peer): boolean {
  return podSelector !== undefined && namespaceSelector === undefined;
}

function titleOf([first]: Policies): string {
  return `NetworkPolicy ${first?.metadata?.name}`;
}
