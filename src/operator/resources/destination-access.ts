import type {
  V1Container,
  V1EnvVar,
  V1Pod,
  V1Volume,
  V1VolumeMount,
} from '@kubernetes/client-node';
import { siteVariable } from '../../base/reports/backup-site.ts';
import type { BackupDestination, CloudBucket } from '../api/backup/backup-destination.ts';
import type { EtcdCluster, RestoredStatus } from '../api/etcd-cluster.ts';

/** What a container needs to run `etcd-ts backup … PLACE` on a backup destination. */
export type DestinationAccess = {
  /** The command's argument. */
  readonly location: string;
  readonly flags: readonly string[];
  /** Further flags for the commands that write. */
  readonly writeFlags: readonly string[];
  /** Labels that the pod needs for its identity. The manifest's own take precedence. */
  readonly labels: Readonly<Record<string, string>>;
  readonly env: readonly V1EnvVar[];
  readonly envFrom: NonNullable<V1Container['envFrom']>;
  readonly volumes: readonly V1Volume[];
  readonly volumeMounts: readonly V1VolumeMount[];
};

const volumeName = 'backups';
const mountPath = '/backups';
const nothing = {
  flags: [],
  writeFlags: [],
  labels: {},
  env: [],
  envFrom: [],
  volumes: [],
  volumeMounts: [],
};
/** For a pod that opens no destination. */
export const noDestination: DestinationAccess = { ...nothing, location: '' };
/** Azure's webhook gives a token only to a pod with this label. */
const azureIdentityLabels = { 'azure.workload.identity/use': 'true' };
/**
 * The servers that give out a node's identity. They must bypass the proxy, which the SDKs of Azure
 * and Google would otherwise use.
 */
const metadataServers = ['169.254.169.254', 'metadata.google.internal.'];

/** `endpoint` is the URL at which the pod reads etcd. */
export function destinationAccess(
  destination: BackupDestination,
  endpoint = '',
): DestinationAccess {
  const { place, prefix } = destination;
  if (place.kind === 'pvc') {
    return {
      ...nothing,
      location: `${mountPath}/${prefix}`,
      volumes: [{ name: volumeName, persistentVolumeClaim: { claimName: place.claimName } }],
      volumeMounts: [{ name: volumeName, mountPath }],
    };
  }
  const { secretName: name } = place;
  return {
    ...nothing,
    location: destinationUrl(destination),
    ...cloudSettings(place),
    env: [
      ...(name === undefined ? [] : secretVariables(place, name)),
      ...proxyVariables(place, endpoint),
    ],
    envFrom: name === undefined ? [] : [{ secretRef: { name } }],
  };
}

/** The destination as a status shows it. */
export function destinationUrl({ place, prefix }: BackupDestination): string {
  switch (place.kind) {
    case 'pvc':
      return `pvc://${place.claimName}/${prefix}`;
    case 's3':
      return `s3://${place.bucket}/${prefix}`;
    case 'azure':
      return `azblob://${place.container}/${prefix}`;
    case 'gcs':
      return `gs://${place.bucket}/${prefix}`;
  }
}

/** Equal for two destinations that hold the same backups, whatever their credentials. */
export function destinationKey(destination: BackupDestination): string {
  const at = destination.place;
  const server = at.kind === 'pvc' ? [] : [at.endpoint, at.kind === 'azure' && at.account];
  return [destinationUrl(destination), ...server].join(' ');
}

function cloudSettings(place: CloudBucket): Partial<DestinationAccess> {
  const flagsOf = (values: Record<string, string | boolean | undefined>): readonly string[] =>
    Object.entries(values).flatMap(([name, value]) =>
      value === undefined ? [] : `--${place.kind}-${name}=${value}`,
    );
  const { endpoint } = place;
  switch (place.kind) {
    case 's3': {
      const { algorithm, kmsKeyID } = place.serverSideEncryption ?? {};
      return {
        flags: flagsOf({ endpoint, region: place.region, 'path-style': place.forcePathStyle }),
        writeFlags: flagsOf({ sse: algorithm, 'sse-kms-key-id': kmsKeyID }),
      };
    }
    case 'azure':
      return {
        flags: flagsOf({ account: place.account, endpoint }),
        labels: place.secretName === undefined ? azureIdentityLabels : {},
      };
    case 'gcs':
      return { flags: flagsOf({ endpoint }) };
  }
}

/** Replaces the container's path of a backup on a volume with its `pvc://` location. */
export function withClaimLocation(restored: RestoredStatus, { spec }: V1Pod): RestoredStatus {
  const claim = spec?.volumes?.find(({ name }) => name === volumeName)?.persistentVolumeClaim;
  const { backup = '' } = restored;
  if (claim === undefined || !backup.startsWith(`${mountPath}/`)) return restored;
  return { ...restored, backup: `pvc://${claim.claimName}${backup.slice(mountPath.length)}` };
}

/**
 * Passes the Secret's files as variables, because ca.crt is optional, and a path to a missing file
 * would fail. credentials.json is required: without it kubelet starts nothing and says why. A
 * misnamed key therefore does not fall back to the node's identity.
 */
function secretVariables({ kind }: CloudBucket, name: string): readonly V1EnvVar[] {
  const ca = { secretKeyRef: { name, key: 'ca.crt', optional: true } };
  const key = { secretKeyRef: { name, key: 'credentials.json' } };
  return [
    { name: `ETCD_TS_${kind.toUpperCase()}_CA`, valueFrom: ca },
    ...(kind === 'gcs' ? [{ name: 'ETCD_TS_GCS_CREDENTIALS', valueFrom: key }] : []),
  ];
}

/**
 * The etcd client follows these variables too, so etcd is exempted from the proxy. Its names end in
 * `.svc`, except while an existing etcd is taken over.
 */
function proxyVariables({ kind, proxy }: CloudBucket, endpoint: string): readonly V1EnvVar[] {
  if (proxy === undefined) return [];
  const host = URL.parse(endpoint)?.hostname ?? '.svc';
  const etcd = host.endsWith('.svc') ? ['.svc'] : ['.svc', host];
  const direct = [etcd, kind === 's3' ? [] : metadataServers, proxy.noProxy ?? []].flat();
  return [
    { name: 'HTTPS_PROXY', value: proxy.url },
    { name: 'HTTP_PROXY', value: proxy.url },
    { name: 'NO_PROXY', value: direct.join(',') },
  ];
}

/** Tells a backup or a restore which EtcdCluster it works for. */
export function siteEnv({ metadata: { namespace, name } }: EtcdCluster) {
  return { name: siteVariable, value: `${namespace}/${name}` };
}
