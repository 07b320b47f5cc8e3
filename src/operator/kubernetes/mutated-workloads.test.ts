import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1Container, V1StatefulSet } from '@kubernetes/client-node';
import { clusterOf, planOf } from '../../../test/support/operator/operator-fixtures.ts';
import { readWorkload } from '../kubernetes-client/read-objects.ts';
import { memberStatefulSet } from '../resources/member-stateful-set.ts';

function mutated(change: (etcd: V1Container) => V1Container[]) {
  const cluster = clusterOf({ podTemplate: { spec: { resources: { requests: { cpu: '50m' } } } } });
  const set: V1StatefulSet = structuredClone(
    memberStatefulSet(cluster, planOf(cluster, 'main-0', ['main-0'])),
  );
  const pod = set.spec?.template.spec ?? assert.fail();
  pod.containers = pod.containers.flatMap(change);
  return readWorkload(set);
}

test("a platform's requests and sidecar do not make a member outdated, as other flags do", () => {
  const asSent = mutated((etcd) => [etcd]);
  const amounts = { cpu: '500m', memory: '2Gi', 'ephemeral-storage': '1Gi' };
  const resources = { requests: amounts, limits: amounts };
  assert.deepEqual(
    mutated((etcd) => [
      { name: 'proxy', image: 'mesh' },
      { ...etcd, resources },
    ]),
    asSent,
  );
  assert.notDeepEqual(
    mutated((etcd) => [{ ...etcd, args: [] }]),
    asSent,
  );
});
