import assert from 'node:assert/strict';
import { test } from 'node:test';
import type {
  KubernetesObject,
  V1PersistentVolumeClaim,
  V1Pod,
  V1StatefulSet,
} from '@kubernetes/client-node';
import { clusterOf, planOf } from '../../../test/support/operator/operator-fixtures.ts';
import { exempt } from '../core/operations/gate.ts';
import { clientService } from '../features/membership/services.ts';
import { type DeleteOptions, KubernetesError } from '../kubernetes-client/kubernetes-client.ts';
import { ObjectCache } from '../kubernetes-client/object-cache.ts';
import {
  type ObjectName,
  objectPath,
  type Resource,
  resources,
} from '../kubernetes-client/resources.ts';
import { memberVolumeClaim, memberVolumePlan } from '../resources/claim.ts';
import { freshVolumeGate, ownerReference } from '../resources/labels.ts';
import { memberStatefulSet, steadyStatePatch } from '../resources/member-stateful-set.ts';
import { KubernetesActions, type ObjectWriter, type WriteCache } from './kubernetes-actions.ts';

const cluster = clusterOf({});

/** Records each call and responds as the API server would. */
class Bench implements ObjectWriter, WriteCache {
  readonly calls: { verb: string; path: string; body: unknown }[] = [];
  readonly stored = new Map<string, KubernetesObject>();
  readonly caches = new Map<string, ObjectCache<KubernetesObject>>();
  readonly actions = new KubernetesActions(this, this);
  error: Error | undefined;
  answer: (object: KubernetesObject) => KubernetesObject = (object) => object;
  refuse: (body: { readonly spec?: unknown }) => Error | undefined = () => undefined;
  #version = 100;

  async get<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
  ): Promise<T | undefined> {
    return this.stored.get(objectPath(resource, name)) as T | undefined;
  }

  apply<T extends KubernetesObject>(resource: Resource, object: T): Promise<T> {
    const { namespace = '', name = '' } = object.metadata ?? {};
    return this.#write('apply', resource, { namespace, name }, object, object);
  }

  mergePatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: object,
  ): Promise<T> {
    return this.#write('merge', resource, name, patch, patch as T);
  }

  jsonPatch<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    patch: readonly object[],
  ): Promise<T> {
    return this.#write('json', resource, name, patch, {} as T);
  }

  async delete<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    options: DeleteOptions,
  ): Promise<T | undefined> {
    this.calls.push({ verb: 'delete', path: objectPath(resource, name), body: options });
    return undefined;
  }

  known({ plural }: Resource, { namespace, name }: ObjectName): KubernetesObject | undefined {
    return this.caches.get(plural)?.get(namespace, name);
  }

  written({ plural }: Resource, object: KubernetesObject): void {
    const cache = this.caches.get(plural) ?? new ObjectCache<KubernetesObject>(() => {});
    this.caches.set(plural, cache);
    cache.put(object);
  }

  deleted({ plural }: Resource, { namespace, name }: ObjectName, uid: string): void {
    this.caches.get(plural)?.remove(namespace, name, uid);
  }

  async #write<T extends KubernetesObject>(
    verb: string,
    resource: Resource,
    { namespace, name }: ObjectName,
    body: unknown,
    object: T,
  ): Promise<T> {
    this.calls.push({ verb, path: objectPath(resource, { namespace, name }), body });
    const error = this.error ?? this.refuse(body as object);
    if (error !== undefined) throw error;
    this.#version += 1;
    const resourceVersion = String(this.#version);
    const metadata = { namespace, name, uid: 'new', ...object.metadata, resourceVersion };
    return this.answer({ ...object, metadata }) as T;
  }
}

const claimPath = '/api/v1/namespaces/db/persistentvolumeclaims/data-main-0-0';

test('an applied object is visible before the action counts as done', async () => {
  const bench = new Bench();
  const object = clientService(cluster) as KubernetesObject;
  await bench.actions.execute(cluster, { kind: 'apply-object', object, hash: 'h' });
  const service = bench.known(resources.service, { namespace: 'db', name: 'main' });
  assert.equal(service?.metadata?.uid, 'new');
});

