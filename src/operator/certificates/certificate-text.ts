import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { Pair } from '../api/secret-plan.ts';

const block = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;

/** Parses all certificates in a PEM text. Returns an empty list if any of them is malformed. */
export function readCertificates(pem: string): readonly X509Certificate[] {
  try {
    return (pem.match(block) ?? []).map((text) => new X509Certificate(text));
  } catch {
    return [];
  }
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

/** Whether the first certificate chains to one of the authorities, directly or via the others. */
export function isTrusted(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  let [current, ...rest] = chain;
  while (current !== undefined) {
    const child: X509Certificate = current;
    if (authorities.some((one) => isSame(one, child) || isIssuedBy(child, one))) return true;
    current = rest.find((one) => isIssuedBy(child, one));
    rest = rest.filter((one) => one !== current);
  }
  return false;
}

export function isSelfSigned(one: X509Certificate): boolean {
  return isIssuedBy(one, one);
}

function isIssuedBy(child: X509Certificate, parent: X509Certificate): boolean {
  return child.checkIssued(parent) && child.verify(parent.publicKey);
}

export function isKeyFor({ certificate, key }: Pair): boolean {
  try {
    return readCertificates(certificate)[0]?.checkPrivateKey(createPrivateKey(key)) === true;
  } catch {
    return false;
  }
}
