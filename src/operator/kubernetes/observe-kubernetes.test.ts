import assert from 'node:assert/strict';
import { test } from 'node:test';
import type {
  KubernetesObject,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { clusterOf, planOf } from '../../../test/support/operator/operator-fixtures.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { readNode } from '../core/observed/placement.ts';
import { clientService } from '../features/membership/services.ts';
import { memberVolumeClaim, memberVolumePlan } from '../resources/claim.ts';
import { annotationKeys, labelKeys, memberLabels } from '../resources/labels.ts';
import { memberPodTemplate } from '../resources/member-pod.ts';
import { memberStatefulSet } from '../resources/member-stateful-set.ts';
import {
  type ClusterObjects,
  clientEndpoint,
  leftoversOf,
  memberTargets,
  observeObjects,
} from './observe-kubernetes.ts';

const cluster = clusterOf({});
const earlier: EtcdCluster = {
  ...cluster,
  metadata: { ...cluster.metadata, uid: 'uid-of-an-earlier-one' },
};

function statefulSet(owner: EtcdCluster, name: string): V1StatefulSet {
  const rendered = memberStatefulSet(owner, planOf(owner, name, [name]));
  return { ...rendered, metadata: { ...rendered.metadata, uid: `sts-${name}` } };
}

function claim(owner: EtcdCluster, name: string): V1PersistentVolumeClaim {
  const rendered = memberVolumeClaim(owner, memberVolumePlan(owner, name));
  const metadata = { ...rendered.metadata, uid: `disk-${name}` };
  return { ...rendered, metadata, status: { phase: 'Bound' } };
}

function pod(owner: EtcdCluster, name: string, status: V1Pod['status'] = {}): V1Pod {
  const template = memberPodTemplate(owner, planOf(owner, name, [name]));
  const metadata = { ...template.metadata, name: `${name}-0`, uid: `pod-${name}` };
  return { metadata, spec: { containers: [], ...template.spec, nodeName: 'node-a' }, status };
}

function nodesOf(name: string) {
  return new Map([[name, readNode({ metadata: { name } })]]);
}

function objects(found: Partial<ClusterObjects>): ClusterObjects {
  const none = { statefulSets: [], pods: [], volumeClaims: [], others: [] };
  return { ...none, nodes: nodesOf('node-a'), ...found };
}

test('what the operator applied is observed as it was planned', () => {
  const service = clientService(cluster) as KubernetesObject;
  service.metadata = { ...service.metadata, annotations: { [annotationKeys.hash]: 'h' } };
  const observed = observeObjects(
    cluster,
    objects({
      statefulSets: [statefulSet(cluster, 'main-1')],
      pods: [pod(cluster, 'main-1')],
      volumeClaims: [claim(cluster, 'main-1')],
      others: [service],
    }),
  );
  const plan = planOf(cluster, 'main-1', ['main-1']);
  const [workload] = observed.workloads;
  assert.deepEqual(workload?.bootstrap, plan.bootstrap);
  assert.deepEqual(
    [workload.ordinal, workload.templateHash, workload.volumeId],
    [1, plan.templateHash, plan.volumeId],
  );
  assert.deepEqual(observed.volumes[0]?.id, 'disk-main-1');
  assert.equal(observed.volumes[0]?.sizeRequest, cluster.spec.storageSpec.volumeSizeRequest);
  assert.equal(observed.pods[0]?.templateHash, plan.templateHash);
  assert.deepEqual(observed.objects[0], {
    kind: 'Service',
    name: 'main',
    uid: '',
    hash: 'h',
    content: service,
    isBeingDeleted: false,
  });
  assert.deepEqual(observed.takenNames, []);
});

test("an earlier cluster's things are not ours, and their names are taken", () => {
  const found = objects({
    statefulSets: [statefulSet(earlier, 'main-4')],
    pods: [pod(earlier, 'main-4')],
    volumeClaims: [claim(earlier, 'main-0')],
  });
  const observed = observeObjects(cluster, found);
  assert.deepEqual(observed.takenNames, ['main-0', 'main-4']);
  const { workloads, volumes, pods } = observed;
  assert.deepEqual([workloads, volumes, pods], [[], [], []]);
});

test("a new cluster waits for an earlier one's remains, but not for volumes that were kept", () => {
  const retained = claim(earlier, 'main-0');
  const owned = statefulSet(earlier, 'main-0');
  const going = claim(earlier, 'main-1');
  going.metadata = { ...going.metadata, deletionTimestamp: new Date(0) };
  const found = objects({ statefulSets: [owned], volumeClaims: [retained, going] });
  const { leaving, orphaned } = leftoversOf(cluster, found);
  assert.deepEqual([leaving, orphaned], [[titleOf(owned), titleOf(going)], []]);
  assert.deepEqual(leftoversOf(earlier, found).leaving, []);
});

test('workloads whose cluster was deleted without them stay, with their pods', () => {
  const orphan = statefulSet(earlier, 'main-0');
  const { ownerReferences: _, ...metadata } = orphan.metadata ?? {};
  orphan.metadata = { ...metadata, uid: 'w' };
  const itsPod = pod(earlier, 'main-0');
  const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'main-0', uid: 'w' };
  itsPod.metadata = { ...itsPod.metadata, ownerReferences: [owner] };
  const remains = leftoversOf(cluster, objects({ statefulSets: [orphan], pods: [itsPod] }));
  const orphansOf = [earlier.metadata.uid];
  assert.deepEqual(remains, { leaving: [], orphaned: [titleOf(orphan)], orphansOf });
});

