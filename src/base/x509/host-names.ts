import { isIP } from 'node:net';
import type { Certificate } from './certificate.ts';
import { ipBytes, ipText } from './ip-bytes.ts';

/** Whether the certificate is for this host; the subject does not count, as in Go. */
export function isCertificateFor({ addresses, dnsNames }: Certificate, host: string): boolean {
  const address = addressOf(host);
  if (address !== undefined) {
    const wanted = ipText(ipBytes(address));
    return addresses.some((each) => ipText(each) === wanted);
  }
  const name = lowerCase(host);
  const isName = hostName.test(name);
  return dnsNames.some((pattern) => {
    const known = lowerCase(pattern);
    if (isName && namePattern.test(known)) return matches(known, name);
    return known === name && known !== '' && known !== '.';
  });
}

/** Returns Go's error if the certificate is not for this host. */
export function hostProblem(certificate: Certificate, host: string): string | undefined {
  if (isCertificateFor(certificate, host)) return undefined;
  const { altNames, commonName, addresses, dnsNames } = certificate;
  const address = addressOf(host);
  const wanted = address ?? host;
  if (altNames === undefined && matches(lowerCase(commonName), lowerCase(wanted))) {
    return 'x509: certificate relies on legacy Common Name field, use SANs instead';
  }
  const valid = (address === undefined ? dnsNames : addresses.map(ipText)).join(', ');
  if (valid !== '') return `x509: certificate is valid for ${valid}, not ${wanted}`;
  return address === undefined
    ? `x509: certificate is not valid for any names, but wanted to match ${host}`
    : `x509: cannot validate certificate for ${address} because it doesn't contain any IP SANs`;
}

function addressOf(host: string): string | undefined {
  const bare = /^\[.+\]$/.test(host) ? host.slice(1, -1) : host;
  return isIP(bare) === 0 || bare.includes('%') ? undefined : bare;
}

const label = '[a-z0-9_][a-z0-9_-]*';
const hostName = new RegExp(`^${label}(\\.${label})*\\.?$`);
const namePattern = new RegExp(`^(\\*\\.)?${label}(\\.${label})*$`);

/** A wildcard is valid only as the entire first label. */
function matches(pattern: string, host: string): boolean {
  const name = host.replace(/\.$/, '');
  if (!pattern.startsWith('*.')) return pattern === name;
  const dot = name.indexOf('.');
  return dot > 0 && name.slice(dot) === pattern.slice(1);
}

/** Changes only ASCII letters: Unicode's rules would turn the Kelvin sign into a `k`. */
function lowerCase(text: string): string {
  return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}
