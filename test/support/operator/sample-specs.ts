/** Specs of all five resources, and the means to change one value at a time. */
import { omitUndefined } from '../../../src/operator/api/schema.ts';

const secret = { name: 'secret' };
const podMetadata = { labels: { team: 'db' }, annotations: { mesh: 'off' } };
const resourcesOfPod = { limits: { memory: '1Gi' } };
const additions = {
  serviceAccountName: 'saver',
  env: [{ name: 'TZ' }],
  volumeMounts: [{ name: 'agent' }],
  volumes: [{ name: 'agent' }],
  sidecars: [{ name: 'agent' }],
};
const pod = { ...additions, resources: resourcesOfPod, securityContext: {}, podMetadata };
const s3 = {
  bucket: 'backups',
  region: 'eu',
  endpoint: 'https://s3.example',
  forcePathStyle: true,
  serverSideEncryption: { algorithm: 'aws:kms', kmsKeyID: 'k' },
  proxy: { url: 'http://proxy.example', noProxy: 'example' },
};
const inBucket = { provider: 's3', prefix: 'main', secretRef: secret, s3 };
const reached = { endpoint: 'https://storage.example', proxy: s3.proxy };
const inOtherClouds = [
  { provider: 'azure', azure: { account: 'etcd', container: 'backups', ...reached } },
  { provider: 'gcs', gcs: { bucket: 'backups', ...reached } },
].map((destination) => ({ destination }));
const onClaim = { pvc: { claimName: 'backups' } };
const sources = [
  { destination: inBucket, name: 'b', toRevision: 7, clusterID: 'ab', history: '0a1b2c3d', ...pod },
  { destination: onClaim, toTime: '2026-12-23T13:00:00Z', timeout: '1h' },
  { backupRef: { name: 'b' }, latest: true, identitySecretRef: { ...secret, key: 'k' } },
  ...inOtherClouds.map((source) => ({ ...source, latest: true })),
];
const lifetime = { duration: '30d', renewBefore: '1d' };
const tlsPorts = [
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
  ...inOtherClouds,
];
const declared = { clusterRef: 'main', reclaimPolicy: 'Retain' };

