import { createHash, X509Certificate } from 'node:crypto';
import { contextTag, type DerValue, der, derObjectId, derTag, readDer } from './der.ts';

/** The details of its issuer that a certificate must contain. */
export type Issuer = {
  /** The issuer's subject, copied byte for byte from its certificate. */
  readonly subject: Buffer;
  /** Undefined if the issuer's certificate has no key identifier. */
  readonly keyId: Buffer | undefined;
};

const version = contextTag(0, true);
const extensions = contextTag(3, true);
const subjectPosition = 4;
const subjectKeyIdentifier = derObjectId('2.5.29.14');

export function readIssuer(certPem: string): Issuer {
  const [whole] = readDer(new X509Certificate(certPem).raw);
  const all = readDer(contentOf(readDer(contentOf(whole))[0]));
  const fields = all[0]?.tag === version ? all.slice(1) : all;
  const subject = der(derTag.sequence, contentOf(fields[subjectPosition]));
  const list = fields.find(({ tag }) => tag === extensions);
  const found = list === undefined ? [] : readDer(contentOf(readDer(list.content)[0]));
  for (const extension of found) {
    const parts = readDer(extension.content);
    const [id] = parts;
    if (id === undefined || !der(id.tag, id.content).equals(subjectKeyIdentifier)) continue;
    return { subject, keyId: contentOf(readDer(contentOf(parts.at(-1)))[0]) };
  }
  return { subject, keyId: undefined };
}

/** The standard key identifier (RFC 5280, 4.2.1.2): a digest of the public key's bits. */
export function keyIdOf(publicKey: Buffer): Buffer {
  const bits = contentOf(readDer(contentOf(readDer(publicKey)[0]))[1]);
  return createHash('sha1').update(bits.subarray(1)).digest();
}

function contentOf(value: DerValue | undefined): Buffer {
  if (value === undefined) throw new Error('malformed certificate');
  return value.content;
}
