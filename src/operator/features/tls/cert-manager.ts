import { isIP } from 'node:net';
import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { childMetadata } from '../../resources/labels.ts';
import { issuedSecretName } from './names.ts';
import type { IssuerRef, SurfaceSpec } from './spec.ts';
import type { TlsProblem } from './validate-secret.ts';

/**
 * Builds a cert-manager Certificate. It has server and client usage, because members and the
 * operator also dial with it.
 */
export function managedCertificate(
  cluster: EtcdCluster,
  mounted: string,
  { commonName, durationMs, renewBeforeMs }: SurfaceSpec,
  issuerRef: IssuerRef,
  hosts: readonly string[],
): KubernetesObject & { readonly spec: object } {
  const isForMembers = hosts.length > 0;
  const ipAddresses = hosts.filter((host) => isIP(host) !== 0);
  // cert-manager requires at least one name.
  const name = commonName ?? (isForMembers ? undefined : mounted);
  return {
    apiVersion: 'cert-manager.io/v1',
    kind: 'Certificate',
    metadata: childMetadata(cluster, mounted),
    spec: {
      secretName: issuedSecretName(mounted),
      ...(name !== undefined && { commonName: name }),
      ...(isForMembers && { dnsNames: hosts.filter((host) => isIP(host) === 0), ipAddresses }),
      duration: seconds(durationMs),
      renewBefore: seconds(renewBeforeMs),
      usages: [
        ...['digital signature', 'key encipherment', 'client auth'],
        ...(isForMembers ? ['server auth'] : []),
      ],
      privateKey: { algorithm: 'ECDSA', size: 256, rotationPolicy: 'Always' },
      issuerRef: { ...issuerRef },
    },
  };
}

/** Returns cert-manager's explanation of why the certificate has not been issued yet. */
export function waitingFor(
  managed: readonly KubernetesObject[],
  { metadata }: KubernetesObject,
): TlsProblem {
  const present = managed.find((one) => one.metadata?.name === metadata?.name) as
    | { readonly status?: { readonly conditions?: readonly ManagedCondition[] } }
    | undefined;
  const ready = present?.status?.conditions?.find(({ type }) => type === 'Ready');
  const why = ready?.message ?? 'cert-manager has not answered yet';
  return {
    reason: 'WaitingForCertManager',
    message: `Certificate ${metadata?.name ?? ''}: ${why}`,
  };
}

type ManagedCondition = { readonly type: string; readonly message?: string };

function seconds(ms: number): string {
  return `${Math.floor(ms / 1_000)}s`;
}
