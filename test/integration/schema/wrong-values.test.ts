/**
 * Holds the parser of `etcd-ts up` and the operator against a real API server: every path of every
 * resource gets wrong values, and both must give the same verdict and read the same from the rest.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { crdOf, type OpenApiSchema, resources } from '../../../src/operator/api/crd.ts';
import { apiVersion } from '../../../src/operator/api/etcd-cluster.ts';
import type { Resource } from '../../../src/operator/api/resource.ts';
import { given } from '../../../src/operator/api/schema.ts';
import { textsOf, validate } from '../../../src/operator/api/validate.ts';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { until } from '../../support/until.ts';

const secret = { name: 'secret' };
const podMetadata = { labels: { team: 'db' }, annotations: { mesh: 'off' } };
const resourcesOfPod = { limits: { memory: '1Gi' } };
const additions = {
  ...{ serviceAccountName: 'saver', env: [{ name: 'TZ' }], volumeMounts: [{ name: 'agent' }] },
  ...{ volumes: [{ name: 'agent' }], sidecars: [{ name: 'agent' }] },
};
const pod = { ...additions, resources: resourcesOfPod, securityContext: {}, podMetadata };
const s3 = {
  ...{ bucket: 'backups', region: 'eu', endpoint: 'https://s3.example', forcePathStyle: true },
  serverSideEncryption: { algorithm: 'aws:kms', kmsKeyID: 'k' },
  proxy: { url: 'http://proxy.example', noProxy: 'example' },
};
const inBucket = { provider: 's3', prefix: 'main', secretRef: secret, s3 };
const onClaim = { pvc: { claimName: 'backups' } };
const sources = [
  { destination: inBucket, name: 'b', toRevision: 7, clusterID: 'ab', history: '0a1b2c3d', ...pod },
  { destination: onClaim, toTime: '2026-12-23T13:00:00Z', timeout: '1h' },
  { backupRef: { name: 'b' }, latest: true, identitySecretRef: { ...secret, key: 'k' } },
];
const lifetime = { duration: '30d', renewBefore: '1d' };
const surfaces = [
  { provider: 'auto', clientCertAuth: true, auto: { ...lifetime, authoritySecret: 'ca' } },
  { provider: 'secret', secret, commonName: 'etcd', extraNames: ['etcd.example'] },
  {
    provider: 'cert-manager.io',
    certManager: { ...lifetime, issuerRef: { name: 'i', kind: 'Issuer', group: 'g' } },
  },
];
const shortForm = { commonName: 'etcd', validityDuration: '30d' };
const runs = [
  { destination: inBucket, verify: true, snapshotTimeout: '1h', ...pod },
  {
    destination: onClaim,
    retention: { keep: 3, keepWithin: '30d' },
    encryption: { recipients: ['age1one'], recipientsSecretRef: { ...secret, key: 'k' } },
  },
];
const declared = { clusterRef: 'main', reclaimPolicy: 'Retain' };

/** Valid specs that together have every field. */
const samples: Readonly<Record<string, readonly object[]>> = {
  EtcdCluster: [
    { size: 5, version: 'v0.2.0', imageRegistry: 'registry.example/etcd-ts' },
    {
      updateStrategy: {
        canaryDuration: '1m',
        progressDeadline: '5m',
        autoRollback: false,
        backup: { scheduleRef: 'nightly' },
      },
      maintenance: {
        windows: [{ schedule: '0 2 * * sat', duration: '4h', timeZone: 'Europe/Berlin' }],
      },
    },
    { image: 'etcd-ts:1', etcdOptions: ['--pre-vote'], fastFailover: { enabled: false } },
    {
      storageSpec: {
        ...{ medium: '', accessModes: 'ReadWriteOnce', storageClassName: 'fast' },
        ...{ volumeSizeRequest: '1Gi', ...podMetadata },
        autoGrow: { enabled: true, whenUsedAbove: '70%', step: '10%', max: '9Gi' },
        retentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Retain' },
      },
    },
    {
      monitoring: {
        ...{ enabled: true, alerts: true, dashboard: true, interval: '15s', backupMaxAge: '8d' },
        ...{ disabledAlerts: ['EtcdSlowDisk'], runbookUrl: 'https://wiki.example', ...podMetadata },
      },
    },
    {
      podTemplate: {
        metadata: podMetadata,
        spec: {
          ...{ affinity: {}, nodeSelector: { disk: 'ssd' }, resources: resourcesOfPod },
          ...{ tolerations: [{}], topologySpreadConstraints: [{}], imagePullSecrets: [{}] },
          ...{ priorityClassName: 'high', schedulerName: 'other', imagePullPolicy: 'Never' },
          ...additions,
          securityContext: {
            allowPrivilegeEscalation: false,
            privileged: false,
            readOnlyRootFilesystem: true,
          },
        },
      },
    },
    { hibernate: true, fencedMembers: ['main-1'] },
    { placement: { replaceAfter: '5m', rebalance: false } },
    {
      service: {
        ...{ type: 'LoadBalancer', loadBalancerClass: 'own', ...podMetadata },
        loadBalancerSourceRanges: ['192.0.2.0/24'],
      },
    },
    { networkPolicy: { enabled: true, clients: [{}], metrics: [{}] } },
    { auth: { enabled: true, rootCredentialsSecretRef: secret } },
    {
      recovery: {
        keepDamagedVolumeFor: '1h',
        quorumLoss: { policy: 'Automatic', graceWindow: '1m' },
      },
    },
    {
      maintenance: {
        nospace: 'Remediate',
        defrag: { schedule: '0 3 * * *', freeSpaceAbove: '1Mi' },
      },
    },
    ...sources.map((restore) => ({ bootstrap: { restore } })),
    ...runs.map(({ destination, encryption, serviceAccountName }: Record<string, unknown>) => ({
      bootstrap: {
        adopt: {
          ...{ statefulSetRef: { name: 'old' }, confirm: 'c1', giveBack: true, finish: true },
          ...{ rootPasswordSecretRef: { name: 's', key: 'k' }, clientSecretRef: { name: 's' } },
          backup: given({ destination, encryption, serviceAccountName }),
        },
      },
    })),
    ...sources.map((source) => ({ restore: { ...source, replaces: 'c1' } })),
    ...surfaces.map((surface) => ({ tls: { peer: surface, client: surface } })),
    { tls: { clusterDomain: 'cluster.local', providerCfg: { autoCfg: shortForm } } },
    {
      tls: {
        provider: 'cert-manager',
        providerCfg: { certManagerCfg: { ...shortForm, issuerKind: 'Issuer', issuerName: 'i' } },
      },
    },
  ],
  EtcdBackup: runs.map((run) => ({ clusterRef: 'main', ...run })),
  EtcdBackupSchedule: runs.map((template) => ({
    ...{ clusterRef: 'main', schedule: '0 3 * * *', timeZone: 'UTC', template },
    ...{ suspend: true, immediate: true, startingDeadlineSeconds: 60 },
    ...{ successfulJobsHistoryLimit: 2, failedJobsHistoryLimit: 2 },
    continuous: { maxLagSeconds: 5 },
  })),
  EtcdRole: [
    { ...declared, roleName: 'r', permissions: [{ key: 'a', rangeEnd: 'b', access: 'Read' }] },
    { ...declared, permissions: [{ prefix: 'a', access: 'Write' }] },
  ],
  EtcdUser: [
    { ...declared, userName: 'u', roles: ['r'], passwordSecretRef: { ...secret, key: 'k' } },
  ],
};

