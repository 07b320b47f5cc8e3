/** Reads NetworkPolicies as a network plugin does. */
import type {
  V1NetworkPolicy,
  V1NetworkPolicyPeer,
  V1NetworkPolicyPort,
} from '@kubernetes/client-node';

export type Policies = readonly V1NetworkPolicy[];
export type Peer = V1NetworkPolicyPeer;
export type Port = {
  readonly number: number;
  readonly name?: string | undefined;
  readonly isUdp?: true;
};
type Direction = 'ingress' | 'egress';
type Rule = Partial<Record<'from' | 'to', Peer[]>> & { ports?: V1NetworkPolicyPort[] };

/** Stands for a rule that lists no peers, and so admits anybody. */
export const anybody: Peer = {};

/** Policies add up. A pod without any policy is open, and an empty list in a rule means all. */
export function allowedPeers(
  policies: Policies,
  direction: Direction,
  port: Port,
): readonly Peer[] {
  if (policies.length === 0) return [anybody];
  return policies
    .flatMap(({ spec }): Rule[] => spec?.[direction] ?? [])
    .filter((rule) => !rule.ports?.length || rule.ports.some((one) => includesPort(one, port)))
    .flatMap(({ from, to }) => {
      const peers = from ?? to ?? [];
      return peers.length === 0 ? [anybody] : peers;
    });
}

function includesPort(listed: V1NetworkPolicyPort, { number, name, isUdp }: Port): boolean {
  const { protocol = 'TCP', port = number, endPort } = listed;
  if (protocol !== (isUdp ? 'UDP' : 'TCP')) return false;
  return typeof port === 'string' ? port === name : port <= number && number <= (endPort ?? port);
}

export function restricts({ spec }: V1NetworkPolicy, type: 'Ingress' | 'Egress'): boolean {
  return spec?.policyTypes?.includes(type) === true;
}
