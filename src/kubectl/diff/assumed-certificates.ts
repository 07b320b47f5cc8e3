/**
 * Issues the certificates of a simulated cluster. They are real certificates, because reconcile
 * parses them, but they exist only in memory.
 *
 * `kubectl etcd diff` predicts what a manifest would do by running the operator's reconcile on a
 * simulated cluster; that prediction is the forecast (forecast.ts).
 */

import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import type { ObservedSecret } from '../../operator/core/observed/tls.ts';
import { observedSecret } from '../../operator/features/tls/io/read-secrets.ts';
import { pairFor } from '../../operator/features/tls/io/secret-of.ts';
import type { Pair } from '../../operator/resources/secret-plan.ts';
import { tlsFiles } from '../../operator/resources/tls-names.ts';

type Certificate = KubernetesObject & {
  readonly spec?: {
    readonly secretName: string;
    readonly commonName?: string;
    readonly dnsNames?: readonly string[];
    readonly ipAddresses?: readonly string[];
  };
};

const VALID_MS = 10 * 365 * 86_400_000;

/** Stands in for cert-manager. */
export class AssumedIssuer {
  #authority: Pair | undefined;

  issue(cluster: EtcdCluster, { spec }: Certificate, nowMs: number): ObservedSecret {
    const { secretName: name = '', commonName, dnsNames = [], ipAddresses = [] } = spec ?? {};
    const times = { notBeforeMs: nowMs - 60_000, notAfterMs: nowMs + VALID_MS };
    const pair = (order: { commonName: string | undefined; hosts: readonly string[] }) =>
      pairFor({ kind: 'issue', order: { ...order, ...times }, issuer: this.#authority, chain: '' });
    this.#authority ??= pair({ commonName: 'issuer', hosts: [] });
    const { certificate, key } = pair({ commonName, hosts: [...dnsNames, ...ipAddresses] });
    const data = {
      [tlsFiles.certificate]: certificate,
      [tlsFiles.key]: key,
      [tlsFiles.caBundle]: this.#authority.certificate,
    };
    return { ...observedSecret(cluster, name, {}), data };
  }
}
