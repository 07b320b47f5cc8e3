/**
 * Every network connection of the product. The clusters' NetworkPolicies are built from this table,
 * and tools/gen-network.ts writes the chart's policy and the manual's table from it.
 */
import { ports, streamStatusPort } from '../../resources/names.ts';

export type Endpoint =
  | 'members'
  /** The members and the pod of the trial restore, while a restore from a bucket is unfinished. */
  | 'restore'
  /** The same pods, while a replica cluster makes its first copy of its source cluster's data. */
  | 'seed'
  /**
   * The pods of backups and continuous backups, and the pod that replays a source cluster's changes
   * on a replica cluster.
   */
  | 'backups'
  | 'operator'
  | 'oldMembers'
  | 'clients'
  | 'metrics'
  | 'dns'
  | 'objectStorage'
  | 'source'
  | 'apiServer';

export type Flow = {
  readonly from: readonly Endpoint[];
  readonly to: Endpoint;
  /**
   * The ports of the flow. If the operator does not run the flow's target, such as an object store,
   * they are only defaults.
   */
  readonly ports: readonly number[];
  readonly protocols?: readonly string[];
  readonly purpose: string;
};

const memberPorts = Object.values(ports);

export const flows: readonly Flow[] = [
  {
    from: ['members', 'operator'],
    to: 'members',
    ports: memberPorts,
    purpose: 'raft; management and health checks',
  },
  { from: ['backups', 'clients'], to: 'members', ports: [ports.client], purpose: "etcd's API" },
  { from: ['metrics'], to: 'members', ports: [ports.metrics], purpose: 'scrapes' },
  { from: ['metrics'], to: 'operator', ports: [8080], purpose: 'scrapes' },
  {
    from: ['operator'],
    to: 'backups',
    ports: [streamStatusPort],
    purpose: 'the state of a continuous backup or a follower',
  },
  { from: ['operator'], to: 'oldMembers', ports: memberPorts, purpose: 'a takeover' },
  { from: ['operator'], to: 'apiServer', ports: [443, 6443], purpose: 'reconciliation' },
  {
    from: ['backups', 'restore'],
    to: 'objectStorage',
    ports: [443],
    purpose: 'uploads, retention, downloads',
  },
  {
    from: ['backups', 'seed'],
    to: 'source',
    ports: [ports.client],
    purpose: "only with `spec.replica`; also its endpoints' ports",
  },
  {
    from: ['members', 'backups', 'operator'],
    to: 'dns',
    ports: [53, 5353],
    protocols: ['UDP', 'TCP'],
    purpose: 'name lookups; 5353 is for OpenShift',
  },
];

/** The `ports` of a NetworkPolicy's rule. */
export function rulePorts({ ports: numbers, protocols = ['TCP'] }: Flow) {
  return numbers.flatMap((port) => protocols.map((protocol) => ({ port, protocol })));
}

/** The pods that the Prometheus operator runs, in any namespace. */
export const prometheusPods = {
  namespaceSelector: {},
  podSelector: {
    matchExpressions: [
      { key: 'app.kubernetes.io/name', operator: 'In', values: ['prometheus', 'prometheus-agent'] },
    ],
  },
};
