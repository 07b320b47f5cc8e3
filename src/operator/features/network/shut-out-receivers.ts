/**
 * Warns about namespaces that get a copy of an EtcdUser's connection Secret, but that no
 * NetworkPolicy admits. The copy changes no policy, so an application there may still be shut out.
 */
import { findObject } from '../../core/observed.ts';
import { coversNamespace } from '../../core/scheduling.ts';
import type { Reporter } from '../../core/step.ts';
import { persistentWarning } from '../../core/warnings.ts';
import { ports } from '../../resources/names.ts';
import { presentDefault } from './default-policy.ts';
import { allowedPeers, anybody, type Peer } from './policy-rules.ts';

const nameLabel = 'kubernetes.io/metadata.name';
/** A warning names at most this many namespaces. */
const NAMED_MAX = 8;

export const shutOutReceivers: Reporter = (input) => {
  const { cluster, observed, settings } = input;
  const { name, namespace: own } = cluster.metadata;
  const receivers = (observed.access?.users ?? [])
    .flatMap(({ status }) => status?.secretCopies ?? [])
    .flatMap(({ namespace, state }) =>
      state === 'Delivered' && namespace !== own ? namespace : [],
    );
  const foreign = observed.foreignPolicies;
  const policy = findObject(observed, 'NetworkPolicy', name) ?? presentDefault(input);
  if (receivers.length === 0 || foreign === undefined || (!policy && foreign.length === 0))
    return {};
  const port = { name: 'client', number: ports.client };
  const peers = [
    ...allowedPeers([policy?.content ?? {}], 'ingress', port),
    ...foreign.flatMap(({ clients = [] }) => clients),
  ];
  const shutOut = [...new Set(receivers)]
    .filter((namespace) => !peers.some((peer) => mayAdmit(peer, namespace)))
    .sort()
    .slice(0, NAMED_MAX);
  if (shutOut.length === 0) return {};
  // A merge patch replaces the list, so it repeats the clients that are admitted now.
  const clients = [
    ...(cluster.spec.networkPolicy?.clients ?? [{ podSelector: {} }]),
    ...shutOut.map((one) => ({ namespaceSelector: { matchLabels: { [nameLabel]: one } } })),
  ];
  const command = settings.advice.patch(cluster, { networkPolicy: { enabled: true, clients } });
  return persistentWarning(input, 'NamespaceNotAdmitted', {
    message: `namespace ${shutOut.join(', ')} has a copy of a connection Secret, but is missing from spec.networkPolicy.clients`,
    remedies: [{ action: 'To admit its pods', command }],
  });
};

/**
 * The operator reads neither a namespace's other labels nor its pods' addresses, so a peer that
 * selects by those counts as admitting the namespace.
 */
function mayAdmit(peer: Peer, namespace: string): boolean {
  if (peer === anybody || peer.ipBlock) return true;
  if (peer.namespaceSelector === undefined) return false;
  const { matchLabels = {}, matchExpressions = [] } = peer.namespaceSelector;
  const byName = {
    matchLabels: Object.fromEntries(
      Object.entries(matchLabels).filter(([key]) => key === nameLabel),
    ),
    matchExpressions: matchExpressions.filter(({ key }) => key === nameLabel),
  };
  return coversNamespace({ namespaceSelector: byName }, namespace);
}
