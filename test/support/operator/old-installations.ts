/** Installations of etcd named `old`, of our own writing, that look and behave as known charts do. */
import { generateKeyPairSync } from 'node:crypto';
import type {
  KubernetesObject,
  V1Container,
  V1Secret,
  V1Service,
  V1StatefulSet,
} from '@kubernetes/client-node';
import {
  type CertificatePair,
  issueCertificate,
} from '../../../src/base/x509/issue-certificate.ts';

/** Bitnami's chart up to 10 and from 11, kamaji-etcd, and what the official operator makes. */
export const oldKinds = ['preStop', 'hookJob', 'kamaji', 'official'] as const;

export type OldOptions = {
  readonly kind: (typeof oldKinds)[number];
  readonly replicas: number;
  readonly namespace: string;
  readonly image: string;
};

export type OldInstallation = {
  readonly statefulSet: V1StatefulSet;
  readonly container: V1Container;
  readonly services: readonly V1Service[];
  readonly secrets: Record<string, Record<string, string>>;
  readonly configMaps: Record<string, Record<string, string>>;
  readonly urls: (port: number) => readonly string[];
};

export const oldPassword = 'old-password';
const labels = { 'app.kubernetes.io/name': 'etcd', 'app.kubernetes.io/instance': 'old' };

export function oldInstallation(options: OldOptions): OldInstallation {
  const { kind, replicas, namespace, image } = options;
  const scheme = kind === 'kamaji' ? 'https' : 'http';
  const url = (pod: string, port: number) =>
    `${scheme}://${pod}.old-headless.${namespace}.svc.cluster.local:${port}`;
  const urls = (port: number) =>
    Array.from({ length: replicas }, (_, at) => url(`old-${at}`, port));
  const own = {
    name: '$(POD)',
    'listen-client-urls': `${scheme}://0.0.0.0:2379`,
    'listen-peer-urls': `${scheme}://0.0.0.0:2380`,
    'advertise-client-urls': url('$(POD)', 2379),
    'initial-advertise-peer-urls': url('$(POD)', 2380),
    'quota-backend-bytes': '400000000',
  };
  const shared = {
    'data-dir': kind === 'kamaji' || kind === 'official' ? '/volume' : '/volume/data',
    'initial-cluster': urls(2380)
      .map((one, at) => `old-${at}=${one}`)
      .join(),
    'initial-cluster-state': 'new',
  };
  const {
    secrets = {},
    configMaps = {},
    env = [],
    ...start
  } = partsOf(options, own, shared, urls(0));
  const container: V1Container = {
    name: 'etcd',
    image,
    ...start,
    env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }, ...env],
    ports: [
      { name: 'client', containerPort: 2379 },
      { name: 'peer', containerPort: 2380 },
    ],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [
      { name: 'data', mountPath: '/volume', ...(kind === 'official' && { subPathExpr: '$(POD)' }) },
      { name: 'keys', mountPath: '/keys' },
    ],
  };
  const service = (name: string, spec: object): V1Service => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace, name },
    spec: {
      selector: labels,
      ports: [{ name: 'client', port: 2379, targetPort: 'client' }],
      ...spec,
    },
  });
  const services = [
    service('old', {}),
    service('old-headless', { clusterIP: 'None', publishNotReadyAddresses: kind !== 'kamaji' }),
  ];
  return {
    statefulSet: statefulSetOf(options, container),
    container,
    services,
    secrets,
    configMaps,
    urls,
  };
}

export function objectsOf({
  statefulSet,
  services,
  secrets,
  configMaps,
}: OldInstallation): readonly KubernetesObject[] {
  const { namespace = '' } = statefulSet.metadata ?? {};
  const all = (kind: string, named: OldInstallation['secrets'], encode: (text: string) => string) =>
    Object.entries(named).map(
      ([name, texts]): V1Secret => ({
        apiVersion: 'v1',
        kind,
        metadata: { namespace, name },
        data: Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, encode(text)])),
      }),
    );
  return [
    ...all('Secret', secrets, btoa),
    ...all('ConfigMap', configMaps, String),
    ...services,
    statefulSet,
  ];
}

