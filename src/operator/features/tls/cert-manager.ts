import { isIP } from 'node:net';
import type { KubernetesObject } from '@kubernetes/client-node';
import type { IssuerRef, PortTls } from '../../api/cluster/tls.ts';
import type { Cause } from '../../api/conditions.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { TlsSecret } from '../../resources/certificate-text.ts';
import { childMetadata } from '../../resources/labels.ts';
import { issuedSecretName } from '../../resources/tls-names.ts';

/**
 * Builds a cert-manager Certificate. It has server and client usage, because members and the
 * operator also dial with it.
 */
export function managedCertificate(
  cluster: EtcdCluster,
  mounted: string,
  { commonName, durationMs, renewBeforeMs }: PortTls,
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
        'digital signature',
        'key encipherment',
        'client auth',
        ...(isForMembers ? ['server auth'] : []),
      ],
      privateKey: { algorithm: 'ECDSA', size: 256, rotationPolicy: 'Always' },
      issuerRef: { ...issuerRef },
    },
  };
}

type ManagedCondition = Readonly<Partial<Record<'type' | 'status' | 'message', string>>>;
type Certificate = KubernetesObject & {
  readonly status?: { readonly conditions?: readonly ManagedCondition[] };
};

/** What cert-manager says about the Certificate `name`. */
export function issuanceStatusOf(managed: readonly Certificate[], name: string) {
  const conditions = managed.find(({ metadata }) => metadata?.name === name)?.status?.conditions;
  const issuing = conditions?.find(({ type }) => type === 'Issuing');
  // After a failed attempt `Issuing` is False; after a success cert-manager removes it.
  const failure =
    issuing?.status === 'False' ? (issuing.message ?? 'issuing has failed') : undefined;
  return { name, failure, state: conditions?.find(({ type }) => type === 'Ready')?.message };
}

type Issuing = ReturnType<typeof issuanceStatusOf>;

/** Adds the Certificate's status to a problem with the Secret that cert-manager issues. */
export function withIssuanceStatus(problem: Cause, secret: TlsSecret, issuing: Issuing): Cause {
  const { name, failure, state = 'cert-manager has not answered yet' } = issuing;
  if (secret.found?.refusal !== undefined) return problem;
  if (secret.pair.certificate === '' || secret.pair.key === '') {
    return { reason: 'WaitingForCertManager', message: `Certificate ${name}: ${failure ?? state}` };
  }
  const advice = secret.caText === '' && 'use an issuer that gives its CA, which ACME does not';
  return { ...problem, message: [problem.message, advice, failure].filter(Boolean).join('; ') };
}

/** Reports that cert-manager cannot replace a certificate that is still valid. */
export function renewalFailure({ own }: TlsSecret, { name, failure }: Issuing): Cause | undefined {
  if (own === undefined || failure === undefined) return undefined;
  const message = `Certificate ${name} expires on ${own.validTo}, and is not renewed: ${failure}`;
  return { reason: 'RenewalFailed', message };
}

function seconds(ms: number): string {
  return `${Math.floor(ms / 1_000)}s`;
}
