import type { TrustRecord } from '../api/cluster/tls.ts';

/**
 * The planned content of a certificate Secret. Keys are generated when it is written, because many
 * reconcile passes may compute the same plan and only one executes it.
 */
export type SecretPlan = {
  readonly name: string;
  readonly pair: PairPlan;
  /** The trusted CAs as PEM; empty in a CA's own Secret. */
  readonly caBundle: string;
  /** When the trusted CAs or the issuer last changed. */
  readonly changedMs: number;
  /** A fingerprint of the requested certificate; a change triggers reissuing. */
  readonly recipe: string;
  readonly record: TrustRecord;
  /** Whether the members must get it without the kubelet's usual delay. */
  readonly isUrgent?: boolean;
};

export type PairPlan =
  | { readonly kind: 'none' }
  | ({ readonly kind: 'given' } & Pair)
  /** `chain` holds the certificates from the issuer up to a trusted CA. */
  | {
      readonly kind: 'issue';
      readonly order: CertificateOrder;
      readonly issuer: Pair | undefined;
      readonly chain: string;
    };

/** A PEM certificate and key. The certificate may be followed by its chain. */
export type Pair = { readonly certificate: string; readonly key: string };

export type CertificateOrder = {
  readonly commonName: string | undefined;
  /** Names and addresses. */
  readonly hosts: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
};