const wrongValues: readonly unknown[] = [
  ...[undefined, null, '', 'two words', 'x'.repeat(5_000), 0, -1, 1.5, 2 ** 40, true, false],
  ...[[], ['two words'], [{}], {}, { unknown: 'field' }],
];

type Difference = readonly [why: string, path: RegExp, applies: (value: unknown) => boolean];

const isScalar = (value: unknown) => typeof value === 'number' || typeof value === 'boolean';

/** What only a file may have, because `etcd-ts up` has always read it as it was meant. */
const onlyInFiles: readonly Difference[] = [
  ['an unquoted quantity', /\.(volumeSizeRequest|max|freeSpaceAbove)$/, isScalar],
  ['an unquoted label', /\.(labels|annotations|nodeSelector)\.\w+$/, isScalar],
  [
    'an empty text is absent',
    /\.version$|\.tls\..*(provider|[dD]uration|renewBefore|authoritySecret|[kK]ind|group)$/,
    (value) => value === '',
  ],
];

/** What the CRD cannot check, or could not begin to without refusing stored objects. */
const onlyParserRefuses: readonly Difference[] = [
  ['the content of resources', /\.resources(\.|$)/, () => true],
  ['a name that no certificate can have', /\.extraNames(\.0)?$/, () => true],
];

