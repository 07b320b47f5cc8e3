/**
 * Records which CAs the peer or client port trusts. Secrets can be deleted or restored from older
 * copies, so their bundles are not authoritative. The status and the Secrets each hold the record,
 * and the newest copy wins.
 */
import type { X509Certificate } from 'node:crypto';
import { keyId } from '../../../base/x509/key-id.ts';
import {
  replaceCaAnnotation,
  type TlsPort,
  type TrustRecord,
  trustRecord,
} from '../../api/cluster/tls.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { ObservedSecret } from '../../core/observed/tls.ts';
import { CERTIFICATES_MAX, type TlsSecret, tlsSecret } from '../../resources/certificate-text.ts';
import { maybeJson } from '../../resources/json-text.ts';
import { oncePer } from '../../resources/memoize.ts';
import { caSecretName, secretAnnotations } from '../../resources/tls-names.ts';
import { mountedSecrets } from './secret-names.ts';

/**
 * A CA is identified by its key, because it is the key that leaks, and a renewed certificate may
 * keep the key.
 */
export const caId = oncePer((ca: X509Certificate): string => {
  let bytes = ca.raw;
  try {
    bytes = ca.publicKey.export({ type: 'spki', format: 'der' });
  } catch {
    // A bundle may hold a CA with a kind of key that OpenSSL does not know.
  }
  return keyId(bytes);
});

export function caIds(bundle: readonly X509Certificate[]): readonly string[] {
  return [...new Set(bundle.map((ca) => caId(ca)))].sort();
}

/** The annotation lists CA IDs, so reapplying an older value starts no new rotation. */
export function caIdsToReplace({ metadata }: EtcdCluster): readonly string[] {
  const text = metadata.annotations[replaceCaAnnotation] ?? '';
  return text
    .toLowerCase()
    .split(/[\s,]+/, CERTIFICATES_MAX)
    .filter(Boolean);
}

export class Trust {
  readonly #record: TrustRecord;
  /**
   * The version for a changed record: a time that is later than all earlier versions, whatever the
   * clock says.
   */
  readonly #nextMs: number;
  readonly #asked: readonly string[];

  constructor(
    cluster: EtcdCluster,
    port: TlsPort,
    secrets: readonly ObservedSecret[],
    nowMs: number,
  ) {
    const ours = secrets.filter(({ isOurs }) => isOurs);
    const ca = tlsSecret(ours, caSecretName(cluster, port));
    const mounted = mountedSecrets(cluster, port).map(({ name }) => tlsSecret(ours, name));
    const [newest] = [cluster.status?.tlsAuthorities?.[port], ...[...mounted, ca].map(recordIn)]
      .filter((record) => record !== undefined)
      .sort((a, b) => b.version - a.version);
    // Before 0.5.0 there was no record, so it is built from the first Secret that has a CA bundle.
    // The members' Secret comes first.
    const bundle = mounted.find((secret) => secret.bundle.length > 0)?.bundle ?? [];
    this.#record = newest ?? {
      version: Math.max(...[...mounted, ca].map(({ changedMs }) => changedMs)) || nowMs,
      trusted: caIds([...bundle, ...ca.chain]),
      withdrawn: [],
    };
    this.#nextMs = Math.max(nowMs, this.#record.version + 1, ca.changedMs + 1);
    this.#asked = caIdsToReplace(cluster);
  }

  get ids(): readonly string[] {
    return this.#record.trusted;
  }

  has(ca: X509Certificate): boolean {
    return this.ids.includes(caId(ca));
  }

  /** A withdrawn CA signs nothing more. It is trusted only until its certificates are replaced. */
  isWithdrawn(id: string): boolean {
    return this.#record.withdrawn.includes(id) || this.#asked.includes(id);
  }

  /** The operator's own CA may sign if it is trusted, or was created since the last change. */
  maySign({ own, changedMs }: TlsSecret): boolean {
    if (own === undefined || this.isWithdrawn(caId(own))) return false;
    return this.has(own) || changedMs > this.#record.version;
  }

  /** The record after `trusted` has become the list of trusted CAs. */
  recordWith(trusted: readonly string[]): TrustRecord {
    const before = this.#record;
    const asked = this.ids.filter((id) => this.isWithdrawn(id) && !before.withdrawn.includes(id));
    if (asked.length === 0 && trusted.join() === this.ids.join()) return before;
    const withdrawn = [...before.withdrawn, ...asked].slice(-CERTIFICATES_MAX);
    return { version: this.#nextMs, trusted, withdrawn };
  }
}

const wholeRecord = trustRecord.required();

export function recordIn({ found }: TlsSecret): TrustRecord | undefined {
  // The annotation is not validated, so it may hold anything.
  return wholeRecord.safeParse(maybeJson(found?.annotations[secretAnnotations.trust])).data;
}
