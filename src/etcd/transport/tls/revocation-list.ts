import { type DerValue, derTag, readDer } from '../../../base/x509/der.ts';
import { readPem } from '../../../base/x509/pem.ts';

/*
 * RFC 5280, 5.1:
 *
 *   CertificateList = { TBSCertList, algorithm, signature }
 *   TBSCertList     = { version?, algorithm, issuer, thisUpdate, nextUpdate?,
 *                       revokedCertificates?: { { serial, revocationDate, extensions? }… }, [0]? }
 */

/**
 * Returns the serial numbers of a DER or PEM list. As in etcd, the file is trusted and its
 * signature is not verified.
 */
export function revokedSerials(file: Buffer): ReadonlySet<bigint> {
  const [list] = readDer(readPem(file).find(({ label }) => label === 'X509 CRL')?.bytes ?? file);
  const [toBeSigned] = readDer(contentOf(list, derTag.sequence));
  const fields = readDer(contentOf(toBeSigned, derTag.sequence));
  const isTime = ({ tag }: DerValue): boolean =>
    tag === derTag.utcTime || tag === derTag.generalizedTime;
  const after = fields.findLastIndex(isTime) + 1;
  if (after === 0) throw new Error('malformed certificate revocation list');
  const revoked = fields[after];
  if (revoked === undefined || revoked.tag !== derTag.sequence) return new Set();
  return new Set(
    readDer(revoked.content).map((entry) => {
      const [serial] = readDer(contentOf(entry, derTag.sequence));
      return BigInt(`0x0${contentOf(serial, derTag.integer).toString('hex')}`);
    }),
  );
}

function contentOf(value: DerValue | undefined, tag: number): Buffer {
  if (value?.tag !== tag) throw new Error('malformed certificate revocation list');
  return value.content;
}
