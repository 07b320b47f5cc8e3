/** Policies around the cluster `db/main`, and a plugin that shares no code with the operator. */
import type {
  V1LabelSelector,
  V1NetworkPolicy,
  V1NetworkPolicyPeer,
} from '@kubernetes/client-node';
import { podSettings } from './operator-fixtures.ts';

export const inPod = { ...podSettings, operatorNamespace: 'system', runsInPod: true };

type Labels = Readonly<Record<string, string>>;

const nameLabel = 'kubernetes.io/metadata.name';
const member = { 'etcd-ts.dev/cluster': 'main' };

/** The namespace and the labels of each pod that may connect. */
const sources: Readonly<Record<string, readonly [string, Labels]>> = {
  member: ['db', member],
  operator: ['system', { 'etcd-ts.dev/operator': 'true' }],
  backup: ['db', { 'etcd-ts.dev/backup-of': 'main' }],
  application: ['db', { app: 'application' }],
  neighbour: ['db', {}],
  shop: ['shop', {}],
  stranger: ['system', {}],
};

function policy(name: string, spec: object): V1NetworkPolicy {
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { namespace: 'db', name },
    spec: { podSelector: { matchLabels: member }, policyTypes: ['Ingress'], ...spec },
  };
}

const admitting = (peer: object, port = 2379) => ({
  ingress: [{ from: [peer], ports: [{ port }] }],
});

export const foreignPolicies = {
  deny: policy('deny', { podSelector: {} }),
  oneApplication: policy(
    'one',
    admitting({ podSelector: { matchLabels: { app: 'application' } } }),
  ),
  shop: policy('shop', admitting({ namespaceSelector: { matchLabels: { [nameLabel]: 'shop' } } })),
  scrapes: policy('scrapes', admitting({ namespaceSelector: {} }, 2381)),
  egress: policy('egress', { policyTypes: ['Egress'], egress: [{}] }),
};

/** The sources that reach this TCP port of a member, in the order of the table above. */
export function admittedBy(
  policies: readonly V1NetworkPolicy[],
  number: number,
): readonly string[] {
  const isolating = policies.filter(
    ({ spec }) => spec?.policyTypes?.includes('Ingress') && has(member, spec.podSelector),
  );
  if (isolating.length === 0) return Object.keys(sources);
  const rules = isolating
    .flatMap(({ spec }) => spec?.ingress ?? [])
    .filter(({ ports = [{}] }) =>
      ports.some(
        ({ protocol = 'TCP', port = number, endPort = port }) =>
          protocol === 'TCP' && Number(port) <= number && number <= Number(endPort),
      ),
    ) as readonly { readonly from?: readonly V1NetworkPolicyPeer[] }[];
  return Object.entries(sources).flatMap(([name, [namespace, labels]]) => {
    const isSource = ({ namespaceSelector, podSelector }: V1NetworkPolicyPeer) =>
      (namespaceSelector
        ? has({ [nameLabel]: namespace }, namespaceSelector)
        : namespace === 'db') && has(labels, podSelector);
    return rules.some(({ from = [] }) => from.length === 0 || from.some(isSource)) ? name : [];
  });
}

function has(labels: Labels, { matchLabels = {} }: V1LabelSelector = {}): boolean {
  return Object.entries(matchLabels).every(([key, value]) => labels[key] === value);
}
