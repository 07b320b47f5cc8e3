import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { repositoryRoot } from '../../../test/support/processes/peers.ts';
import { etcdTsVersion } from '../../version.ts';
import { readEtcdBackup } from './backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from './backup/etcd-backup-schedule.ts';
import { etcdVersionPattern } from './cluster/rollout.ts';
import { parseEtcdCluster } from './parse.ts';

const manifest = (spec: unknown, name = 'main'): object => ({
  apiVersion: 'etcd-ts.dev/v1alpha1',
  kind: 'EtcdCluster',
  metadata: { name },
  spec,
});

test('an empty spec is three members on claims of 8Gi, with fast failover', () => {
  const parsed = parseEtcdCluster(manifest({}));
  assert.ok(parsed.kind === 'cluster');
  assert.deepEqual(parsed.cluster.spec, {
    size: 3,
    storageSpec: {
      medium: '',
      accessModes: 'ReadWriteOnce',
      volumeSizeRequest: '8Gi',
      retentionPolicy: { whenDeleted: 'Retain', whenScaled: 'Delete' },
    },
    etcdOptions: [],
    podTemplate: { metadata: { labels: {}, annotations: {} }, spec: {} },
    fastFailover: { enabled: true },
    placement: { rebalance: true, replaceAfterMs: 600_000 },
  });
});

type Kinded = { readonly kind?: string };

test('the examples are accepted without a remark', () => {
  const folder = join(repositoryRoot, 'examples');
  const objects = readdirSync(folder).flatMap((name) =>
    parseAllDocuments(readFileSync(join(folder, name), 'utf8')).map((one) => one.toJS() as Kinded),
  );
  for (const object of objects) {
    if (object.kind === 'EtcdBackup') assert.deepEqual(readEtcdBackup(object).problems, []);
    if (object.kind === 'EtcdBackupSchedule') {
      assert.deepEqual(readEtcdBackupSchedule(object).problems, []);
    }
  }
  const clusters = objects.filter(({ kind }) => kind === 'EtcdCluster');
  assert.ok(clusters.length > 2);
  for (const cluster of clusters) {
    const parsed = parseEtcdCluster(cluster);
    assert.ok(parsed.kind === 'cluster', JSON.stringify(parsed));
    assert.deepEqual([parsed.cluster.spec.size, parsed.cluster.warnings], [3, []]);
  }
});

const refused: readonly [string, object, RegExp][] = [
  ['no member', manifest({ size: 0 }), /size/],
  ['half a member', manifest({ size: 1.5 }), /size/],
  ['a version that is a word', manifest({ version: 'latest' }), /version/],
  ['two images', manifest({ image: 'a:b', version: 'v1.0.0' }), /excludes/],
  ['a flag of the operator', manifest({ etcdOptions: ['--name=x'] }), /--name belongs/],
  ['a flag without dashes', manifest({ etcdOptions: ['name'] }), /form --flag=value/],
  ['two words as one option', manifest({ etcdOptions: ['--a b'] }), /form --flag=value/],
  ['an unknown medium', manifest({ storageSpec: { medium: 'Disk' } }), /medium/],
  [
    'a size that is not a quantity',
    manifest({ storageSpec: { volumeSizeRequest: 'big' } }),
    /quantity/,
  ],
  ['a typing error in a field', manifest({ sise: 3 }), /^spec\.sise is not a field: write size$/],
  ['a typing error at the top', { ...manifest({}), Spec: {} }, /^Spec is not a field: write spec$/],
  ['a field of another level', manifest({ resources: {} }), /write spec\.podTemplate\.spec\.res/],
  ['a switch that is misspelt', manifest({ fastFailover: { on: false } }), /fastFailover\.on is/],
  [
    'an unknown field of the template',
    manifest({ podTemplate: { metadata: { name: 'x' } } }),
    /name/,
  ],
  ['an unknown provider of TLS', manifest({ tls: { provider: 'magic' } }), /provider must be auto/],
  [
    'options that no member starts with',
    manifest({ etcdOptions: ['--heartbeat-interval=500', '--election-timeout=600'] }),
    /^spec\.etcdOptions: --election-timeout\[600ms\] should be at least as 5 times/,
  ],
  [
    'a label of the operator',
    manifest({ podTemplate: { metadata: { labels: { 'etcd-ts.dev/member': 'x' } } } }),
    /belongs/,
  ],
  [
    'a size with a unit of people',
    manifest({ storageSpec: { volumeSizeRequest: '8000000K' } }),
    /volumeSizeRequest is not a Kubernetes quantity: .* k \(small\)/,
  ],
  ['a volume of nothing', manifest({ storageSpec: { volumeSizeRequest: '0Gi' } }), /quantity/],
  [
    'a policy in small letters',
    manifest({ storageSpec: { retentionPolicy: { whenDeleted: 'delete' } } }),
    /whenDeleted must be Retain or Delete/,
  ],
  ['a switch that is a number', manifest({ fastFailover: { enabled: 2 } }), /true or false/],
  [
    'memory with a unit of people',
    manifest({ podTemplate: { spec: { resources: { limits: { memory: '1GB' } } } } }),
    /limits\.memory .*: write a number/,
  ],
  [
    'a value that no label can have',
    manifest({ podTemplate: { metadata: { labels: { team: 'a b' } } } }),
    /not a valid label value/,
  ],
  ['a name with a dot', manifest({}, 'a.b'), /lowercase letters, digits and hyphens/],
  ['a name that is too long', manifest({}, 'a'.repeat(41)), /at most 40 characters/],
  ['another kind', { ...manifest({}), kind: 'Other' }, /apiVersion and kind/],
  [
    'a word for bootstrap',
    manifest({ bootstrap: '/backups/main/' }),
    /^spec.bootstrap must be a map$/,
  ],
  ['a word for maintenance', manifest({ maintenance: 'Remediate' }), /maintenance must be a map/],
  [
    'a word for quorumLoss',
    manifest({ recovery: { quorumLoss: 'Automatic' } }),
    /Loss must be a map/,
  ],
  ['a text', { ...manifest('x') }, /spec must be a map/],
];

