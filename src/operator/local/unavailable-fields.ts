import type { RestoreSource } from '../api/cluster/restore.ts';
import { rootSecret } from '../api/cluster/users.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { isMap } from '../api/unknown-fields.ts';
import { securedPorts } from '../features/tls/secret-names.ts';

/**
 * A field that works only on Kubernetes. It is reported unless `written`, its value in the
 * manifest, is undefined or false.
 */
type Row = readonly [field: string, written: unknown, alternative: string];

const noSecrets = 'there are no Secrets here';

/**
 * Lists the fields that work only on Kubernetes, each with its alternative, so that a cluster never
 * silently runs with less security than requested. `manifest` is the unparsed cluster.
 */
export function unavailableFields(cluster: EtcdCluster, manifest: unknown): readonly string[] {
  const { metadata, spec } = cluster;
  const root = rootSecret({ metadata, spec: {}, status: undefined });
  const rows: readonly Row[] = [
    ...tlsRows(cluster, fieldOf(manifest, 'spec', 'tls', 'provider') !== undefined),
    [
      'storageSpec.autoGrow',
      spec.storageSpec.autoGrow?.enabled,
      'a folder has no size that could grow; remove it',
    ],
    ['deletionProtection', spec.deletionProtection, 'there is no API server here; remove it'],
    ['service', spec.service, 'members listen on loopback here; remove it'],
    ['networkPolicy', spec.networkPolicy, 'members listen on loopback here; remove it'],
    [
      'updateStrategy.backup.scheduleRef',
      spec.updateStrategy?.backup?.scheduleRef,
      'there are no schedules here; write "path: FOLDER"',
    ],
    ['bootstrap.adopt', spec.bootstrap?.adopt, 'there are no StatefulSets here; remove it'],
    ...restoreRows('bootstrap.restore', spec.bootstrap?.restore),
    ...restoreRows('restore', spec.restore),
    [
      'replica.source.clientSecretRef',
      spec.replica?.source.clientSecretRef,
      `${noSecrets}; write "clientFolder: FOLDER", with the same files`,
    ],
    [
      'replica.source.rootPasswordSecretRef',
      spec.replica?.source.rootPasswordSecretRef,
      `${noSecrets}; write "rootPasswordFile: FILE"`,
    ],
    ['replica.follower', spec.replica?.follower, 'there are no pods here; remove it'],
    [
      'auth.rootCredentialsSecretRef',
      spec.auth?.rootCredentialsSecretRef,
      `${noSecrets}; remove it: the password is in secrets/${root.name}/${root.key} below --dir, ` +
        'and made if there is none',
    ],
  ];
  const found = rows.filter(([, written]) => written !== undefined && written !== false);
  return [...new Set(found.map(([field, , alternative]) => `spec.${field}: ${alternative}`))];
}

function tlsRows(cluster: EtcdCluster, isShortForm: boolean): readonly Row[] {
  return securedPorts(cluster).map(([port, { source }]): Row => {
    const at = isShortForm ? 'tls' : `tls.${port}`;
    if (source.kind === 'auto') {
      const alternative = `${noSecrets}; remove it, and a CA is generated`;
      return [`${at}.auto.authoritySecret`, source.authoritySecret, alternative];
    }
    const missing = source.kind === 'secret' ? noSecrets : 'there is no cert-manager here';
    return [`${at}.provider`, true, `${missing}; write "provider: auto"`];
  });
}

function restoreRows(at: string, source: RestoreSource | undefined): readonly Row[] {
  if (source === undefined) return [];
  const noPods = 'there are no pods here; remove it';
  return [
    ...placeRows(at, source),
    ...Object.keys(source.pod ?? {}).map((name): Row => [`${at}.${name}`, true, noPods]),
    [
      `${at}.identitySecretRef`,
      source.identity && 'name' in source.identity,
      `${noSecrets}; write "identityFile: FILE"`,
    ],
  ];
}

const keyVariables = {
  s3: 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
  azure: 'AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN',
  gcs: 'GOOGLE_APPLICATION_CREDENTIALS',
};

function placeRows(at: string, source: RestoreSource): readonly Row[] {
  if ('path' in source.place || 'source' in source.place) return [];
  if ('backupRef' in source.place) {
    const alternative =
      'there are no EtcdBackups here; write "path: FOLDER" and "name: NAME" instead, with a name ' +
      'that "etcd-ts backup list FOLDER" shows';
    return [[`${at}.backupRef`, true, alternative]];
  }
  const { place, prefix } = source.place;
  if (place.kind === 'pvc') {
    const alternative = `there are no volume claims here; write "path: FOLDER/${prefix}" instead`;
    return [[`${at}.destination.pvc`, true, alternative]];
  }
  const set = (variables: string) => `remove it, and set ${variables} where etcd-ts up starts`;
  const withoutSecret = `${noSecrets}; ${set(keyVariables[place.kind])}`;
  return [
    [`${at}.destination.secretRef`, place.secretName, withoutSecret],
    [`${at}.destination.${place.kind}.proxy`, place.proxy, set('HTTPS_PROXY')],
  ];
}

export function fieldOf(object: unknown, ...path: readonly string[]): unknown {
  return path.reduce((map, field) => (isMap(map) ? map[field] : undefined), object);
}