function statefulSetOf(
  { kind, replicas, namespace }: OldOptions,
  container: V1Container,
): V1StatefulSet {
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  return {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { namespace, name: 'old' },
    spec: {
      replicas,
      serviceName: 'old-headless',
      selector: { matchLabels: labels },
      podManagementPolicy: kind === 'kamaji' ? 'OrderedReady' : 'Parallel',
      updateStrategy: { type: 'RollingUpdate' },
      template: {
        metadata: { labels },
        spec: {
          securityContext: {
            runAsNonRoot: true,
            runAsUser: 1001,
            fsGroup: 1001,
            seccompProfile: { type: 'RuntimeDefault' },
          },
          containers: [container],
          volumes: [{ name: 'keys', secret: { secretName: 'old-keys', optional: true } }],
        },
      },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    },
  };
}

type Settings = Record<string, string>;
type Parts = Omit<V1Container, 'name'> & Partial<Pick<OldInstallation, 'secrets' | 'configMaps'>>;

function partsOf(
  { kind, replicas, namespace }: OldOptions,
  own: Settings,
  shared: Settings,
  urls: readonly string[],
): Parts {
  const flags = (settings: Settings) =>
    Object.entries(settings).map(([flag, value]) => `--${flag}=${value}`);
  const variables = (settings: Settings) =>
    Object.entries(settings).map(
      ([flag, value]) => [`ETCD_${flag.toUpperCase().replaceAll('-', '_')}`, value] as const,
    );
  if (kind === 'official') {
    const configMaps = { 'old-state': Object.fromEntries(variables(shared)) };
    return {
      command: ['/bin/etcd'],
      args: flags(own),
      envFrom: [{ configMapRef: { name: 'old-state' } }],
      configMaps,
    };
  }
  if (kind === 'kamaji') {
    const files = {
      'cert-file': '/keys/server.pem',
      'key-file': '/keys/server-key.pem',
      'trusted-ca-file': '/keys/ca.crt',
      'client-cert-auth': 'true',
    };
    const tls = flags(files).flatMap((flag) => [flag, flag.replace('--', '--peer-')]);
    const hosts = [
      ...urls.map((url) => new URL(url).hostname),
      `old.${namespace}.svc.cluster.local`,
      'localhost',
      '127.0.0.1',
    ];
    return {
      command: ['etcd', ...flags({ ...own, ...shared, 'initial-cluster-token': 'kamaji' }), ...tls],
      secrets: certificates(hosts),
    };
  }
  const token = 'jwt,priv-key=/keys/jwt.pem,sign-method=ES256,ttl=1h';
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return {
    env: [
      ...variables({
        ...own,
        ...shared,
        'on-k8s': 'yes',
        'auth-token': token,
        'bcrypt-cost': '4',
      }).map(([name, value]) => ({ name, value })),
      {
        name: 'ETCD_ROOT_PASSWORD',
        valueFrom: { secretKeyRef: { name: 'old', key: 'root-password' } },
      },
    ],
    readinessProbe: {
      httpGet: { path: '/health', port: 2379 },
      periodSeconds: 2,
      timeoutSeconds: 5,
    },
    ...(kind === 'preStop' &&
      replicas > 1 && { lifecycle: { preStop: { exec: { command: ['/bin/scripts', 'leave'] } } } }),
    secrets: {
      old: { 'root-password': oldPassword },
      'old-keys': { 'jwt.pem': privateKey.export({ type: 'sec1', format: 'pem' }) },
    },
  };
}

export function certificates(names: readonly string[]): OldInstallation['secrets'] {
  const issue = (commonName: string, hosts: readonly string[], issuer?: CertificatePair) =>
    issueCertificate({
      subject: { commonName },
      hosts,
      serial: Buffer.from(commonName),
      forClients: true,
      notBefore: new Date('2020-01-01'),
      notAfter: new Date('2049-01-01'),
      ...(issuer ? { issuer } : { isAuthority: true }),
    });
  const ca = issue('old CA', []);
  const [server, root] = [issue('etcd', names, ca), issue('root', [], ca)];
  return {
    'old-keys': {
      'ca.crt': ca.certPem,
      'ca.key': ca.keyPem,
      'server.pem': server.certPem,
      'server-key.pem': server.keyPem,
    },
    'old-root-client-certs': { 'tls.crt': root.certPem, 'tls.key': root.keyPem },
  };
}