for (const [what, object, why] of refused) {
  test(`the parser refuses ${what}`, () => {
    const parsed = parseEtcdCluster(object);
    assert.ok(parsed.kind === 'refused');
    assert.match(parsed.problems.join('; '), why);
  });
}

test('a stored cluster whose options predate their rule is accepted with a warning', () => {
  const etcdOptions = ['--auto-tls', '--experimental-force-new-cluster=true', '--pre-vote'];
  assert.equal(parseEtcdCluster(manifest({ etcdOptions })).kind, 'refused');
  const parsed = parseEtcdCluster(manifest({ etcdOptions, fieldOfTomorrow: 1 }), 'stored');
  assert.ok(parsed.kind === 'cluster');
  assert.deepEqual(parsed.cluster.spec.etcdOptions, ['--auto-tls', '--pre-vote']);
  assert.deepEqual(
    parsed.cluster.warnings.map((warning) => warning.split(' ').slice(0, 3).join(' ')),
    [
      'spec.fieldOfTomorrow is not',
      'spec.etcdOptions: --auto-tls has',
      'spec.etcdOptions: --experimental-force-new-cluster belongs',
    ],
  );
});

test('all unknown fields are reported together, each with a suggestion', () => {
  const parsed = parseEtcdCluster({
    ...manifest({
      replicas: 3,
      storage: { size: '1Gi', storageClassName: 'fast', other: 1 },
      podTemplate: { spec: { containers: [{ name: 'etcd' }], hostNetwork: true } },
    }),
    apiVersion: 'operator.example/v1',
  });
  assert.ok(parsed.kind === 'refused');
  assert.deepEqual(parsed.problems, [
    'apiVersion and kind must be etcd-ts.dev/v1alpha1 EtcdCluster, not operator.example/v1 EtcdCluster',
    'spec.replicas is not a field: write spec.size',
    'spec.storage.size is not a field: write spec.storageSpec.volumeSizeRequest',
    'spec.storage.storageClassName is not a field: write spec.storageSpec.storageClassName',
    'spec.storage.other is not a field',
    'spec.podTemplate.spec.containers is not a field: write resources, env, volumeMounts or sidecars ' +
      'in spec.podTemplate.spec, or spec.image',
    'spec.podTemplate.spec.hostNetwork is not a field: the fields here are affinity, ' +
      'nodeSelector, tolerations, topologySpreadConstraints, resources, priorityClassName, ' +
      'schedulerName, imagePullSecrets, imagePullPolicy, securityContext, serviceAccountName, env, volumeMounts, volumes, sidecars, ' +
      'runtimeClassName, hostUsers, dnsPolicy, dnsConfig',
  ]);
});

test('only a few fields are reported for a file that is not a manifest', () => {
  const spec = Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`field-${i}`, i]));
  const parsed = parseEtcdCluster(manifest(spec));
  assert.ok(parsed.kind === 'refused');
  assert.equal(parsed.problems.length, 11);
  assert.equal(parsed.problems.at(-1), 'spec has 490 more such fields');
});

test('a field without a value is absent', () => {
  const spec = { tls: null, size: null, storageSpec: { medium: null }, podTemplate: null };
  const [bare, parsed] = [manifest({}), manifest(spec)].map((one) => parseEtcdCluster(one));
  assert.deepEqual(parsed, bare);
});

test('an etcd version is ignored with a warning, and not used as an image tag', () => {
  for (const version of ['v3.5.21', '3.6.11', 'v3.7.0-rc.1']) {
    for (const origin of ['file', 'stored'] as const) {
      const parsed = parseEtcdCluster(manifest({ version }), origin);
      assert.ok(parsed.kind === 'cluster');
      assert.equal(parsed.cluster.spec.version, undefined);
      assert.match(
        parsed.cluster.warnings.join(),
        new RegExp(`^spec.version ${version} is a vers`),
      );
    }
  }
  for (const spec of [
    { version: 'v0.1.0' },
    { version: '3.5.21-ours' },
    // With a custom registry, such a tag may well be an etcd-ts image.
    { version: 'v3.5.21', imageRegistry: 'registry.example/etcd-ts' },
  ]) {
    const parsed = parseEtcdCluster(manifest(spec));
    assert.ok(parsed.kind === 'cluster');
    assert.equal(parsed.cluster.spec.version, spec.version);
    assert.deepEqual(parsed.cluster.warnings, []);
  }
  assert.doesNotMatch(etcdTsVersion, etcdVersionPattern, 'the rule needs another way by then');
});