test('an existing object is applied with its UID, so a deleted one is not recreated', async () => {
  const bench = new Bench();
  const member = planOf(cluster, 'main-0', ['main-0']);
  await bench.actions.execute(cluster, { kind: 'ensure-member', member });
  await bench.actions.execute(cluster, { kind: 'ensure-member', member });
  const uids = bench.calls.map(({ body }) => (body as KubernetesObject).metadata?.uid);
  assert.deepEqual(uids, [undefined, 'new']);
});

test('a claim keeps its class, whatever the manifest says of new ones', async () => {
  const bench = new Bench();
  const storageSpec = { ...cluster.spec.storageSpec, storageClassName: '' };
  const volume = memberVolumePlan({ ...cluster, spec: { ...cluster.spec, storageSpec } }, 'main-0');
  const classes = (): unknown[] =>
    bench.calls.map(({ body }) => (body as V1PersistentVolumeClaim).spec?.storageClassName);
  await bench.actions.execute(cluster, { kind: 'ensure-volume', volume });
  const name = { namespace: 'db', name: 'data-main-0-0' };
  const claim = bench.known(resources.volumeClaim, name) as V1PersistentVolumeClaim;
  const bound = { ...claim, spec: { ...claim.spec, storageClassName: 'standard' } };
  const metadata = { ...claim.metadata, resourceVersion: '200' };
  bench.written(resources.volumeClaim, Object.assign(bound, { metadata }));
  await bench.actions.execute(cluster, { kind: 'ensure-volume', volume });
  assert.deepEqual(classes(), ['', 'standard']);
});

test("a stranger's object of the same name is refused, also one that is in no cache", async () => {
  const bench = new Bench();
  bench.stored.set(claimPath, { metadata: { name: 'data-main-0-0', uid: 'theirs' } });
  const volume = memberVolumePlan(cluster, 'main-0');
  await assert.rejects(
    bench.actions.execute(cluster, { kind: 'ensure-volume', volume }),
    /PersistentVolumeClaim data-main-0-0 exists and does not belong to this EtcdCluster/,
  );
  assert.deepEqual(bench.calls, []);
});

test('a retained volume loses its owner and gets its mark, if it is still that volume', async () => {
  const bench = new Bench();
  await bench.actions.execute(cluster, {
    kind: 'retain-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
  });
  assert.deepEqual(bench.calls, [
    {
      verb: 'merge',
      path: claimPath,
      body: {
        metadata: {
          uid: 'disk',
          labels: { 'etcd-ts.dev/retained': 'true' },
          annotations: { 'etcd-ts.dev/kept-until': null },
          ownerReferences: null,
        },
      },
    },
  ]);
});

test('adding or removing the cluster as owner leaves other owners alone', async () => {
  const bench = new Bench();
  const other = { apiVersion: 'v1', kind: 'ConfigMap', name: 'backup', uid: 'b' };
  const claim = memberVolumeClaim(cluster, memberVolumePlan(cluster, 'main-0'));
  const ownerReferences = [other, ownerReference(cluster)];
  const metadata = { ...claim.metadata, uid: 'disk', resourceVersion: '1', ownerReferences };
  bench.written(resources.volumeClaim, { ...claim, metadata });
  const action = {
    kind: 'own-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
  } as const;
  await bench.actions.execute(cluster, { ...action, isOwned: false });
  await bench.actions.execute(cluster, { ...action, isOwned: true });
  assert.deepEqual(
    bench.calls.map(({ body }) => body),
    [
      { metadata: { uid: 'disk', resourceVersion: '1', ownerReferences: [other] } },
      {
        metadata: {
          uid: 'disk',
          resourceVersion: '101',
          ownerReferences: [other, ownerReference(cluster)],
        },
      },
    ],
  );
});

