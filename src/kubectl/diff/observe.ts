/**
 * Reads what the operator would observe of a cluster, with the rights of the plugin's user.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import type { KubernetesObject, V1PersistentVolumeClaim, V1Secret } from '@kubernetes/client-node';
import { readEtcdBackup } from '../../operator/api/backup/etcd-backup.ts';
import { readEtcdBackupSchedule } from '../../operator/api/backup/etcd-backup-schedule.ts';
import { conditionIn } from '../../operator/api/conditions.ts';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import { readEtcdUser } from '../../operator/api/users/etcd-user.ts';
import { readObject } from '../../operator/core/apply-objects.ts';
import { readNode } from '../../operator/core/observed/placement.ts';
import {
  type ObservedAccess,
  type PasswordState,
  passwordId,
} from '../../operator/core/observed/users.ts';
import type { Observed } from '../../operator/core/observed.ts';
import type { ReconcileSettings } from '../../operator/core/step.ts';
import { currentImage, splitReference } from '../../operator/core/template/image.ts';
import { readForeignPolicies } from '../../operator/features/network/io/read-foreign-policies.ts';
import { VolumeAffinities } from '../../operator/features/placement/io/volume-affinities.ts';
import { readTlsObjects, type SecretReader } from '../../operator/features/tls/io/read-secrets.ts';
import { isPeerUnspecified } from '../../operator/features/tls/secret-names.ts';
import { desiredAccess } from '../../operator/features/users/desired-access.ts';
import { observeObjects } from '../../operator/kubernetes/observe-kubernetes.ts';
import { hasStatus } from '../../operator/kubernetes-client/kubernetes-client.ts';
import { matching, type Resource, resources } from '../../operator/kubernetes-client/resources.ts';
import { labelKeys } from '../../operator/resources/labels.ts';
import { kubectlAdvice, podAddresses } from '../../operator/resources/pod-settings.ts';
import { etcdTsVersion } from '../../version.ts';
import type { StoredObject } from '../cluster.ts';
import type { CommandContext } from '../command.ts';

/**
 * `applied` has the objects of the manifest. Its Secrets and EtcdBackupSchedules count as if they
 * were stored already, because they would be applied together with the cluster.
 */
export async function observe(
  { api, clock }: CommandContext,
  cluster: EtcdCluster,
  applied: readonly StoredObject[],
): Promise<Observed> {
  const { namespace, name } = cluster.metadata;
  const own = matching({ [labelKeys.cluster]: name });
  const list = async <T extends KubernetesObject>(resource: Resource, selector = own) =>
    (await api.list<T>(resource, namespace, selector)).items;
  const given = ({ kind }: Resource) =>
    applied.filter((one) => one.kind === kind && one.metadata?.namespace === namespace);
  const [statefulSets, pods, volumeClaims, others, backups, schedules, nodes] = await Promise.all([
    list(resources.statefulSet),
    list(resources.pod),
    list<V1PersistentVolumeClaim>(resources.volumeClaim),
    Promise.all([list(resources.service), list(resources.networkPolicy).catch(ifForbidden([]))]),
    list<StoredObject>(resources.etcdBackup, ''),
    list<StoredObject>(resources.etcdBackupSchedule, ''),
    list(resources.node, '').then(
      (all) => new Map(all.map(readNode).map((node) => [node.name, node])),
      ifForbidden(undefined),
    ),
  ]);
  const found = observeObjects(cluster, {
    statefulSets,
    pods,
    volumeClaims,
    others: others.flat(),
    nodes,
  });
  const reader = {
    list: api.list.bind(api),
    get: async (resource, wanted) =>
      given(resource).find((one) => one.metadata?.name === wanted.name) ??
      api.get(resource, wanted),
  } as SecretReader;
  const isOwn = ({ spec }: StoredObject): boolean => spec?.['clusterRef'] === name;
  return await withSecrets(reader, cluster, {
    ...found,
    foreignObjects: [],
    foreignPolicies: await readForeignPolicies(api, cluster),
    volumeAffinities: await new VolumeAffinities(api, clock).read(volumeClaims),
    restorable: backups.map(readEtcdBackup),
    backups: {
      backups: backups.filter(isOwn).map(readEtcdBackup),
      schedules: [...schedules, ...given(resources.etcdBackupSchedule)]
        .filter(isOwn)
        .map(readEtcdBackupSchedule),
    },
  });
}

function ifForbidden<T>(instead: T) {
  return (error: unknown) => (hasStatus(error, 403) ? instead : Promise.reject(error as Error));
}

