import { isIP } from 'node:net';
import type { OldPortTls, SecretKey, Source } from '../../api/cluster/takeover.ts';
import type { CertificateSource, TlsPort } from '../../api/cluster/tls.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import {
  isKeyFor,
  isSelfSigned,
  pemOf,
  readCertificates,
  verificationError,
  without,
} from '../../resources/certificate-text.ts';
import { tlsFiles } from '../../resources/tls-names.ts';
import { ownNames, tokenKeysPath } from './names.ts';
import type { Survey } from './observed.ts';
import { type Contents, isOn, type OldSettings } from './old-settings.ts';

/**
 * Finds root's password, the JWT keys and the certificates of an existing etcd StatefulSet that the
 * operator is to take over.
 */

export type Findings = Readonly<Record<Exclude<keyof Survey, 'source'>, string[]>>;

export type CredentialSearch = OldSettings &
  Findings & {
    readonly cluster: EtcdCluster;
    readonly name: string;
    readonly secrets: Contents['secrets'];
    readonly copies: Record<string, Record<string, SecretKey>>;
  };

export function secretText(
  secrets: Contents['secrets'],
  at: SecretKey | undefined,
): string | undefined {
  const text = at && secrets.get(at.name)?.[at.key];
  // Start scripts drop the line break that ends a password's file. The lookbehind keeps the
  // search linear.
  return text?.replace(/(?<!\n)\n+$/, '');
}

/** Secrets that may matter although the pod template does not refer to them. */
export function otherSecrets(cluster: EtcdCluster, name: string): readonly string[] {
  const { rootPasswordSecretRef, clientSecretRef } = cluster.spec.bootstrap?.adopt ?? {};
  const { root, tokenKeys, peer, client } = ownNames(cluster);
  const { tls } = cluster.spec;
  const given = [tls?.peer, tls?.client].flatMap((one) => secretOf(one?.source) ?? []);
  const logins = [rootPasswordSecretRef?.name ?? root, clientSecretRef?.name ?? kamajiLogin(name)];
  return [...logins, root, tokenKeys, peer, client, ...given];
}

function kamajiLogin(name: string): string {
  return `${name}-root-client-certs`;
}

export function findPassword(search: CredentialSearch): void {
  const { cluster, flags } = search;
  const password =
    cluster.spec.bootstrap?.adopt?.rootPasswordSecretRef ??
    search.secretOf('root-password') ??
    search.fileOf(flags.get('root-password-file'));
  if (password !== undefined) search.copies[ownNames(cluster).root] = { password };
}

/** The value of `--auth-token` for the new members, which mount copies of its keys. */
export function tokenOption(search: CredentialSearch, value: string): string {
  const name = ownNames(search.cluster).tokenKeys;
  return value.replace(/\b(priv-key|pub-key)=([^,]*)/g, (_, key: string, path: string) => {
    const file = search.fileOf(path);
    if (file === undefined)
      search.obstacles.push(`the token key ${path} is not in a Secret: mount it from one`);
    else search.copies[name] = { ...search.copies[name], [key]: file };
    return `${key}=${tokenKeysPath}/${key}`;
  });
}

export function findLogin(search: CredentialSearch): Source['login'] {
  const { cluster, name, secrets, flags, fileOf } = search;
  const given = cluster.spec.bootstrap?.adopt?.clientSecretRef?.name;
  const from = given ?? kamajiLogin(name);
  if (given !== undefined || secrets.has(from)) {
    return { certificate: { name: from, key: 'tls.crt' }, key: { name: from, key: 'tls.key' } };
  }
  const [certificate, key] = [fileOf(flags.get('cert-file')), fileOf(flags.get('key-file'))];
  return certificate && key && { certificate, key };
}

/**
 * Finds the TLS settings of one port. Undefined for a plain port, and for a port whose certificates
 * prevent the takeover.
 */