test('a volume that an earlier cluster left becomes ours, with a note of where it is from', async () => {
  const bench = new Bench();
  const earlier = { ...cluster, metadata: { ...cluster.metadata, uid: 'uid-old' } };
  const claim = memberVolumeClaim(earlier, memberVolumePlan(earlier, 'main-0'));
  const metadata = { ...claim.metadata, uid: 'disk', resourceVersion: '1' };
  bench.written(resources.volumeClaim, { ...claim, metadata });
  const action = {
    kind: 'adopt-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
  } as const;
  await bench.actions.execute(cluster, action);
  await bench.actions.execute(cluster, action);
  assert.equal(bench.calls.length, 1, 'once it is ours there is nothing to do');
  const [written] = bench.calls.map(({ body }) => (body as KubernetesObject).metadata);
  assert.equal(written?.uid, 'disk');
  assert.equal(written.labels?.['etcd-ts.dev/cluster-uid'], 'uid-main');
  assert.deepEqual(written.annotations, {
    'etcd-ts.dev/origin': 'uid-old',
    'etcd-ts.dev/contents': null,
  });
});

test('a name conflict is remembered until the name is free', async () => {
  const bench = new Bench();
  const volume = memberVolumePlan(cluster, 'main-0');
  const action = { kind: 'ensure-volume', volume } as const;
  bench.stored.set(claimPath, { metadata: { name: 'data-main-0-0', uid: 'theirs' } });
  await assert.rejects(bench.actions.execute(cluster, action));
  const [found] = bench.actions.foreignObjects;
  assert.deepEqual([found?.kind, found?.name], ['PersistentVolumeClaim', 'data-main-0-0']);
  bench.stored.clear();
  await bench.actions.execute(cluster, action);
  assert.deepEqual(bench.actions.foreignObjects, []);
});

test('an object that the API server alters is marked and not applied again', async () => {
  const bench = new Bench();
  const object = clientService(cluster) as KubernetesObject;
  bench.answer = (written) => ({ ...written, spec: { type: 'NodePort' } });
  await bench.actions.execute(cluster, { kind: 'apply-object', object, hash: 'h' });
  const service = bench.known(resources.service, { namespace: 'db', name: 'main' });
  assert.equal(service?.metadata?.annotations?.['etcd-ts.dev/overruled'], 'h');
});

test('a size that is refused is written on the volume, once', async () => {
  const bench = new Bench();
  const claim = memberVolumeClaim(cluster, memberVolumePlan(cluster, 'main-0'));
  const metadata = { ...claim.metadata, uid: 'disk', resourceVersion: '1' };
  bench.written(resources.volumeClaim, { ...claim, metadata });
  bench.refuse = ({ spec }) =>
    spec === undefined ? undefined : new KubernetesError(403, 'Forbidden', 'cannot expand');
  const action = {
    kind: 'grow-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
    sizeRequest: '9Gi',
  } as const;
  await bench.actions.execute(cluster, action);
  await bench.actions.execute(cluster, action);
  const notes = bench.calls.map(({ body }) => (body as KubernetesObject).metadata?.annotations);
  const key = 'etcd-ts.dev/refused-size';
  const asked = { [key]: null, 'etcd-ts.dev/grown': 'true' };
  assert.deepEqual(notes, [asked, { [key]: '9Gi cannot expand' }, asked]);
});

test('a founder is told to join without a restart, and so is the pod that it has', async () => {
  const bench = new Bench();
  const plan = planOf(cluster, 'main-0', ['main-0']);
  const statefulSet = memberStatefulSet(cluster, plan);
  const uid = 'w';
  const metadata = { ...statefulSet.metadata, uid, resourceVersion: '1' };
  bench.written(resources.statefulSet, { ...statefulSet, metadata } as KubernetesObject);
  const annotations = { 'etcd-ts.dev/initial-cluster-state': 'new' };
  const pod = { namespace: 'db', name: 'main-0-0', uid: 'p', resourceVersion: '1', annotations };
  bench.written(resources.pod, { metadata: pod });
  await bench.actions.execute(cluster, {
    kind: 'settle-member',
    memberName: 'main-0',
    workloadName: 'main-0',
    uid,
  });
  const [template, present] = bench.calls.map(({ body }) => body);
  const key = 'annotations/etcd-ts.dev~1initial-cluster-state';
  assert.deepEqual(template, [
    { op: 'test', path: '/metadata/uid', value: 'w' },
    { op: 'replace', path: '/metadata/resourceVersion', value: '1' },
    { op: 'replace', path: '/spec/updateStrategy', value: { type: 'OnDelete' } },
    { op: 'replace', path: `/spec/template/metadata/${key}`, value: 'existing' },
    { op: 'replace', path: `/metadata/${key}`, value: 'existing' },
  ]);
  const told = { 'etcd-ts.dev/initial-cluster-state': 'existing' };
  assert.deepEqual(present, { metadata: { uid: 'p', annotations: told } });
});

