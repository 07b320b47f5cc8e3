import { createPrivateKey, hash, X509Certificate } from 'node:crypto';
import { messageOf } from '../../base/text/error-text.ts';
import { parseCertificate } from '../../base/x509/certificate.ts';
import { anchorsOf, type Demands, trustProblem } from '../../base/x509/verify.ts';
import type { ObservedSecret } from '../core/observed/tls.ts';
import { memoized, oncePer } from './memoize.ts';
import type { Pair } from './secret-plan.ts';
import { secretAnnotations, tlsFiles } from './tls-names.ts';

const block = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/**
 * The most certificates in one PEM text, because every reconcile pass compares them. For
 * comparison, there are about 150 public CAs.
 */
export const CERTIFICATES_MAX = 512;

/**
 * Parses all certificates in a PEM text. Returns none if one is malformed or there are too many.
 */
export const readCertificates = memoized(
  (pem: string) => pem,
  (pem): readonly X509Certificate[] => {
    try {
      const blocks = pem.match(block) ?? [];
      return blocks.length > CERTIFICATES_MAX
        ? []
        : blocks.map((text) => new X509Certificate(text));
    } catch {
      return [];
    }
  },
);

/** A Secret with its certificates parsed. Missing parts are empty. */
export type TlsSecret = ReturnType<typeof tlsSecret>;

export function tlsSecret(secrets: readonly ObservedSecret[], name: string) {
  const found = secrets.find((one) => one.name === name);
  const text = (file: keyof typeof tlsFiles): string => found?.data[tlsFiles[file]] ?? '';
  const pair: Pair = { certificate: text('certificate'), key: text('key') };
  const chain = readCertificates(pair.certificate);
  const caText = text('caBundle');
  const bundle = readCertificates(caText);
  const changedMs = Number(found?.annotations[secretAnnotations.changed]) || 0;
  return { name, found, pair, chain, own: chain[0], caText, bundle, changedMs };
}

export function pemOf(certificates: readonly X509Certificate[]): string {
  return certificates.map((one) => one.toString()).join('');
}

export function isSame(one: X509Certificate, other: X509Certificate): boolean {
  return one.fingerprint256 === other.fingerprint256;
}

export function without(
  certificates: readonly X509Certificate[],
  others: readonly X509Certificate[],
): readonly X509Certificate[] {
  return certificates.filter((one) => !others.some((other) => isSame(one, other)));
}

/** Merges certificates without duplicates, in order of first appearance. */
export function union(
  ...lists: readonly (readonly X509Certificate[])[]
): readonly X509Certificate[] {
  return lists.reduce((found, list) => [...found, ...without(list, found)], []);
}

/** Whether the first certificate chains to one of the CAs, directly or via the others. */
export const isTrusted = memoized(
  (chain: readonly X509Certificate[], caBundle: readonly X509Certificate[]) =>
    [chain, caBundle].map((list) => list.map((one) => one.fingerprint256)).join(' '),
  (chain, caBundle) => verificationError(chain, caBundle) === undefined,
);

/** Returns why a member would refuse the first certificate. */
export function verificationError(
  chain: readonly X509Certificate[],
  caBundle: readonly X509Certificate[],
  demands: Omit<Demands, 'anchors'> = {},
): string | undefined {
  try {
    const [own, ...others] = chain.map(({ raw }) => parseCertificate(raw));
    const anchors = anchorsOf(caBundle.map(({ raw }) => parseCertificate(raw)));
    return own ? trustProblem(own, others, { ...demands, anchors }) : 'there is no certificate';
  } catch (error) {
    return messageOf(error);
  }
}

export const isSelfSigned = oncePer(
  (one: X509Certificate) => one.checkIssued(one) && one.verify(one.publicKey),
);

/** Whether the private key belongs to the certificate. The cache keeps only a digest of the key. */
export const isKeyFor = memoized(
  ({ certificate, key }: Pair) => hash('sha256', key) + certificate,
  ({ certificate, key }) => {
    try {
      return readCertificates(certificate)[0]?.checkPrivateKey(createPrivateKey(key)) === true;
    } catch {
      return false;
    }
  },
);
