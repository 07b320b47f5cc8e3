/** Certificates whose names are built byte by byte. Their signatures are not valid. */
import { X509Certificate } from 'node:crypto';
import { contextTag, der, derObjectId, derTag, readDer } from '../../../src/base/x509/der.ts';
import { issueCertificate } from '../../../src/base/x509/issue-certificate.ts';

export type RawAttribute = { readonly type: string; readonly tag: number; readonly value: Buffer };
export type RawAltName = { readonly choice: number; readonly value: Buffer };

const pattern = new X509Certificate(
  issueCertificate({
    subject: {},
    hosts: [],
    notBefore: new Date(0),
    notAfter: new Date(2 ** 40),
    serial: Buffer.of(1),
    forClients: true,
  }).certPem,
).raw;

const subjectAt = 5;

/** Every inner list is one relative name, whose attributes stand in the order given. */
export function rawCertificate(
  subject: readonly (readonly RawAttribute[])[],
  altNames: readonly RawAltName[] = [],
): Buffer {
  const [toBeSigned, ...signature] = readDer(readDer(pattern)[0]?.content ?? Buffer.alloc(0));
  const fields = readDer(toBeSigned?.content ?? Buffer.alloc(0)).map(({ tag, content }) =>
    der(tag, content),
  );
  const attribute = ({ type, tag, value }: RawAttribute): Buffer =>
    der(derTag.sequence, derObjectId(type), der(tag, value));
  fields[subjectAt] = der(
    derTag.sequence,
    ...subject.map((group) => der(derTag.set, ...group.map(attribute))),
  );
  const names = der(
    derTag.sequence,
    ...altNames.map(({ choice, value }) => der(contextTag(choice, false), value)),
  );
  const extension = der(derTag.sequence, derObjectId('2.5.29.17'), der(derTag.octetString, names));
  if (altNames.length > 0) {
    fields[fields.length - 1] = der(contextTag(3, true), der(derTag.sequence, extension));
  }
  return der(
    derTag.sequence,
    der(derTag.sequence, ...fields),
    ...signature.map(({ tag, content }) => der(tag, content)),
  );
}