test('a founder of the first release has its argument replaced, and nothing else', () => {
  const args = ['--name=main-0', '--initial-cluster-state=new'];
  const statefulSet: V1StatefulSet = {
    metadata: {
      uid: 'w',
      resourceVersion: '1',
      annotations: { 'etcd-ts.dev/initial-cluster-state': 'new' },
    },
    spec: {
      selector: {},
      serviceName: 'main-peer',
      template: { spec: { containers: [{ name: 'other' }, { name: 'etcd', args }] } },
    },
  };
  const path = '/spec/template/spec/containers/1/args/1';
  assert.deepEqual(steadyStatePatch(statefulSet), [
    { op: 'test', path: '/metadata/uid', value: 'w' },
    { op: 'replace', path: '/metadata/resourceVersion', value: '1' },
    { op: 'replace', path: '/spec/updateStrategy', value: { type: 'OnDelete' } },
    { op: 'test', path, value: '--initial-cluster-state=new' },
    { op: 'replace', path, value: '--initial-cluster-state=existing' },
    {
      op: 'replace',
      path: '/metadata/annotations/etcd-ts.dev~1initial-cluster-state',
      value: 'existing',
    },
  ]);
});

test('retaining a volume that was deleted meanwhile succeeds', async () => {
  const bench = new Bench();
  const claim = memberVolumeClaim(cluster, memberVolumePlan(cluster, 'main-0'));
  bench.written(resources.volumeClaim, { ...claim, metadata: { ...claim.metadata, uid: 'disk' } });
  bench.error = new KubernetesError(404, 'NotFound', 'gone');
  const action = {
    kind: 'retain-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
  } as const;
  await bench.actions.execute(cluster, action);
  assert.equal(
    bench.known(resources.volumeClaim, { namespace: 'db', name: 'data-main-0-0' }),
    undefined,
  );
});

test('a volume that was replaced meanwhile is neither changed nor noted as refused', async () => {
  const bench = new Bench();
  const claim = memberVolumeClaim(cluster, memberVolumePlan(cluster, 'main-0'));
  const withUid = (uid: string): KubernetesObject => ({
    ...claim,
    metadata: { ...claim.metadata, uid },
  });
  bench.written(resources.volumeClaim, withUid('disk'));
  bench.stored.set(claimPath, withUid('another'));
  bench.refuse = () => new KubernetesError(422, 'Invalid', 'metadata.uid: field is immutable');
  await bench.actions.execute(cluster, {
    kind: 'grow-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
    sizeRequest: '9Gi',
  } as const);
  assert.equal(bench.calls.length, 1);
  const known = bench.known(resources.volumeClaim, { namespace: 'db', name: 'data-main-0-0' });
  assert.equal(known?.metadata?.uid, 'another');
});

test('workloads and volumes are deleted by UID', async () => {
  const bench = new Bench();
  await bench.actions.execute(cluster, {
    kind: 'delete-member',
    permit: exempt('Removed', { uid: 'w', version: '7' }),
    memberName: 'main-0',
    workloadName: 'main-0',
    uid: 'w',
  });
  const volume = {
    kind: 'delete-volume',
    memberName: 'main-0',
    volumeId: 'disk',
    volumeName: 'data-main-0-0',
  } as const;
  await bench.actions.execute(cluster, volume);
  assert.deepEqual(bench.calls, [
    {
      verb: 'delete',
      path: '/apis/apps/v1/namespaces/db/statefulsets/main-0',
      body: { uid: 'w', resourceVersion: '7' },
    },
    { verb: 'delete', path: claimPath, body: { uid: 'disk' } },
  ]);
});

