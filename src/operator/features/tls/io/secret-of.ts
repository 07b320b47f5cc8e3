import type { V1Secret } from '@kubernetes/client-node';
import { systemRandom } from '../../../../base/random.ts';
import { issueCertificate } from '../../../../base/x509/issue-certificate.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { childMetadata } from '../../../resources/labels.ts';
import type { Pair, PairPlan, SecretPlan } from '../../../resources/secret-plan.ts';
import { secretAnnotations, tlsFiles } from '../../../resources/tls-names.ts';

const serialBytes = 16;

/**
 * Builds the Secret that a plan describes. If the plan issues a certificate, that certificate gets
 * a new key.
 */
export function secretOf(cluster: EtcdCluster, plan: SecretPlan): V1Secret {
  const { certificate, key } = pairFor(plan.pair);
  const texts = {
    [tlsFiles.certificate]: certificate,
    [tlsFiles.key]: key,
    [tlsFiles.caBundle]: plan.caBundle,
  };
  const data = Object.entries(texts)
    .filter(([, text]) => text !== '')
    .map(([name, text]) => [name, Buffer.from(text).toString('base64')]);
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'Opaque',
    metadata: {
      ...childMetadata(cluster, plan.name),
      annotations: {
        [secretAnnotations.changed]: String(plan.changedMs),
        [secretAnnotations.recipe]: plan.recipe,
        [secretAnnotations.trust]: JSON.stringify(plan.record),
        [secretAnnotations.urgent]: String(plan.isUrgent === true),
      },
    },
    data: Object.fromEntries(data) as Record<string, string>,
  };
}

export function pairFor(plan: PairPlan): Pair {
  if (plan.kind === 'none') return { certificate: '', key: '' };
  if (plan.kind === 'given') return plan;
  const { order, issuer, chain } = plan;
  const { certPem, keyPem } = issueCertificate({
    subject: {
      organization: 'etcd-ts',
      ...(order.commonName !== undefined && { commonName: order.commonName }),
    },
    hosts: order.hosts,
    notBefore: new Date(order.notBeforeMs),
    notAfter: new Date(order.notAfterMs),
    serial: Uint8Array.from({ length: serialBytes }, () => systemRandom.below(256)),
    forClients: true,
    ...(issuer === undefined
      ? { isAuthority: true }
      : { issuer: { certPem: issuer.certificate, keyPem: issuer.key } }),
  });
  return { certificate: `${certPem}${chain}`, key: keyPem };
}