export async function withSecrets(
  reader: SecretReader,
  cluster: EtcdCluster,
  found: Omit<Observed, 'views' | 'streams' | 'failovers'>,
): Promise<Observed> {
  const read = await readTlsObjects(reader, cluster, cluster.status?.tlsStages !== undefined);
  // If the cluster has only the TLS that the operator sets up by default, the user needs no right
  // to read Secrets, because the forecast issues its own certificates.
  const isDefault =
    isPeerUnspecified(cluster) &&
    cluster.spec.tls?.client === undefined &&
    (cluster.status?.defaultClientTLS !== undefined ||
      (cluster.status?.tlsStages?.client ?? 'plain') === 'plain');
  const tls = read && {
    ...read,
    secrets: read.secrets.filter(({ refusal }) => !isDefault || refusal?.reason !== 'NotPermitted'),
  };
  const { name, refusal } = tls?.secrets.find((secret) => secret.refusal) ?? {};
  if (refusal !== undefined) {
    const why = refusal.reason === 'NotPermitted' ? 'you may not read it' : refusal.message;
    throw new Error(`the forecast needs Secret ${name}, but ${why}`);
  }
  const objects = [...found.objects, ...(tls?.managed ?? []).map(readObject)];
  const access = await readAccess(reader, cluster);
  return { ...found, objects, tls, access, views: [], streams: [] };
}

/**
 * The names of the users that the stored EtcdUsers and those of the manifest declare. If the stored
 * ones may not be listed, they are left out.
 */
export async function declaredUsersOf(
  { api }: CommandContext,
  { metadata: { namespace, name } }: EtcdCluster,
  applied: readonly StoredObject[],
): Promise<readonly string[]> {
  const { etcdUser } = resources;
  const { items } = await api
    .list<StoredObject>(etcdUser, namespace, '')
    .catch(() => ({ items: [] }));
  return [...items, ...applied.filter(({ kind }) => kind === etcdUser.kind)]
    .filter(
      ({ metadata, spec }) => metadata?.namespace === namespace && spec?.['clusterRef'] === name,
    )
    .map((user) => readEtcdUser(user).userName);
}

/** Users are assumed to be as declared. Only a Secret that a person supplies can be missing. */
async function readAccess(reader: SecretReader, cluster: EtcdCluster): Promise<ObservedAccess> {
  const { metadata, status } = cluster;
  const { users } = desiredAccess(cluster, [], []);
  const passwords = new Map<string, PasswordState>();
  for (const { name, secret } of users) {
    if (secret === undefined) continue;
    const read = () => reader.get<V1Secret>(resources.secret, { ...metadata, name: secret.name });
    const isThere = secret.isOurs || (await read())?.data?.[secret.key] !== undefined;
    passwords.set(passwordId(name, secret), { kind: isThere ? 'current' : 'missing' });
  }
  const isLoginRefused = conditionIn(status, 'AuthReady')?.reason === 'OperatorRefused';
  const found = {
    // A new cluster requires authentication from its first request.
    isEnabled:
      status === undefined
        ? cluster.spec.auth?.enabled === true
        : conditionIn(status, 'AuthReady')?.reason === 'Enabled',
    users: new Map(users.map(({ name, roles }) => [name, roles])),
    roles: new Map(),
  };
  return { roles: [], users: [], passwords, refused: new Map(), isLoginRefused, found };
}

/**
 * Infers the operator's settings from the objects that it has made, because a namespace's admin
 * cannot read its flags. The operator's release is assumed to be the plugin's.
 */
export function settingsOf(
  before: EtcdCluster | undefined,
  { workloads, foreignPolicies }: Observed,
): ReconcileSettings {
  const image = currentImage(workloads) ?? before?.status?.lastGoodTemplate?.image ?? 'etcd-ts';
  const [repository, tag] = splitReference(image);
  const release = tag.replace(/\d+\.\d+\.\d+$/, etcdTsVersion);
  const isTurnedOff =
    before?.spec.fastFailover.enabled === true &&
    workloads.some(({ template }) => template?.fastFailover === false);
  return {
    defaultImage: release === tag ? image : `${repository}:${release}`,
    fastFailover: !isTurnedOff,
    addresses: podAddresses,
    advice: kubectlAdvice,
    // Any value will do. It affects only the content of objects, which no forecast shows.
    operatorNamespace: 'etcd-operator',
    // The default NetworkPolicy is forecast only if the user may read the namespace's other
    // policies.
    runsInPod: foreignPolicies !== undefined && (!before || before.status?.network !== undefined),
  };
}
