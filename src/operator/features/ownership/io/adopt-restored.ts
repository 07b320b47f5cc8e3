import { messageOf } from '../../../../base/text/error-text.ts';
import { conditionIn } from '../../../api/conditions.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { EtcdUser } from '../../../api/users/etcd-user.ts';
import type { Blocker } from '../../../core/status.ts';
import { takeFieldOwnership } from '../../../kubernetes-client/field-ownership.ts';
import {
  type ApiVerbs,
  hasStatus,
  SECRET_READ_MS,
} from '../../../kubernetes-client/kubernetes-client.ts';
import { type Resource, resourceOf, resources } from '../../../kubernetes-client/resources.ts';
import { quotaConfigMapName } from '../../../resources/quota-file.ts';
import { hasQuotas } from '../../quotas/usage.ts';
import { mountedSecrets, secretNames, securedPorts } from '../../tls/secret-names.ts';
import { userCertificatesOf } from '../../users/user-certificates.ts';
import { type Adoption, childAdoption, planAdoption } from '../restored-objects.ts';

type Client = ApiVerbs<'get' | 'mergePatch'>;

/**
 * Adopts the Kubernetes objects that a tool like Velero has restored. The returned blocker ends the
 * reconcile pass, because the pass has already treated some of these objects as not its own.
 * Returns undefined if there was nothing to adopt.
 */
export async function adoptRestored(
  client: Client,
  cluster: EtcdCluster,
  found: Parameters<typeof planAdoption>[1],
  users: readonly EtcdUser[],
): Promise<Blocker | undefined> {
  const cached = planAdoption(cluster, found);
  if (cached === undefined) return undefined;
  // Secrets are not cached, so they are read only if a Secret may be waiting for adoption.
  const tlsReady = conditionIn(cluster.status, 'TLSReady');
  const isPlain = securedPorts(cluster).length === 0 && Boolean(cluster.status?.clusterID);
  const isDue = cached.length > 0 || (tlsReady ? tlsReady.reason === 'NameTaken' : !isPlain);
  const all = [...(isDue ? await uncachedAdoptions(client, cluster, users) : []), ...cached];
  for (const { kind, name, patch } of all) {
    const resource = resourceOf(kind);
    const at = { namespace: cluster.metadata.namespace, name };
    try {
      // Pods and claims need no field ownership, because the operator never applies them again.
      const fields =
        'ownerReferences' in patch.metadata ? await takeFieldOwnership(client, resource, at) : {};
      await client.mergePatch(resource, at, {
        ...patch,
        metadata: { ...patch.metadata, ...fields },
      });
    } catch (error) {
      if (!hasStatus(error, 403, 422)) throw error;
      const message = `adopting ${kind} ${name} is refused: ${messageOf(error)}`;
      return { reason: 'WriteRefused', message, isPassing: false };
    }
  }
  const message = 'adopted the objects that an earlier EtcdCluster of this name left';
  return all.length === 0 ? undefined : { reason: 'AdoptingObjects', message, isPassing: true };
}

/** An object that cannot be read is skipped. TLSReady or a warning reports it. */
async function uncachedAdoptions(
  client: Client,
  cluster: EtcdCluster,
  users: readonly EtcdUser[],
): Promise<readonly Adoption[]> {
  const { namespace } = cluster.metadata;
  const read = async (resource: Resource, name: string) => {
    const limit = AbortSignal.timeout(SECRET_READ_MS);
    const object = await client.get(resource, { namespace, name }, limit).catch(() => undefined);
    return object === undefined ? [] : childAdoption(cluster, resource.kind, object);
  };
  const ofQuotas = hasQuotas(cluster)
    ? await read(resources.configMap, quotaConfigMapName(cluster))
    : [];
  if (secretNames(cluster, false).length === 0) return ofQuotas;
  const ofUsers = userCertificatesOf(cluster, users).wanted.map(({ secretName }) => secretName);
  const requests = securedPorts(cluster).flatMap(([port, { source }]) =>
    source.kind === 'cert-manager' ? mountedSecrets(cluster, port) : [],
  );
  const adoptions = await Promise.all([
    ...requests.map(({ name }) => read(resources.certificate, name)),
    ...[...secretNames(cluster, true), ...ofUsers].map((name) => read(resources.secret, name)),
  ]);
  return [...ofQuotas, ...adoptions.flat()];
}
