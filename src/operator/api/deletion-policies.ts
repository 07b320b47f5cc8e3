/**
 * The admission policies behind `spec.deletionProtection`. The API server evaluates them itself, so
 * they hold while no operator runs. A finalizer would not be enough. It cannot undo a deletion, and
 * it does not stop a foreground deletion, or the deletion of the namespace, from removing the
 * members and their claims.
 */
import { apiGroup, apiVersion, clusterKind, clusterPlural } from './etcd-cluster.ts';

const isProtected = (cluster: string) => `${cluster}.spec.?deletionProtection.orValue(false)`;
const isBeingDeleted = (object: string) => `has(${object}.metadata.deletionTimestamp)`;

function refusalFor(cluster: string) {
  const [namespace, name] = [`${cluster}.metadata.namespace`, `${cluster}.metadata.name`];
  const patch = JSON.stringify({ spec: { deletionProtection: false } });
  const parts = [
    `'${clusterKind} '`,
    name,
    "' has spec.deletionProtection. To turn that off: '",
    "'kubectl patch etcdcluster -n '",
    namespace,
    "' '",
    name,
    JSON.stringify(` --type=merge -p '${patch}'`),
  ];
  return { messageExpression: parts.join(' + '), reason: 'Forbidden' };
}

function deletionsOf(group: string, plural: string) {
  const rule = { apiGroups: [group], apiVersions: ['*'], resources: [plural] };
  return { resourceRules: [{ ...rule, operations: ['DELETE'] }] };
}

function boundPolicy(name: string, spec: object, binding: object = {}) {
  const head = (kind: string) => ({
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind,
    metadata: { name },
  });
  return [
    { ...head('ValidatingAdmissionPolicy'), spec },
    {
      ...head('ValidatingAdmissionPolicyBinding'),
      spec: { policyName: name, validationActions: ['Deny'], ...binding },
    },
  ];
}

export const deletionPolicies = [
  ...boundPolicy(`protected-clusters.${apiGroup}`, {
    matchConstraints: deletionsOf(apiGroup, clusterPlural),
    validations: [
      {
        // A terminating namespace loses its claims anyway, so a refusal would only keep it stuck.
        expression: [
          `!${isProtected('oldObject')}`,
          isBeingDeleted('oldObject'),
          isBeingDeleted('namespaceObject'),
        ].join(' || '),
        ...refusalFor('oldObject'),
      },
    ],
  }),
  // The API server evaluates this policy once for each EtcdCluster in the namespace that is being
  // deleted.
  ...boundPolicy(
    `protected-namespaces.${apiGroup}`,
    {
      // With any other policy, no namespace could be deleted once the CRD is gone.
      failurePolicy: 'Ignore',
      paramKind: { apiVersion, kind: clusterKind },
      matchConstraints: deletionsOf('', 'namespaces'),
      validations: [
        {
          expression: `!${isProtected('params')} || ${isBeingDeleted('oldObject')}`,
          ...refusalFor('params'),
        },
      ],
    },
    { paramRef: { selector: {}, parameterNotFoundAction: 'Allow' } },
  ),
];
