import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';

/**
 * Returns a problem if the certificate is not valid for `expected`, the dialled name or address. As
 * in Go, only subject alternative names count; the common name identifies a client's user.
 */
export function identityProblem(expected: string, certificate: Buffer): Error | undefined {
  const shown = new X509Certificate(certificate);
  const isFor =
    isIP(expected) === 0
      ? shown.checkHost(expected, { subject: 'never' })
      : shown.checkIP(expected);
  if (isFor !== undefined) return undefined;
  const names = shown.subjectAltName ?? 'no name at all';
  return new Error(`the server's certificate is for ${names}, not for ${expected}`);
}
