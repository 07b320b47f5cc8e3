import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { clusterOf, hashOf, planOf } from '../../../test/support/operator/operator-fixtures.ts';
import { assertGolden } from '../../../test/support/text/golden.ts';
import { currentImage, memberImage } from '../core/template/image.ts';
import { disruptionBudget } from '../features/membership/disruption-budget.ts';
import { clientService, peerService } from '../features/membership/services.ts';
import { memberVolumeClaim, memberVolumePlan } from './claim.ts';
import { contentHash } from './content-hash.ts';
import { memberStatefulSet, parseInitialCluster } from './member-stateful-set.ts';
import { serverFlags } from './server-flags.ts';

const golden = (name: string): string => `${import.meta.dirname}/testdata/${name}.yaml`;
const yaml = (...objects: readonly object[]): string =>
  objects
    .map((object) => stringify(object, { lineWidth: 100, aliasDuplicateObjects: false }))
    .join('---\n');

const three = ['main-0', 'main-1', 'main-2'];

test('a plain cluster of three has these children', () => {
  const cluster = clusterOf({ size: 3 });
  const plan = planOf(cluster, 'main-1', three);
  const claim = memberVolumeClaim(cluster, memberVolumePlan(cluster, 'main-1'));
  assertGolden(
    golden('plain'),
    yaml(
      peerService(cluster),
      clientService(cluster),
      disruptionBudget(cluster, 3),
      claim,
      memberStatefulSet(cluster, plan),
    ),
  );
});

test('every field of the pod template reaches the pod, and claims may belong to the cluster', () => {
  const cluster = clusterOf({
    size: 3,
    imageRegistry: 'registry.example/other',
    version: 'v0.9.1',
    etcdOptions: ['--heartbeat-interval=50', '--election-timeout=500'],
    storageSpec: {
      storageClassName: 'fast',
      volumeSizeRequest: '20Gi',
      retentionPolicy: { whenDeleted: 'Delete' },
    },
    podTemplate: {
      metadata: { labels: { team: 'infra' }, annotations: { note: 'x' } },
      spec: {
        affinity: { podAntiAffinity: {} },
        nodeSelector: { disk: 'nvme' },
        tolerations: [{ key: 'dedicated', operator: 'Exists' }],
        topologySpreadConstraints: [],
        resources: { limits: { memory: '1Gi' } },
        priorityClassName: 'system-cluster-critical',
        schedulerName: 'other',
        imagePullSecrets: [{ name: 'pull' }],
        imagePullPolicy: 'Never',
        securityContext: { runAsUser: 1000, fsGroup: 1000 },
      },
    },
  });
  const claim = memberVolumeClaim(cluster, memberVolumePlan(cluster, 'main-0'));
  const statefulSet = memberStatefulSet(cluster, planOf(cluster, 'main-0', three));
  assertGolden(golden('every-field'), yaml(claim, statefulSet));
});

test('a member is given its quota, and its StatefulSet says for which volume', () => {
  const cluster = clusterOf({ size: 1 });
  const plan = { ...planOf(cluster, 'main-0', ['main-0']), volumeBytes: 100, quotaBytes: 80 };
  const { metadata, spec } = memberStatefulSet(cluster, plan);
  assert.ok(spec?.template.spec?.containers[0]?.args?.includes('--quota-backend-bytes=80'));
  assert.equal(metadata?.annotations?.['etcd-ts.dev/volume-bytes'], '100');
});

test('a member in memory has a tmpfs and waits at a gate', () => {
  const cluster = clusterOf({ size: 1, storageSpec: { medium: 'Memory' } });
  const plan = { ...planOf(cluster, 'main-0', ['main-0']), volumeId: '' };
  assertGolden(golden('memory'), yaml(memberStatefulSet(cluster, plan)));
});

test('a member switching to TLS accepts both schemes, then only TLS', () => {
  const cluster = clusterOf({ size: 3, tls: { peer: {}, client: { clientCertAuth: true } } });
  const plan = planOf(cluster, 'main-0', ['main-0']);
  const stages = [
    { peer: 'both', client: 'both', clientCertAuth: true },
    { peer: 'tls', client: 'tls', clientCertAuth: true },
  ] as const;
  const rendered = stages.map((tls) => memberStatefulSet(cluster, { ...plan, tls }));
  assertGolden(golden('secured'), yaml(...rendered));
});

test('evictions leave a quorum; one of two members may be evicted unless it is in memory', () => {
  const floor = (medium: string) => (voters: number) =>
    disruptionBudget(clusterOf({ storageSpec: { medium } }), voters).spec?.minAvailable;
  assert.deepEqual([1, 2, 3, 4, 5].map(floor('')), [0, 1, 2, 3, 3]);
  assert.deepEqual([1, 2, 3, 4, 5].map(floor('Memory')), [0, 2, 2, 3, 3]);
});

test('a root user is allowed, and container-only fields are not put on the pod', () => {
  const securityContext = {
    runAsUser: 0,
    readOnlyRootFilesystem: true,
    capabilities: { add: ['X'] },
  };
  const cluster = clusterOf({ podTemplate: { spec: { securityContext } } });
  const pod = memberStatefulSet(cluster, planOf(cluster, 'main-0', three)).spec?.template.spec;
  const { runAsUser, runAsNonRoot, ...rest } = pod?.securityContext ?? {};
  assert.deepEqual([runAsUser, runAsNonRoot], [0, false]);
  assert.ok(!('readOnlyRootFilesystem' in rest) && !('capabilities' in rest));
  assert.deepEqual(pod?.containers[0]?.securityContext, {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
  });
});

