/**
 * A model of a cluster's certificate Secrets and their readers. It executes plans as the operator
 * does, and any reader may still hold a recent older version.
 */
import { X509Certificate } from 'node:crypto';
import { clusterStatus, type EtcdCluster } from '../../../src/operator/api/etcd-cluster.ts';
import type { ObservedSecret, UserCertificates } from '../../../src/operator/core/observed/tls.ts';
import { secretOf } from '../../../src/operator/features/tls/io/secret-of.ts';
import {
  type CertificatePlan,
  planCertificates,
} from '../../../src/operator/features/tls/plan-certificates.ts';
import { isTrusted, readCertificates } from '../../../src/operator/resources/certificate-text.ts';
import { tlsFiles } from '../../../src/operator/resources/tls-names.ts';
import { startMs } from './operator-fixtures.ts';

/** The longest time that kubelet takes to update a mounted Secret. */
const carriedMs = 119_000;

type Version = { readonly secret: ObservedSecret; readonly untilMs: number };

export class CertificateWorld {
  nowMs = startMs;
  cluster: EtcdCluster;
  managed: Parameters<typeof planCertificates>[0]['managed'];
  users: UserCertificates = { wanted: [], warnings: [] };
  clientAuthorities: readonly string[] | undefined;
  secretSyncMs: number | undefined;
  readonly secrets = new Map<string, ObservedSecret>();
  readonly #past = new Map<string, Version[]>();

  constructor(cluster: EtcdCluster) {
    this.cluster = cluster;
  }

  plan(): CertificatePlan {
    const { cluster, nowMs, managed, users } = this;
    const secrets = [...this.secrets.values()];
    return planCertificates({
      cluster,
      secrets,
      managed,
      users,
      clientAuthorities: this.clientAuthorities,
      secretSyncMs: this.secretSyncMs,
      clusterDomain: 'cluster.local',
      nowMs,
    });
  }

  /** Runs one pass and returns the names of the Secrets written. */
  pass(): string {
    const { writes, records, clientRotation } = this.plan();
    const { status = clusterStatus.parse({}) } = this.cluster;
    const tlsAuthorities = { ...status.tlsAuthorities, ...records };
    const unusedMs = clientRotation?.unusedSinceMs;
    const oldAuthorityUnusedSince = unusedMs ? new Date(unusedMs).toISOString() : undefined;
    this.cluster = {
      ...this.cluster,
      status: { ...status, tlsAuthorities, oldAuthorityUnusedSince },
    };
    for (const write of writes) {
      const { metadata, data = {} } = secretOf(this.cluster, write);
      const texts = Object.entries(data).map(([key, text]) => [
        key,
        Buffer.from(text, 'base64').toString(),
      ]);
      this.put(write.name, Object.fromEntries(texts) as Record<string, string>, {
        isOurs: true,
        annotations: metadata?.annotations ?? {},
      });
    }
    return writes.map(({ name }) => name).join(', ');
  }

  put(name: string, data: Record<string, string>, more: Partial<ObservedSecret> = {}): void {
    const before = this.secrets.get(name);
    if (before !== undefined) {
      const versions = this.#past.get(name) ?? [];
      this.#past.set(name, [...versions, { secret: before, untilMs: this.nowMs }]);
    }
    const plain = { name, isOurs: false, annotations: {}, refusal: undefined };
    this.secrets.set(name, { ...plain, data, ...more });
  }

  text(name: string, file: keyof typeof tlsFiles = 'certificate'): string {
    return this.secrets.get(name)?.data[tlsFiles[file]] ?? '';
  }

  certificate(name: string): X509Certificate {
    return new X509Certificate(this.text(name));
  }

  /** Lists the handshakes that would fail between any versions that may still be in use. */
  refusals(from: string, to: string): readonly string[] {
    return this.#held(from).flatMap((shown) =>
      this.#held(to).flatMap((asked) => {
        const chain = readCertificates(shown.data[tlsFiles.certificate] ?? '');
        if (chain.length === 0) return [];
        const caBundle = readCertificates(asked.data[tlsFiles.caBundle] ?? '');
        return isTrusted(chain, caBundle) ? [] : [`${to} refuses ${from}`];
      }),
    );
  }

  #held(name: string): readonly ObservedSecret[] {
    const past = (this.#past.get(name) ?? []).filter(
      ({ untilMs }) => this.nowMs - untilMs <= carriedMs,
    );
    const now = this.secrets.get(name);
    return [...past.map(({ secret }) => secret), ...(now === undefined ? [] : [now])];
  }
}