test("a memory member's volume goes with its pod", async () => {
  const bench = new Bench();
  const memory = clusterOf({ storageSpec: { medium: 'Memory' } });
  const action = {
    kind: 'delete-volume',
    memberName: 'main-0',
    volumeId: 'pod',
    volumeName: 'data-main-0-0',
  } as const;
  await bench.actions.execute(memory, action);
  assert.deepEqual(bench.calls, []);
});

test('only our gate is taken off, and only from that pod', async () => {
  const bench = new Bench();
  const metadata = { namespace: 'db', name: 'main-0-0', uid: 'pod', resourceVersion: '1' };
  const schedulingGates = [{ name: 'other.dev/gate' }, { name: freshVolumeGate }];
  const pod: V1Pod = { metadata, spec: { containers: [], schedulingGates } };
  bench.written(resources.pod, pod);
  const start = (podUid: string) =>
    bench.actions.execute(cluster, {
      kind: 'start-instance',
      memberName: 'main-0',
      podName: 'main-0-0',
      podUid,
    });
  await start('another');
  assert.equal(bench.calls.length, 0);
  await start('pod');
  assert.deepEqual(bench.calls[0]?.body, [
    { op: 'test', path: '/metadata/uid', value: 'pod' },
    { op: 'test', path: '/spec/schedulingGates/1/name', value: freshVolumeGate },
    { op: 'remove', path: '/spec/schedulingGates/1' },
  ]);
});

test('a Secret is written only at its observed UID and version, or created', async () => {
  const bench = new Bench();
  const record = { version: 0, trusted: [], withdrawn: [] };
  const pair = { kind: 'none' } as const;
  const secret = { name: 'main-peer-tls', pair, caBundle: '', changedMs: 0, recipe: '', record };
  for (const observed of [{}, { uid: 'deleted', version: '7' }])
    await bench.actions.execute(cluster, { kind: 'write-secret', secret, ...observed });
  const [made, changed] = bench.calls.map(({ body }) => (body as KubernetesObject).metadata);
  assert.deepEqual([made?.uid, made?.resourceVersion], [undefined, '1']);
  assert.deepEqual([changed?.uid, changed?.resourceVersion], ['deleted', '7']);
});

test('a volumeAttributesClassName that the API server drops counts as refused', async () => {
  const bench = new Bench();
  const volume = { memberName: 'main-0', volumeId: 'claim', volumeName: 'data-main-0-0' };
  const modify = () =>
    bench.actions.execute(cluster, {
      kind: 'modify-volume',
      ...volume,
      attributesClassName: 'gold',
    });
  await modify();
  bench.answer = (object) => ({ ...object, spec: {} });
  await assert.rejects(modify, { status: 422, message: /needs Kubernetes 1\.34/ });
});

test('an outdated pod is deleted by its UID, at a version at which it was unready', async () => {
  const bench = new Bench();
  const named = { memberName: 'main-0', podName: 'main-0-0', podUid: 'pod' };
  const permit = exempt('Recovery', undefined);
  const deleteIf = (uid: string, resourceVersion: string, status: string) => {
    const metadata = { namespace: 'db', name: 'main-0-0', uid, resourceVersion };
    const pod: V1Pod = { metadata, status: { conditions: [{ type: 'Ready', status }] } };
    bench.written(resources.pod, pod);
    return bench.actions.execute(cluster, { kind: 'delete-instance', ...named, permit });
  };
  await assert.rejects(deleteIf('another', '5', 'False'), { status: 409 });
  await assert.rejects(deleteIf('pod', '6', 'True'), { status: 409 });
  await deleteIf('pod', '7', 'False');
  assert.deepEqual(
    bench.calls.map(({ body }) => body),
    [{ uid: 'pod', resourceVersion: '7' }],
  );
});
