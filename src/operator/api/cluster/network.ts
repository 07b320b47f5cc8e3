import * as z from 'zod';
import { fields, kubernetesObject, labelSelector } from '../kubernetes-types.ts';
import { metadataFields } from '../pod-fields.ts';
import {
  choice,
  flag,
  integer,
  list,
  object,
  openEnum,
  reported,
  shortText,
  text,
  withRules,
} from '../schema.ts';

const service = withRules(
  object('The client Service.', {
    type: choice(
      'Default: ClusterIP. The server certificate covers the addresses of a load balancer.',
      ['ClusterIP', 'NodePort', 'LoadBalancer'],
    ).exactOptional(),
    nodePort: integer(
      "The port on the nodes, from the API server's range (usually 30000 to 32767). Default: Kubernetes picks one.",
      { minimum: 1, maximum: 65_535 },
      32,
    ).exactOptional(),
    externalTrafficPolicy: choice(
      "Default: Cluster. Local keeps an outside client's address, and only nodes with a ready " +
        'member answer.',
      ['Cluster', 'Local'],
    ).exactOptional(),
    loadBalancerClass: shortText('The implementation of the load balancer.').exactOptional(),
    loadBalancerSourceRanges: list(
      'The CIDRs that the load balancer admits.',
      z.string(),
      64,
    ).exactOptional(),
    ...metadataFields(' to it and to the peer Service', ''),
  }),
  {
    rule:
      "(has(self.type) && self.type == 'LoadBalancer') || " +
      '!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges))',
    message: 'loadBalancerClass and loadBalancerSourceRanges need type: LoadBalancer',
    holds: (self) =>
      self.type === 'LoadBalancer' || !(self.loadBalancerClass ?? self.loadBalancerSourceRanges),
  },
  {
    rule:
      "(has(self.type) && self.type != 'ClusterIP') || " +
      '!(has(self.nodePort) || has(self.externalTrafficPolicy))',
    message: 'nodePort and externalTrafficPolicy need type: NodePort or LoadBalancer',
    holds: ({ type = 'ClusterIP', nodePort, externalTrafficPolicy }) =>
      type !== 'ClusterIP' || !(nodePort ?? externalTrafficPolicy),
  },
);

const peer = {
  podSelector: labelSelector,
  namespaceSelector: labelSelector,
  ipBlock: fields('cidr except'),
};

function peers(description: string) {
  return list(description, kubernetesObject('', peer), 64).exactOptional();
}

function egressRules(description: string) {
  const rule = kubernetesObject('', { to: [peer], ports: [fields('port endPort protocol')] });
  return list(description, rule, 64).exactOptional();
}

const egress = object(
  'Adds egress rules for members and backup pods, as a default-deny namespace needs. All their other outgoing traffic is then denied.',
  {
    dns: egressRules('Egress rules for DNS. Default: ports 53 and 5353 of any address.'),
    objectStorage: egressRules(
      'Egress rules for backups and restores: the bucket, its login service, a proxy. Default: port 443 of any address.',
    ),
    source: egressRules(
      "Egress rules for a replica's source. Default: port 2379 and those of its endpoints, of any address.",
    ),
  },
);

const networkPolicy = object(
  'NetworkPolicies that admit only members, backup pods, the operator and those listed here. Without this, a cluster that starts empty and open to all clients admits only its namespace: see status.network.',
  {
    enabled: flag('Whether to create them. false also turns the default policy off.').default(true),
    clients: peers("Sources for port 2379, as in a policy's from. Default: this namespace's pods."),
    metrics: peers('Sources for port 2381. Default: Prometheus with spec.monitoring, else none.'),
    egress: egress.exactOptional(),
  },
);

const network = reported('Which clients the NetworkPolicies admit to port 2379.', {
  admits: openEnum('In one word.', ['Everyone', 'OwnNamespace', 'ByPolicies', 'Unknown']),
  message: text('The same for people, with the reason and how to change it.'),
  startedEmpty: flag('Whether the default policy applies. Clusters from before 0.9.0 have false.'),
  defaultPolicy: text('The name of that policy, while the cluster should have it.').exactOptional(),
});

export const networkFields = {
  spec: { service: service.exactOptional(), networkPolicy: networkPolicy.exactOptional() },
  status: { network: network.exactOptional() },
};
