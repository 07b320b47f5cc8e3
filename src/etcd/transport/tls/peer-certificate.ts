/** etcd's further checks of a trusted certificate: its names, its address and its revocation. */
import { readFile } from 'node:fs/promises';
import type { NameLookup } from '../../../base/net/name-lookup.ts';
import type { PeerCertificates } from '../../../base/net/tls-context.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import type { Certificate } from '../../../base/x509/certificate.ts';
import { hostProblem, isCertificateFor } from '../../../base/x509/host-names.ts';
import type { TlsSettings } from '../../config/tls-settings.ts';
import { revokedSerials } from './revocation-list.ts';

export type Names = Pick<NameLookup, 'addresses' | 'names'>;

/** Returns the reason to refuse a caller from `address`, with etcd's message. */
export async function callerProblem(
  shown: PeerCertificates | undefined,
  address: string,
  settings: TlsSettings,
  names: Names,
): Promise<string | undefined> {
  const problem = allowListProblem(shown?.[0], settings);
  if (problem !== undefined || shown === undefined) return problem;
  const { verifiesClientAddress, crlFile } = settings;
  return (
    (verifiesClientAddress ? await addressProblem(shown[0], address, names) : undefined) ??
    (crlFile === '' ? undefined : await revocationProblem(shown, crlFile))
  );
}

/** Without an allow list, any certificate signed by a trusted authority is accepted. */
export function allowListProblem(
  own: Certificate | undefined,
  { allowedCommonNames, allowedHostnames }: TlsSettings,
): string | undefined {
  const refusal = 'client certificate authentication failed';
  if (allowedCommonNames.length + allowedHostnames.length === 0) return undefined;
  if (own === undefined) return refusal;
  const isAllowed =
    allowedCommonNames.length > 0
      ? allowedCommonNames.includes(own.commonName)
      : allowedHostnames.some((host) => isCertificateFor(own, host));
  return isAllowed ? undefined : refusal;
}

/** A certificate without addresses and names may come from anywhere. */
async function addressProblem(
  own: Certificate,
  address: string,
  names: Names,
): Promise<string | undefined> {
  const { dnsNames, addresses } = own;
  if (dnsNames.length === 0) return addresses.length === 0 ? undefined : hostProblem(own, address);
  if (isCertificateFor(own, address)) return undefined;
  const failures = await resolveTo(dnsNames, address, names);
  if (failures === undefined) return undefined;
  const list = dnsNames.map((name) => JSON.stringify(name)).join(' ');
  const why = failures.length === 0 ? '' : ` (${failures.join('; ')})`;
  return `tls: ${JSON.stringify(address)} does not match any of DNSNames [${list}]${why}`;
}

/**
 * Returns undefined as soon as one name is found to belong to the address. Otherwise returns the
 * errors of the failed lookups. All lookups run at once, because members often share a certificate
 * that also names a dead member. Only the reverse lookup can match a wildcard.
 */
async function resolveTo(
  dnsNames: readonly string[],
  address: string,
  names: Names,
): Promise<readonly string[] | undefined> {
  const fits = (host: string): boolean =>
    dnsNames.some((name) => (name.startsWith('*.') ? host.endsWith(name.slice(1)) : host === name));
  const proofs = [
    names.names(address).then((hosts) => hosts.some(fits)),
    ...dnsNames
      .filter((name) => !name.startsWith('*.'))
      .map(async (name) => (await names.addresses(name)).includes(address)),
  ];
  const mismatch = new Error('another address');
  return await Promise.any(
    proofs.map(async (proof) => ((await proof) ? undefined : Promise.reject(mismatch))),
  ).catch(({ errors }: AggregateError) => errors.filter((one) => one !== mismatch).map(messageOf));
}

async function revocationProblem(
  shown: PeerCertificates,
  crlFile: string,
): Promise<string | undefined> {
  const revoked = revokedSerials(await readFile(crlFile));
  const hex = shown.find(({ serial }) => revoked.has(serial))?.serial.toString(16);
  return hex && `transport: certificate serial ${hex.length % 2 === 0 ? '' : '0'}${hex} revoked`;
}
