import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { messageOf } from '../../base/error-text.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { secretNames } from '../certificates/secret-names.ts';
import { hasStatus, type ObjectList } from '../kubernetes-client/kubernetes-client.ts';
import { type ObjectName, type Resource, resources } from '../kubernetes-client/resources.ts';
import type { TlsCredentials } from '../member-client/member-credentials.ts';
import type { ObservedSecret, ObservedTls, SecretRefusal } from '../model/observed.ts';
import { clusterSelectorText } from '../resources/labels.ts';
import { podHost } from '../resources/names.ts';
import { serverSecretName, tlsFiles } from '../resources/tls-names.ts';
import { belongsTo } from './read-objects.ts';

/** Of one Secret. Each pass reads them, and what a pass is for must not wait long. */
export const SECRET_READ_MS = 5_000;

/** What this needs of the API server. */
export interface SecretReader {
  get<T extends KubernetesObject>(
    resource: Resource,
    name: ObjectName,
    signal?: AbortSignal,
  ): Promise<T | undefined>;
  list<T extends KubernetesObject>(
    resource: Resource,
    namespace: string,
    labelSelector: string,
  ): Promise<ObjectList<T>>;
}

/**
 * The Secrets that a cluster's certificates are in, each asked for by its name: the operator never
 * lists Secrets and keeps no cache of them. undefined for a cluster that has nothing to do with
 * TLS.
 */
export async function readTlsObjects(
  reader: SecretReader,
  cluster: EtcdCluster,
  hasSecuredMembers: boolean,
): Promise<ObservedTls | undefined> {
  const names = secretNames(cluster, hasSecuredMembers);
  if (names.length === 0) return undefined;
  const [managed, ...secrets] = await Promise.all([
    managedOf(reader, cluster),
    ...names.map((name) => readSecret(reader, cluster, name)),
  ]);
  return { managed, secrets: secrets.filter((one) => one !== undefined) };
}

async function readSecret(
  reader: SecretReader,
  cluster: EtcdCluster,
  name: string,
): Promise<ObservedSecret | undefined> {
  const { namespace } = cluster.metadata;
  try {
    const limit = AbortSignal.timeout(SECRET_READ_MS);
    const secret = await reader.get<V1Secret>(resources.secret, { namespace, name }, limit);
    if (secret === undefined) return undefined;
    const data = Object.entries(secret.data ?? {}).map(([key, text]) => [
      key,
      Buffer.from(text, 'base64').toString('utf8'),
    ]);
    return {
      name,
      isOurs: belongsTo(cluster, secret),
      data: Object.fromEntries(data) as Record<string, string>,
      annotations: secret.metadata?.annotations ?? {},
      refusal: undefined,
    };
  } catch (error) {
    // The rest of the cluster is looked after all the same.
    return { name, isOurs: false, data: {}, annotations: {}, refusal: refusalOf(error) };
  }
}

/** A role from before there was TLS, or an API server that has trouble with Secrets only. */
function refusalOf(error: unknown): SecretRefusal {
  if (hasStatus(error, 403)) {
    const message = 'the operator may not read it; upgrade the chart, which has the role for it';
    return { reason: 'NotPermitted', message };
  }
  return { reason: 'SecretUnreadable', message: `it cannot be read: ${messageOf(error)}` };
}

/** Cert-manager's Certificates of this cluster; undefined: there are none in this Kubernetes. */
async function managedOf(
  reader: SecretReader,
  cluster: EtcdCluster,
): Promise<readonly KubernetesObject[] | undefined> {
  const { tls } = cluster.spec;
  const isManaged = [tls?.peer, tls?.client].some((one) => one?.source.kind === 'cert-manager');
  if (!isManaged) return undefined;
  const { namespace } = cluster.metadata;
  try {
    const selector = clusterSelectorText(cluster);
    return (await reader.list(resources.certificate, namespace, selector)).items;
  } catch (error) {
    if (hasStatus(error, 404) || hasStatus(error, 403)) return undefined;
    throw error;
  }
}

/**
 * What the operator shows a member and believes of it: the members' own certificate does for both,
 * and is for every member's name. It is there before any member is secured. The members go on with
 * what they have read when its Secret is deleted or cannot be read, and so does this.
 */
export class OperatorCertificate {
  #last: Omit<TlsCredentials, 'serverName'> | undefined;

  take(cluster: EtcdCluster, tls: ObservedTls | undefined): void {
    const name = serverSecretName(cluster);
    const data = tls?.secrets.find((one) => one.name === name && one.isOurs)?.data;
    const authorities = data?.[tlsFiles.authorities];
    const certificate = data?.[tlsFiles.certificate];
    const key = data?.[tlsFiles.key];
    if (authorities === undefined || certificate === undefined || key === undefined) return;
    this.#last = { authorities, certificate, key };
  }

  for(cluster: EtcdCluster, memberName: string): TlsCredentials | undefined {
    return this.#last && { ...this.#last, serverName: podHost(cluster, memberName) };
  }
}