test('no class and the default class are told apart', () => {
  const classOf = (storageSpec: object): unknown => {
    const parsed = parseEtcdCluster(manifest({ storageSpec }));
    return parsed.kind === 'cluster' && parsed.cluster.spec.storageSpec.storageClassName;
  };
  assert.equal(classOf({ storageClassName: '' }), '');
  assert.equal(classOf({}), undefined);
});

test('words that kubectl reads as yes or no mean the same in a file', () => {
  const isOn = (enabled: unknown): unknown => {
    const parsed = parseEtcdCluster(manifest({ fastFailover: { enabled } }));
    return parsed.kind === 'cluster' && parsed.cluster.spec.fastFailover.enabled;
  };
  assert.deepEqual(['no', 'off', false, 'yes', true, null].map(isOn), [
    false,
    false,
    false,
    true,
    true,
    true,
  ]);
});

test('misspelt keys below resources and affinity refuse a file, and warn of a stored object', () => {
  const term = { topologyKey: 'zone', labelSelector: { matchLabel: { any: 'x' } } };
  const spec = {
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } },
    resources: { limits: { memroy: '1Gi', cpu: 1, 'hugepages-2Mi': '2Mi', 'example.com/gpu': 1 } },
  };
  assert.equal(parseEtcdCluster(manifest({ podTemplate: { spec } })).kind, 'refused');
  const parsed = parseEtcdCluster(manifest({ podTemplate: { spec } }), 'stored');
  assert.ok(parsed.kind === 'cluster');
  assert.deepEqual(parsed.cluster.spec.podTemplate.spec, spec);
  const [ofAffinity = '', ofResources = '', ...others] = parsed.cluster.warnings;
  assert.match(ofAffinity, /\[0\].labelSelector.matchLabel is not a field: write matchLabels$/);
  assert.match(ofResources, /^spec.podTemplate.spec.resources.limits.memroy .*: write memory$/);
  assert.deepEqual(others, []);
});

test('a pod template that only the first release stored is kept, with warnings', () => {
  const metadata = { labels: { team: 'a b' }, annotations: {} };
  const podTemplate = { metadata, spec: { securityContext: { privileged: true } } };
  const parsed = parseEtcdCluster(manifest({ podTemplate }), 'stored');
  assert.ok(parsed.kind === 'cluster');
  assert.deepEqual(parsed.cluster.spec.podTemplate, podTemplate);
  assert.equal(parsed.cluster.warnings.length, 2);
});

test('metadata as kubectl prints it is accepted, and an unknown key only causes a warning', () => {
  const printed = {
    name: 'a',
    namespace: 'db',
    uid: '0b6f1c52-6f0e-4d0b-9a57-3f1f4a1d2c11',
    generation: 2,
    resourceVersion: '4711',
    creationTimestamp: '2026-01-02T03:04:05Z',
    labels: { 'app.kubernetes.io/managed-by': 'Helm' },
    annotations: { 'kubectl.kubernetes.io/last-applied-configuration': '{}\n' },
    finalizers: ['example.com/keep'],
    ownerReferences: [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'owner', uid: '1' }],
    managedFields: [{ manager: 'kubectl', operation: 'Update', fieldsV1: { 'f:spec': {} } }],
  };
  const warningsOf = (metadata: object, origin: 'file' | 'stored'): readonly string[] => {
    const parsed = parseEtcdCluster({ ...manifest({}), metadata }, origin);
    assert.ok(parsed.kind === 'cluster');
    return parsed.cluster.warnings;
  };
  assert.deepEqual(warningsOf(printed, 'file'), []);
  const misspelt = { ...printed, lables: {} };
  assert.deepEqual(warningsOf(misspelt, 'file'), ['metadata.lables is not a field: write labels']);
  assert.deepEqual(warningsOf(misspelt, 'stored'), []);
});

test('fields that the API server dropped from an applied manifest become warnings', () => {
  const warningsOf = (applied: string): readonly string[] => {
    const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': applied };
    const stored = {
      apiVersion: 'etcd-ts.dev/v1alpha1',
      kind: 'EtcdCluster',
      metadata: { name: 'main', annotations },
    };
    const result = parseEtcdCluster(stored, 'stored');
    assert.ok(result.kind === 'cluster');
    return result.cluster.warnings;
  };
  assert.match(warningsOf('{"spec":{"tsl":{}}}').join(), /^dropped .*spec\.tsl is not a field/);
  assert.match(warningsOf('{"spec":{"tls":{"client":{"certAuth":true}}}}').join(), /certAuth/);
  assert.match(warningsOf('{"spec":{"auth":{"enable":true}}}').join(), /auth\.enable /);
  for (const text of ['{"spec":{"tls":{}}}', '{', 'null']) assert.deepEqual(warningsOf(text), []);
});
