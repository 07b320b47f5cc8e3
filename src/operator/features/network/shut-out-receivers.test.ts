import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1NetworkPolicy } from '@kubernetes/client-node';
import { foreignPolicies, inPod } from '../../../../test/support/operator/network-policies.ts';
import {
  clusterOf,
  observedOf,
  startMs,
} from '../../../../test/support/operator/operator-fixtures.ts';
import { readEtcdUser } from '../../api/users/etcd-user.ts';
import { readObject } from '../../core/apply-objects.ts';
import { reconcile } from '../../reconcile.ts';
import { foreignPoliciesOf } from './foreign-policies.ts';
import { networkPolicy } from './network-policy.ts';

const named = (name: string) => ({
  namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': name } },
});

/** The command that admits namespace shop, which has a copy. */
function remedyFor(
  clients?: readonly object[],
  foreign: V1NetworkPolicy[] = [],
  state = 'Delivered',
) {
  const cluster = clusterOf({ size: 1, ...(clients && { networkPolicy: { clients } }) });
  const status = {
    observedGeneration: 1,
    secretCopies: [{ namespace: 'shop', name: 'etcd', state }],
  };
  const user = readEtcdUser({
    metadata: { name: 'app' },
    spec: { clusterRef: 'main' },
    status,
  });
  const observed = {
    ...observedOf(cluster, { 'main-0': {} }),
    objects: clients ? [readObject(networkPolicy(cluster, 'system'))] : [],
    foreignPolicies: foreignPoliciesOf(cluster, foreign),
    access: {
      users: [user],
      roles: [],
      found: undefined,
      passwords: new Map(),
      refused: new Map(),
    },
  };
  const { warningDetails } = reconcile({
    cluster,
    observed,
    nowMs: startMs,
    settings: inPod,
  }).status;
  return warningDetails?.find(({ reason }) => reason === 'NamespaceNotAdmitted')?.remedies?.[0]
    ?.command;
}

test('the status names a namespace with a copy that no policy admits, and keeps the others', () => {
  assert.match(remedyFor([named('blog')]) ?? '', /"clients":.*"blog".*"shop"/);
  assert.match(remedyFor(undefined, [foreignPolicies.deny]) ?? '', /"podSelector":\{\}.*"shop"/);
});

test('it is silent if a policy may admit the namespace, or there is no policy or copy', () => {
  const byLabel = { namespaceSelector: { matchLabels: { team: 'a' } } };
  for (const peer of [named('shop'), byLabel, { ipBlock: { cidr: '10.0.0.0/8' } }])
    assert.equal(remedyFor([peer]), undefined);
  assert.equal(remedyFor([named('blog')], [foreignPolicies.shop]), undefined);
  assert.equal(remedyFor([named('blog')], [], 'ConsentMissing'), undefined);
  assert.equal(remedyFor(), undefined);
});