/** Valid specs that together have every field. */
export const samples: Readonly<Record<string, readonly object[]>> = {
  EtcdCluster: [
    { size: 5, version: 'v0.9.1', imageRegistry: 'registry.example/etcd-ts' },
    {
      updateStrategy: {
        canaryDuration: '1m',
        progressDeadline: '5m',
        autoRollback: false,
        backup: { scheduleRef: 'nightly' },
      },
      maintenance: {
        compaction: { keepRevisions: 1_000 },
        windows: [{ schedule: '0 2 * * sat', duration: '4h', timeZone: 'Europe/Berlin' }],
      },
    },
    { image: 'etcd-ts:1', etcdOptions: ['--pre-vote'], fastFailover: { enabled: false } },
    {
      storageSpec: {
        medium: '',
        accessModes: 'ReadWriteOnce',
        storageClassName: 'fast',
        volumeSizeRequest: '1Gi',
        volumeAttributesClassName: 'gold',
        ...podMetadata,
        autoGrow: { enabled: true, whenUsedAbove: '70%', step: '10%', max: '9Gi' },
        retentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Retain' },
      },
    },
    {
      monitoring: {
        enabled: true,
        alerts: true,
        dashboard: true,
        interval: '15s',
        backupMaxAge: '8d',
        disabledAlerts: ['EtcdSlowDisk'],
        runbookUrl: 'https://wiki.example',
        ...podMetadata,
      },
    },
    {
      podTemplate: {
        metadata: podMetadata,
        spec: {
          affinity: {},
          nodeSelector: { disk: 'ssd' },
          resources: resourcesOfPod,
          tolerations: [{}],
          topologySpreadConstraints: [{}],
          imagePullSecrets: [{}],
          priorityClassName: 'high',
          schedulerName: 'other',
          imagePullPolicy: 'Never',
          runtimeClassName: 'kata',
          hostUsers: false,
          dnsPolicy: 'ClusterFirst',
          dnsConfig: {
            nameservers: ['192.0.2.53'],
            searches: ['corp.example'],
            options: [{ name: 'ndots', value: '2' }],
          },
          ...additions,
          securityContext: {
            allowPrivilegeEscalation: false,
            privileged: false,
            readOnlyRootFilesystem: true,
          },
        },
      },
    },
    { quotas: [{ prefix: '/a/', size: '200Mi', mode: 'Warn' }] },
    { hibernate: true, fencedMembers: ['main-1'], deletionProtection: true },
    { placement: { replaceAfter: '5m', rebalance: false, moveOffCordonedNodes: true } },
    {
      service: {
        type: 'LoadBalancer',
        loadBalancerClass: 'own',
        ...podMetadata,
        loadBalancerSourceRanges: ['192.0.2.0/24'],
        nodePort: 32_379,
        externalTrafficPolicy: 'Local',
      },
    },
    { networkPolicy: { enabled: true, clients: [{}], metrics: [{}] } },
    { networkPolicy: { egress: { dns: [{}], objectStorage: [{}], source: [{}] } } },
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
        compaction: { keepWithin: '1h' },
        defrag: { schedule: '0 3 * * *', freeSpaceAbove: '1Mi' },
      },
    },
    ...sources.map((restore) => ({ bootstrap: { restore } })),
    { bootstrap: { restore: { destination: onClaim, keys: { prefix: '/tenant-a/' } } } },
    ...runs.map(({ destination, encryption, serviceAccountName }: Record<string, unknown>) => ({
      bootstrap: {
        adopt: {
          statefulSetRef: { name: 'old' },
          confirm: 'c1',
          giveBack: true,
          finish: true,
          rootPasswordSecretRef: { name: 's', key: 'k' },
          clientSecretRef: { name: 's' },
          backup: omitUndefined({ destination, encryption, serviceAccountName }),
        },
      },
    })),
    ...sources.map((source) => ({ restore: { ...source, replaces: 'c1' } })),
    {
      replica: {
        source: {
          endpoints: ['https://etcd.example:2379'],
          user: 'admin',
          clientSecretRef: { name: 's' },
          rootPasswordSecretRef: { name: 's', key: 'k' },
        },
        reseeds: 'c1',
        promote: {
          clusterID: 'c2',
          force: true,
          acceptLoss: true,
          acknowledgeUsers: '0123abcd',
          attempt: 1,
        },
        follower: pod,
      },
    },
    { tls: { peer: { enabled: false }, client: { allowPlaintext: true, awaitClients: true } } },
    { tls: { client: { enabled: false } } },
    ...tlsPorts.map((port) => ({ tls: { peer: port, client: port } })),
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
    clusterRef: 'main',
    schedule: '0 3 * * *',
    timeZone: 'UTC',
    template,
    suspend: true,
    immediate: true,
    startingDeadlineSeconds: 60,
    successfulJobsHistoryLimit: 2,
    failedJobsHistoryLimit: 2,
    continuous: { maxLagSeconds: 5 },
  })),
  EtcdRole: [
    { ...declared, roleName: 'r', permissions: [{ key: 'a', rangeEnd: 'b', access: 'Read' }] },
    { ...declared, permissions: [{ prefix: 'a', access: 'Write' }] },
    { ...declared, permissions: [{ allKeys: true, access: 'Read' }] },
  ],
  EtcdUser: [
    {
      ...declared,
      userName: 'u',
      roles: ['r'],
      passwordSecretRef: { ...secret, key: 'k', generate: true },
    },
    { ...declared, secretTemplate: podMetadata },
    { ...declared, secretCopies: [{ namespace: 'shop', name: 'etcd', keys: { ca: 'ca.crt' } }] },
  ],
};

export function pathsOf(value: unknown): readonly (readonly string[])[] {
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => [
    [key],
    ...pathsOf(inner).map((path) => [key, ...path]),
  ]);
}

export function replaced(
  within: unknown,
  [key, ...rest]: readonly string[],
  value: unknown,
): unknown {
  if (key === undefined) return value;
  const inner = replaced((within as Record<string, unknown>)[key], rest, value);
  return Array.isArray(within)
    ? within.with(Number(key), inner)
    : { ...(within as object), [key]: inner };
}