let server: LoneApiServer;
before(async () => {
  server = await startLoneApiServer();
});
after(() => server[Symbol.asyncDispose]());

for (const resource of resources) {
  const crd = crdOf(resource);
  const specs = samples[resource.kind] ?? [];

  test(`the samples of ${resource.kind} have every field`, () => {
    const written = new Set(specs.flatMap((spec) => pathsOf(spec).map((path) => path.join('.'))));
    const schema = crd.spec.versions[0].schema.openAPIV3Schema.properties?.['spec'] ?? {};
    assert.deepEqual(
      fieldsOf(schema).filter((path) => !written.has(path)),
      [],
    );
  });

  test(`the parser and the API server agree on every wrong ${resource.kind}`, async (t) => {
    const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    const created = await server.send('POST', `${crds}?fieldValidation=Strict`, crd);
    assert.equal(created.code, 201, created.text);
    await until('the resource', async () => (await create(resource, specs[0])).code === 201);
    const found: (string | undefined)[] = [];
    for (const spec of specs) {
      assert.equal((await create(resource, spec)).code, 201);
      for (const path of pathsOf(spec)) {
        const tries = wrongValues.map((value) => disagreement(resource, spec, path, value));
        found.push(...(await Promise.all(tries)));
      }
    }
    t.diagnostic(`${found.length} manifests`);
    assert.deepEqual(found.filter(Boolean), []);
  });
}

async function disagreement(
  resource: Resource,
  sample: object,
  path: readonly string[],
  value: unknown,
): Promise<string | undefined> {
  const spec: unknown = JSON.parse(JSON.stringify(replaced(sample, path, value)));
  const at = ['spec', ...path].join('.');
  const title = `${at} = ${JSON.stringify(value)?.slice(0, 20)}`;
  const isAmong = (known: readonly Difference[]) =>
    known.some(([, pattern, applies]) => pattern.test(at) && applies(value));
  const file = validate(resource.spec, spec, 'spec');
  const refusal = textsOf(file.findings, 'problem', 'doubt').join('; ');
  const answer = await create(resource, spec);
  assert.ok([201, 400, 422].includes(answer.code), answer.text);
  if (answer.code !== 201) {
    return refusal !== '' || isAmong(onlyInFiles) ? undefined : `${title}: only a file may have it`;
  }
  const stored = validate(
    resource.spec,
    (JSON.parse(answer.text) as { spec: object }).spec,
    'spec',
  );
  if (stored.value === undefined) return `${title}: stored, but unreadable: ${refusal}`;
  if (refusal !== '')
    return isAmong(onlyParserRefuses) ? undefined : `${title}: stored: ${refusal}`;
  // The API server drops a null entry of these maps. In a file it stays, and `up` has no pods.
  const isInMap = /\.(labels|annotations|nodeSelector|securityContext)\.\w+$/.test(at);
  const isSame = (value === null && isInMap) || isDeepStrictEqual(stored.value, file.value);
  return isSame ? undefined : `${title}: means something else once stored`;
}

function create({ kind, plural }: Resource, spec: unknown) {
  const path = `/apis/${apiVersion}/namespaces/default/${plural}?dryRun=All&fieldValidation=Strict`;
  return server.send('POST', path, { apiVersion, kind, metadata: { name: 'main' }, spec });
}

function pathsOf(value: unknown): readonly (readonly string[])[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => [
    [key],
    ...pathsOf(inner).map((path) => [key, ...path]),
  ]);
}

/** The nullable fields are those of Kubernetes' own types, which are passed on as written. */
function fieldsOf({ properties = {}, items }: OpenApiSchema): readonly string[] {
  return Object.entries(items ? { 0: items } : properties)
    .filter(([, inner]) => !('nullable' in inner))
    .flatMap(([key, inner]) => [key, ...fieldsOf(inner).map((path) => `${key}.${path}`)]);
}

function replaced(within: unknown, [key, ...rest]: readonly string[], value: unknown): unknown {
  if (key === undefined) return value;
  const inner = replaced((within as Record<string, unknown>)[key], rest, value);
  return Array.isArray(within)
    ? within.with(Number(key), inner)
    : { ...(within as object), [key]: inner };
}
