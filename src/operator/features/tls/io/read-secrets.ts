import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import { messageOf } from '../../../../base/text/error-text.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import type {
  ObservedSecret,
  ObservedTls,
  SecretRefusal,
  UserCertificates,
} from '../../../core/observed/tls.ts';
import {
  type ApiVerbs,
  hasStatus,
  ignoring,
  SECRET_READ_MS,
} from '../../../kubernetes-client/kubernetes-client.ts';
import { matching, resources } from '../../../kubernetes-client/resources.ts';
import type { TlsCredentials } from '../../../member-client/member-credentials.ts';
import { belongsTo, clusterSelector } from '../../../resources/labels.ts';
import { podHost } from '../../../resources/names.ts';
import { serverSecretName, tlsFiles } from '../../../resources/tls-names.ts';
import { secretNames, securedPorts } from '../secret-names.ts';

const noUsers: UserCertificates = { wanted: [], warnings: [] };

export type SecretReader = ApiVerbs<'get' | 'list'>;

/**
 * Reads a cluster's certificate Secrets by name; the operator never lists or caches Secrets.
 * Returns undefined if the cluster neither uses nor wants TLS.
 */
export async function readTlsObjects(
  reader: SecretReader,
  cluster: EtcdCluster,
  hasSecuredMembers: boolean,
  users = noUsers,
): Promise<ObservedTls | undefined> {
  const names = secretNames(cluster, hasSecuredMembers);
  if (names.length === 0) return undefined;

  const [managed, ...secrets] = await Promise.all([
    managedOf(reader, cluster),
    ...names.map((name) => readSecret(reader, cluster, name)),
    ...users.wanted.map(({ secretName }) => readSecret(reader, cluster, secretName)),
  ]);
  return { managed, users, secrets: secrets.filter((one) => one !== undefined) };
}

/** Reads only what it takes to call the members. */
export async function readServerSecret(
  reader: SecretReader,
  cluster: EtcdCluster,
  hasSecuredMembers: boolean,
): Promise<ObservedTls | undefined> {
  const name = serverSecretName(cluster);
  if (!secretNames(cluster, hasSecuredMembers).includes(name)) return undefined;
  const secret = await readSecret(reader, cluster, name);
  return secret && { managed: undefined, users: noUsers, secrets: [secret] };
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
    return secret && observedSecret(cluster, name, secret);
  } catch (error) {
    // An unreadable Secret does not stop the rest of the reconcile pass.
    return { name, isOurs: false, data: {}, annotations: {}, refusal: refusalOf(error) };
  }
}

export function observedSecret(
  cluster: EtcdCluster,
  name: string,
  secret: V1Secret,
): ObservedSecret {
  const decoded = (text: string) => Buffer.from(text, 'base64').toString();
  const data = Object.entries(secret.data ?? {}).map(([key, text]) => [key, decoded(text)]);
  return {
    name,
    uid: secret.metadata?.uid,
    version: secret.metadata?.resourceVersion,
    isOurs: belongsTo(cluster, secret),
    data: Object.fromEntries(data) as Record<string, string>,
    annotations: secret.metadata?.annotations ?? {},
    refusal: undefined,
  };
}

/** Distinguishes a role that predates TLS support from other failures to read a Secret. */
function refusalOf(error: unknown): SecretRefusal {
  if (hasStatus(error, 403)) {
    const message = 'the operator may not read it; upgrade the chart, which has the role for it';
    return { reason: 'NotPermitted', message };
  }
  return { reason: 'SecretUnreadable', message: `it cannot be read: ${messageOf(error)}` };
}

/** The cluster's cert-manager Certificates; undefined if cert-manager is not installed. */
async function managedOf(
  reader: SecretReader,
  cluster: EtcdCluster,
): Promise<readonly KubernetesObject[] | undefined> {
  if (!securedPorts(cluster).some(([, { source }]) => source.kind === 'cert-manager')) return;
  const { namespace } = cluster.metadata;
  const list = reader.list(resources.certificate, namespace, matching(clusterSelector(cluster)));
  return (await list.catch(ignoring(403, 404)))?.items;
}

/**
 * The operator's TLS credentials for calling members. It uses the members' own certificate, which
 * covers every member name and exists before any member uses TLS. Like the members, it keeps the
 * last good copy if the Secret is deleted or unreadable.
 */
export class OperatorCertificate {
  #last: Omit<TlsCredentials, 'serverName'> | undefined;

  readonly #secretNameOf: typeof serverSecretName;

  constructor(secretNameOf = serverSecretName) {
    this.#secretNameOf = secretNameOf;
  }

  take(cluster: EtcdCluster, tls: ObservedTls | undefined): void {
    const name = this.#secretNameOf(cluster);
    const data = tls?.secrets.find((one) => one.name === name && one.isOurs)?.data;
    const caBundle = data?.[tlsFiles.caBundle];
    const certificate = data?.[tlsFiles.certificate];
    const key = data?.[tlsFiles.key];
    if (caBundle === undefined || certificate === undefined || key === undefined) return;
    this.#last = { caBundle, certificate, key };
  }

  for(cluster: EtcdCluster, memberName: string): TlsCredentials | undefined {
    return this.#last && { ...this.#last, serverName: podHost(cluster, memberName) };
  }
}
