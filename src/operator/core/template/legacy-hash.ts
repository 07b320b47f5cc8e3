import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { contentHash } from '../../resources/content-hash.ts';
import type { MemberTemplate } from '../member-plan.ts';

/**
 * The hash that 0.2.0 and earlier gave a template. It only recognises their members, which record
 * no template, and must never change. A field that they did not know makes the hash differ.
 */
export function legacyTemplateHash(cluster: EtcdCluster, template: MemberTemplate): string {
  // Their members never fail over by themselves, so `fastFailover` outdates none.
  const { fastFailover: _, ...rest } = template;
  const { image, etcdOptions, podTemplate, memorySize: sizeLimit, tls, ...newer } = rest;
  const { name, uid } = cluster.metadata;
  const { metadata } = podTemplate;
  const { imagePullPolicy, resources, ...spec } = podTemplate.spec;
  const isMemory = sizeLimit !== undefined;
  return contentHash({
    ...newer,
    tls,
    metadata: {
      labels: {
        ...metadata.labels,
        'app.kubernetes.io/name': 'etcd',
        'app.kubernetes.io/instance': name,
        'app.kubernetes.io/managed-by': 'etcd-ts-operator',
        'etcd-ts.dev/cluster': name,
        'etcd-ts.dev/cluster-uid': uid,
        'etcd-ts.dev/member': '',
      },
      annotations: { ...metadata.annotations, 'etcd-ts.dev/template-hash': '' },
    },
    spec: {
      ...spec,
      topologySpreadConstraints: spec.topologySpreadConstraints ?? firstSpread(name),
      priorityClassName: given(spec.priorityClassName),
      schedulerName: given(spec.schedulerName),
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      securityContext: { ...firstSecurityContext, ...spec.securityContext },
      terminationGracePeriodSeconds: 30,
      schedulingGates: isMemory ? [{ name: 'etcd-ts.dev/fresh-volume' }] : undefined,
      containers: [
        {
          ...firstContainer,
          image,
          imagePullPolicy: given(imagePullPolicy),
          args: [...etcdOptions, ...firstArguments],
          resources,
        },
      ],
      volumes: [
        isMemory
          ? { name: 'data', emptyDir: { medium: 'Memory', sizeLimit } }
          : { name: 'data', persistentVolumeClaim: { claimName: 'data--0' } },
      ],
    },
  });
}

function given(text: string | undefined): string | undefined {
  return text === '' ? undefined : text;
}

function firstSpread(cluster: string): readonly object[] {
  return ['topology.kubernetes.io/zone', 'kubernetes.io/hostname'].map((topologyKey) => ({
    maxSkew: 1,
    topologyKey,
    whenUnsatisfiable: 'ScheduleAnyway',
    labelSelector: { matchLabels: { 'etcd-ts.dev/cluster': cluster } },
  }));
}

const firstSecurityContext = {
  runAsNonRoot: true,
  runAsUser: 65_532,
  runAsGroup: 65_532,
  fsGroup: 65_532,
  fsGroupChangePolicy: 'OnRootMismatch',
  seccompProfile: { type: 'RuntimeDefault' },
};

const firstArguments = [
  '--name=',
  '--data-dir=/var/lib/etcd/data',
  '--listen-peer-urls=http://0.0.0.0:2380',
  '--listen-client-urls=http://0.0.0.0:2379',
  '--listen-metrics-urls=http://0.0.0.0:2381',
  '--initial-advertise-peer-urls=',
  '--advertise-client-urls=',
  '--initial-cluster=',
  '--initial-cluster-state=new',
  '--initial-cluster-token=',
];

const firstContainer = {
  name: 'etcd',
  command: ['etcd-ts', 'server'],
  ports: [
    { name: 'client', containerPort: 2379, protocol: 'TCP' },
    { name: 'peer', containerPort: 2380, protocol: 'TCP' },
    { name: 'metrics', containerPort: 2381, protocol: 'TCP' },
  ],
  startupProbe: {
    httpGet: { path: '/readyz?exclude=linearizable_read&exclude=non_learner', port: 'metrics' },
    periodSeconds: 1,
    timeoutSeconds: 5,
    failureThreshold: 600,
  },
  readinessProbe: {
    httpGet: { path: '/readyz', port: 'metrics' },
    periodSeconds: 2,
    timeoutSeconds: 5,
    failureThreshold: 3,
    successThreshold: 1,
  },
  livenessProbe: {
    httpGet: { path: '/livez', port: 'metrics' },
    periodSeconds: 10,
    timeoutSeconds: 10,
    failureThreshold: 6,
  },
  securityContext: {
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
  },
  terminationMessagePolicy: 'FallbackToLogsOnError',
  volumeMounts: [{ name: 'data', mountPath: '/var/lib/etcd' }],
};
