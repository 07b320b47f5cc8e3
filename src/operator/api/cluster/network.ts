import * as z from 'zod';
import { fields, kubernetesObject, labelSelector } from '../kubernetes-types.ts';
import { metadataFields } from '../pod-fields.ts';
import { checked, choice, flag, list, object, shortText } from '../schema.ts';

const service = checked(
  object('The client Service.', {
    type: choice(
      'Default: ClusterIP. The server certificate covers the addresses of a load balancer.',
      ['ClusterIP', 'NodePort', 'LoadBalancer'],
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
    rules: [
      {
        rule:
          "(has(self.type) && self.type == 'LoadBalancer') || " +
          '!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges))',
        message: 'loadBalancerClass and loadBalancerSourceRanges need type: LoadBalancer',
        holds: (self) =>
          self.type === 'LoadBalancer' ||
          !(self.loadBalancerClass ?? self.loadBalancerSourceRanges),
      },
    ],
  },
);

function peers(description: string) {
  const peer = {
    podSelector: labelSelector,
    namespaceSelector: labelSelector,
    ipBlock: fields('cidr except'),
  };
  return list(description, kubernetesObject('', peer), 64).exactOptional();
}

const networkPolicy = object(
  'A NetworkPolicy that admits only members, backup pods, the operator and those listed here.',
  {
    enabled: flag('Whether to create it.').default(true),
    clients: peers("Sources for port 2379, as in a policy's from. Default: this namespace's pods."),
    metrics: peers('Sources for port 2381. Default: Prometheus with spec.monitoring, else none.'),
  },
);

export const networkFields = {
  spec: { service: service.exactOptional(), networkPolicy: networkPolicy.exactOptional() },
  status: {},
};