test('the template hash changes with what members share and not with the size or one member', () => {
  const base = hashOf(clusterOf({ size: 3 }));
  assert.equal(hashOf(clusterOf({ size: 5 })), base);
  assert.equal(hashOf(clusterOf({ fastFailover: { enabled: false } })), base);
  assert.equal(hashOf(clusterOf({ storageSpec: { volumeSizeRequest: '9Gi' } })), base);
  for (const spec of [
    { version: 'v0.9.1' },
    { etcdOptions: ['--heartbeat-interval=50'] },
    { podTemplate: { spec: { resources: { limits: { memory: '1Gi' } } } } },
    { podTemplate: { metadata: { labels: { team: 'infra' } } } },
  ]) {
    assert.notEqual(hashOf(clusterOf(spec)), base, JSON.stringify(spec));
  }
});

test('the hash does not depend on the order of fields', () => {
  assert.equal(
    contentHash({ a: 1, b: [{ c: 2, d: 3 }] }),
    contentHash({ b: [{ d: 3, c: 2 }], a: 1 }),
  );
  assert.notEqual(contentHash({ a: [1, 2] }), contentHash({ a: [2, 1] }));
});

test('the image comes from the spec, each missing part from the operator', () => {
  const image = (spec: object, standard = 'reg:5000/etcd-ts:v1.0.0'): string =>
    memberImage(clusterOf(spec), standard, undefined);
  assert.equal(image({}), 'reg:5000/etcd-ts:v1.0.0');
  assert.equal(image({ version: 'v2.0.0' }), 'reg:5000/etcd-ts:v2.0.0');
  assert.equal(image({ imageRegistry: 'other/etcd' }), 'other/etcd:v1.0.0');
  assert.equal(image({ image: 'a/b@sha256:00' }), 'a/b@sha256:00');
  assert.equal(image({ version: 'v2.0.0' }, 'reg:5000/etcd-ts'), 'reg:5000/etcd-ts:v2.0.0');
});

test('what a cluster runs stays, whatever image the operator has, until the spec says otherwise', () => {
  const image = (spec: object, present: string): string =>
    memberImage(clusterOf(spec), 'new/etcd-ts:v2.0.0', present);
  assert.equal(image({}, 'old:5000/etcd-ts:v1.0.0'), 'old:5000/etcd-ts:v1.0.0');
  assert.equal(image({ version: 'v1.0.0' }, 'old/etcd-ts:v1.0.0'), 'old/etcd-ts:v1.0.0');
  assert.equal(image({ imageRegistry: 'old/etcd-ts' }, 'old/etcd-ts:v1.0.0'), 'old/etcd-ts:v1.0.0');
  assert.equal(image({ version: 'v2.0.0' }, 'old/etcd-ts:v1.0.0'), 'new/etcd-ts:v2.0.0');
  assert.equal(image({ imageRegistry: 'b' }, 'old/etcd-ts:v1.0.0'), 'b:v2.0.0');
  assert.equal(image({ image: 'c@sha256:00' }, 'old/etcd-ts:v1.0.0'), 'c@sha256:00');
});

test('members in mid-rollout converge on one image', () => {
  const present = (...images: string[]): string | undefined =>
    currentImage(images.map((image, ordinal) => ({ image, ordinal })));
  assert.equal(present(), undefined);
  assert.equal(present('a', 'b', 'b'), 'b');
  assert.equal(present('a', 'b'), 'a');
  assert.equal(present('', 'b'), 'b');
});

test('a process gets its user options and its own place', () => {
  const cluster = clusterOf({ etcdOptions: ['--snapshot-count=5'] });
  const flags = serverFlags(planOf(cluster, 'main-0', ['main-0']), {
    dataDir: '/d',
    listenPeerUrl: 'http://127.0.0.1:1',
    listenClientUrl: 'http://127.0.0.1:2',
    listenMetricsUrl: undefined,
  });
  assert.deepEqual(flags, [
    '--snapshot-count=5',
    '--name=main-0',
    '--data-dir=/d',
    '--listen-peer-urls=http://127.0.0.1:1',
    '--listen-client-urls=http://127.0.0.1:2',
    '--initial-advertise-peer-urls=http://main-0-0.main-peer.db.svc:2380',
    '--advertise-client-urls=http://main-0-0.main-peer.db.svc:2379',
    '--initial-cluster=main-0=http://main-0-0.main-peer.db.svc:2380',
    '--initial-cluster-state=new',
    '--initial-cluster-token=uid-main',
  ]);
});

test('the frozen list of members is read back as it was written', () => {
  const plan = planOf(clusterOf({}), 'main-0', three);
  const text = memberStatefulSet(clusterOf({}), plan).metadata?.annotations?.[
    'etcd-ts.dev/initial-cluster'
  ];
  assert.deepEqual(parseInitialCluster(text ?? ''), plan.bootstrap.initialCluster);
});
