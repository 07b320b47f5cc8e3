import type { X509Certificate } from 'node:crypto';
import { lookup, reverse } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { ipText } from '../../../base/x509/ip-bytes.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';
import { plainAddress } from '../connection-ends.ts';
import {
  type CertificateNames,
  isCertificateFor,
  readCertificateNames,
} from './certificate-names.ts';
import { revokedSerials } from './revocation-list.ts';

/**
 * Checks what the handshake has not: the certificate's name, its revocation and, between members,
 * that it matches the remote address. Returns the reason for a refusal in etcd's words, or
 * undefined.
 */
export async function certificateProblem(
  socket: TLSSocket,
  settings: TlsSettings,
): Promise<string | undefined> {
  const shown = socket.getPeerX509Certificate();
  const names = shown && readCertificateNames(shown.raw);
  if (!isAllowed(names, settings)) return 'client certificate authentication failed';
  if (shown === undefined || names === undefined) return undefined;
  if (settings.verifiesClientAddress) {
    const problem = await addressProblem(names, plainAddress(socket.remoteAddress ?? ''));
    if (problem !== undefined) return problem;
  }
  return settings.crlFile === '' ? undefined : await revocationProblem(shown, settings.crlFile);
}

/** Without an allow list, any certificate signed by a trusted authority is accepted. */
function isAllowed(names: CertificateNames | undefined, settings: TlsSettings): boolean {
  const { allowedCommonNames, allowedHostnames } = settings;
  if (allowedCommonNames.length > 0) {
    return names !== undefined && allowedCommonNames.includes(names.commonName);
  }
  if (allowedHostnames.length === 0) return true;
  return names !== undefined && allowedHostnames.some((host) => isCertificateFor(names, host));
}

/**
 * Returns the CommonName of the client's certificate, which is the user name when auth is on. It is
 * empty if the certificate has no CommonName.
 */
export function certificateSubject(socket: TLSSocket): string | undefined {
  const shown = socket.getPeerX509Certificate();
  return shown && readCertificateNames(shown.raw).commonName;
}

/**
 * Checks a dialed member's certificate: it must match the URL's host and have one of the allowed
 * names. Never throws.
 */
export function serverProblem(
  host: string,
  certificate: Buffer,
  settings: TlsSettings | undefined,
): Error | undefined {
  try {
    const names = readCertificateNames(certificate);
    if (!isCertificateFor(names, host) && !isNamedAlone(names, host)) {
      return new Error(notFor(names, host));
    }
    const isLetIn = settings === undefined || isAllowed(names, settings);
    return isLetIn ? undefined : new Error('client certificate authentication failed');
  } catch (error) {
    return error as Error;
  }
}

/** Members still accept each other's certificates that name the host only in the subject. */
function isNamedAlone({ dnsNames, commonName }: CertificateNames, host: string): boolean {
  if (dnsNames.length > 0 || isIP(host) !== 0) return false;
  return isCertificateFor({ dnsNames: [commonName], addresses: [], commonName }, host);
}

/** A certificate without addresses and names may come from anywhere. */
async function addressProblem(
  names: CertificateNames,
  address: string,
): Promise<string | undefined> {
  const { dnsNames, addresses } = names;
  if (dnsNames.length === 0 && addresses.length === 0) return undefined;
  if (addresses.length > 0) {
    if (isCertificateFor(names, address)) return undefined;
    if (dnsNames.length === 0) return notFor(names, address);
  }
  if (await namesResolveTo(dnsNames, address)) return undefined;
  const list = dnsNames.map((name) => JSON.stringify(name)).join(' ');
  return `tls: ${JSON.stringify(address)} does not match any of DNSNames [${list}]`;
}

function notFor({ dnsNames, addresses }: CertificateNames, host: string): string {
  const start = 'tls: failed to verify certificate: x509:';
  const isAddress = isIP(host) !== 0;
  const valid = isAddress ? addresses.map(ipText) : dnsNames;
  if (valid.length > 0) return `${start} certificate is valid for ${valid.join(', ')}, not ${host}`;
  return isAddress
    ? `${start} cannot validate certificate for ${host} because it doesn't contain any IP SANs`
    : `${start} certificate is not valid for any names, but wanted to match ${host}`;
}

/** Tries a reverse lookup first, then forward lookups. Only the former can match a wildcard. */
async function namesResolveTo(names: readonly string[], address: string): Promise<boolean> {
  const found = await reverse(address).catch(() => []);
  const fits = (host: string): boolean =>
    names.some((name) => (name.startsWith('*.') ? host.endsWith(name.slice(1)) : host === name));
  if (found.some((host) => fits(host.replace(/\.$/, '')))) return true;
  for (const name of names) {
    if (name.startsWith('*.')) continue;
    const resolved = await lookup(name, { all: true }).catch(() => []);
    if (resolved.some((each) => each.address === address)) return true;
  }
  return false;
}

async function revocationProblem(
  shown: X509Certificate,
  crlFile: string,
): Promise<string | undefined> {
  const revoked = revokedSerials(await readFile(crlFile));
  for (let at: X509Certificate | undefined = shown; at !== undefined; at = at.issuerCertificate) {
    if (revoked.has(at.serialNumber)) {
      return `transport: certificate serial ${at.serialNumber.toLowerCase()} revoked`;
    }
    if (at.issuerCertificate?.fingerprint256 === at.fingerprint256) break;
  }
  return undefined;
}