function titleOf({ kind, metadata }: KubernetesObject): string {
  return `${kind} ${metadata?.name}`;
}

test("a memory member's volume is its pod", () => {
  const memory = clusterOf({ storageSpec: { medium: 'Memory' } });
  const observed = observeObjects(memory, objects({ pods: [pod(memory, 'main-0')] }));
  assert.deepEqual(
    observed.volumes.map(({ memberName, id }) => `${memberName} ${id}`),
    ['main-0 pod-main-0'],
  );
});

for (const [nodes, expected, why] of [
  [nodesOf('node-a'), false, 'there'],
  [nodesOf('node-b'), true, 'gone'],
  [undefined, false, 'not known, because nodes may not be read'],
] as const) {
  test(`a pod's node is ${why}`, () => {
    const pods = [pod(cluster, 'main-0')];
    const [seen] = observeObjects(cluster, objects({ pods, nodes })).pods;
    assert.equal(seen?.isNodeGone, expected);
  });
}

test('members are reached by the address of their pod', () => {
  assert.equal(
    clientEndpoint(cluster, pod(cluster, 'main-0', { podIP: '10.0.0.1' })),
    'http://10.0.0.1:2379',
  );
  assert.equal(
    clientEndpoint(cluster, pod(cluster, 'main-0', { podIP: 'fd00::1' })),
    'http://[fd00::1]:2379',
  );
  assert.equal(clientEndpoint(cluster, pod(cluster, 'main-0')), undefined);
});

test('a member is reached at the port that its own container names client', () => {
  const containers = [
    { name: 'sidecar', ports: [{ name: 'client', containerPort: 1 }] },
    {
      name: 'etcd',
      ports: [
        { name: 'peer', containerPort: 2 },
        { name: 'client', containerPort: 3 },
      ],
    },
  ];
  const found = clientEndpoint(cluster, { spec: { containers }, status: { podIP: '10.0.0.1' } });
  assert.equal(found, 'http://10.0.0.1:3');
});

test('a stream stays with a pod that has gone until the next one has an address', () => {
  const statefulSets = [statefulSet(cluster, 'main-0')];
  const first = {
    memberName: 'main-0',
    podUid: 'pod-main-0',
    endpoint: 'http://10.0.0.1:2379',
    isRunning: false,
  };
  const running = pod(cluster, 'main-0', { podIP: '10.0.0.1' });
  assert.deepEqual(memberTargets(cluster, objects({ statefulSets, pods: [running] }), []), [first]);
  assert.deepEqual(memberTargets(cluster, objects({ statefulSets }), [first]), [first]);
  const next = pod(cluster, 'main-0');
  next.metadata = { ...next.metadata, uid: 'pod-2' };
  assert.deepEqual(memberTargets(cluster, objects({ statefulSets, pods: [next] }), [first]), [
    first,
  ]);
  next.status = { podIP: '10.0.0.2' };
  const second = {
    memberName: 'main-0',
    podUid: 'pod-2',
    endpoint: 'http://10.0.0.2:2379',
    isRunning: false,
  };
  assert.deepEqual(memberTargets(cluster, objects({ statefulSets, pods: [next] }), [first]), [
    second,
  ]);
});

test('the stream goes to the successor of a terminating pod', () => {
  const leaving = pod(cluster, 'main-0', { podIP: '10.0.0.1' });
  leaving.metadata = { ...leaving.metadata, deletionTimestamp: new Date(0) };
  const next = pod(cluster, 'main-0', { podIP: '10.0.0.2' });
  next.metadata = { ...next.metadata, uid: 'pod-2' };
  for (const pods of [
    [leaving, next],
    [next, leaving],
  ]) {
    const targets = memberTargets(cluster, objects({ pods }), []);
    assert.deepEqual(
      targets.map(({ podUid }) => podUid),
      ['pod-2'],
    );
  }
});

test('a member without workload and pod is not listened to any more', () => {
  const last = {
    memberName: 'main-0',
    podUid: 'pod-main-0',
    endpoint: 'http://10.0.0.1:2379',
    isRunning: false,
  };
  assert.deepEqual(memberTargets(cluster, objects({}), [last]), []);
});

test('a pod without the member label is ignored', () => {
  const stray = pod(cluster, 'main-0', { podIP: '10.0.0.1' });
  const labels = memberLabels(cluster, 'main-0');
  delete labels[labelKeys.member];
  stray.metadata = { ...stray.metadata, labels };
  assert.deepEqual(observeObjects(cluster, objects({ pods: [stray] })).pods, []);
  assert.deepEqual(memberTargets(cluster, objects({ pods: [stray] }), []), []);
});
