import type { TlsPort } from '../api/cluster/tls.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { clientServiceName, peerServiceName } from './names.ts';

/** The names of a cluster's certificate Secrets, derived from the cluster's name. */

/** The certificate that members present to each other; mounted into their pods. */
export function peerSecretName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-peer-tls`;
}

/** The certificate that members present to clients, and the operator to members; also mounted. */
export function serverSecretName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-server-tls`;
}

/** The trusted CAs and a client certificate for applications. */
export function clientSecretName({ metadata }: EtcdCluster): string {
  return `${metadata.name}-client-tls`;
}

/** The certificate and key of the operator's own CA; never mounted. */
export function caSecretName({ metadata }: EtcdCluster, port: TlsPort): string {
  return `${metadata.name}-${port}-ca`;
}

/** The Secret that cert-manager writes. The operator copies it to the Secret that pods mount. */
export function issuedSecretName(mounted: string): string {
  return `${mounted}-issued`;
}

/** Keys of every Secret here, and names of the files in a pod. */
export const tlsFiles = Object.freeze({
  certificate: 'tls.crt',
  key: 'tls.key',
  caBundle: 'ca.crt',
});

export function tlsMountPath(port: TlsPort): string {
  return `/etc/etcd-ts/tls/${port}`;
}

/**
 * A host name that no member has. A certificate that is valid for it covers all future members, so
 * membership changes need no new certificate.
 */
export function anyMemberHost(cluster: EtcdCluster): string {
  return `any-member.${peerServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
}

/** The names by which members are dialed: their pods' and, for clients, the service's. */
export function certifiedHosts(
  cluster: EtcdCluster,
  port: TlsPort,
  clusterDomain: string,
): readonly string[] {
  const { namespace } = cluster.metadata;
  const spellings = (service: string): readonly string[] => [
    service,
    `${service}.${namespace}`,
    `${service}.${namespace}.svc`,
    `${service}.${namespace}.svc.${clusterDomain}`,
  ];
  const pods = spellings(`*.${peerServiceName(cluster)}`);
  const services = port === 'client' ? spellings(clientServiceName(cluster)) : [];
  return [...pods, ...services, 'localhost', '127.0.0.1', '::1'];
}

/** Annotations on those Secrets (secret-plan.ts). */
export const secretAnnotations = Object.freeze({
  changed: 'etcd-ts.dev/trust-changed',
  recipe: 'etcd-ts.dev/certificate',
  trust: 'etcd-ts.dev/authorities',
  urgent: 'etcd-ts.dev/urgent',
});