export function findPort(
  search: CredentialSearch,
  port: TlsPort,
  reachable: readonly string[],
): OldPortTls | undefined {
  const { flags, secrets, obstacles, name } = search;
  const flag = (bare: string) => flags.get(port === 'peer' ? `peer-${bare}` : bare);
  if (!flags.get(`listen-${port}-urls`)?.includes('https:')) return undefined;
  const own = search.fileOf(flag('cert-file'));
  const ca = search.fileOf(flag('trusted-ca-file')) ?? (own && { name: own.name, key: 'ca.crt' });
  const [leaf] = readCertificates(secretText(secrets, own) ?? '');
  const trusted = readCertificates(secretText(secrets, ca) ?? '');
  const hosts = [...(leaf?.subjectAltName ?? '').matchAll(/(?:DNS|IP Address):([^,\s]+)/g)].map(
    ([, host = '']) => host,
  );
  const names = hosts
    .filter((host) => !isIP(host) && host !== 'localhost')
    .map((host) => host.replace('*', `${name}-0`));
  // The backup dials this name, so it must resolve. A certificate may have names that DNS lacks.
  const inDns = reachable.flatMap((start) =>
    names.filter(
      (host) =>
        host === start || `${host}.`.startsWith(`${start}.${search.cluster.metadata.namespace}.`),
    ),
  );
  const [serverName] = [...inDns, ...names];
  if (!ca || trusted.length === 0 || !serverName || flag('cert-file')?.includes(`${name}-0`)) {
    const what = isOn(flag('auto-tls'))
      ? 'uses auto-TLS'
      : 'has no shared certificate with DNS names and its CA in a Secret';
    obstacles.push(
      `the ${port} port ${what}: give all pods one certificate of a CA, from a Secret`,
    );
    return undefined;
  }
  const clientCertAuth = isOn(flag('client-cert-auth')) || flag('trusted-ca-file') !== undefined;
  search.carriedOver.push(
    `${port} TLS with the CA of Secret ${ca.name}${clientCertAuth ? '; callers need a certificate' : ''}`,
  );
  const commonName = flag('cert-allowed-cn')?.split(',')[0];
  const old = { caBundle: pemOf(trusted), hosts, serverName, clientCertAuth, commonName };
  const given = search.cluster.spec.tls?.[port];
  if (given === undefined) findAuthority(search, port, ca);
  else checkGiven(search, port, old, given.source);
  return old;
}

function findAuthority(
  { cluster, secrets, copies, obstacles }: CredentialSearch,
  port: TlsPort,
  ca: SecretKey,
): void {
  const [first, second] = readCertificates(secretText(secrets, ca) ?? '');
  const certificate = first?.toString() ?? '';
  const [key] =
    Object.entries(secrets.get(ca.name) ?? {}).find(([, text]) =>
      isKeyFor({ certificate, key: text }),
    ) ?? [];
  if (key !== undefined && first && !second && isSelfSigned(first)) {
    copies[ownNames(cluster)[port]] = { 'tls.crt': ca, 'tls.key': { name: ca.name, key } };
    return;
  }
  obstacles.push(
    `the new members need ${port} certificates of the CA in Secret ${ca.name}, which cannot sign ` +
      `them: set spec.tls.${port} to that CA's key, its issuer, or a certificate of it`,
  );
}

/**
 * Why the old members or their clients would refuse the certificate in this Secret; undefined if
 * they would accept it.
 */
export function certificateMismatch(
  port: TlsPort,
  old: OldPortTls,
  data: Readonly<Record<string, string>> = {},
): string | undefined {
  const [chain = [], trusted = [], before = []] = [
    data[tlsFiles.certificate],
    data[tlsFiles.caBundle],
    old.caBundle,
  ].map((pem = '') => readCertificates(pem));
  const hosts = port === 'client' ? old.hosts : [];
  const problem = [
    verificationError(chain, before),
    ...hosts.map((host) =>
      verificationError(chain, before, {
        host: host.replace('*', old.serverName.split('.')[0] ?? ''),
      }),
    ),
    without(before, trusted).length > 0 &&
      `${tlsFiles.caBundle} lacks a CA that the old members trust`,
  ].find(Boolean);
  return problem ? `spec.tls.${port} does not fit the old certificates: ${problem}` : undefined;
}

function secretOf(source: CertificateSource | undefined): string | undefined {
  if (source?.kind === 'auto') return source.authoritySecret;
  return source?.kind === 'secret' ? source.name : undefined;
}

/**
 * Checks the user's certificates. Certificates from cert-manager do not exist yet, and are checked
 * later.
 */
function checkGiven(
  { secrets, obstacles, found }: CredentialSearch,
  port: TlsPort,
  old: OldPortTls,
  source: CertificateSource,
): void {
  const data = secrets.get(secretOf(source) ?? '');
  const [before = [], signer = []] = [old.caBundle, data?.[tlsFiles.certificate] ?? ''].map(
    readCertificates,
  );
  const misfit =
    source.kind === 'secret'
      ? certificateMismatch(port, old, data)
      : source.kind === 'auto' &&
        without(before, signer).length > 0 &&
        `spec.tls.${port} would sign with another CA than the old one: remove it, or name the old CA in auto.authoritySecret`;
  if (misfit) obstacles.push(misfit);
  if (source.kind === 'cert-manager')
    found.push(
      `issuer ${source.issuer.name}, whose ${port} certificate is checked before the first member joins`,
    );
}
