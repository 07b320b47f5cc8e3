/**
 * `etcd-ts replica try` runs a local member with a copy of another cluster, the source. If the
 * source demands credentials, the copy must not be open to other users of the machine, or to web
 * pages. This file chooses the certificates and flags for that.
 */
import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { issueCertificate } from '../base/x509/issue-certificate.ts';

export type Certificate = { readonly cert: string; readonly key: string };

type Wanted = {
  readonly dir: string;
  readonly clientUrl: URL;
  /** How the command authenticates to the source. */
  readonly hasCertificate: boolean;
  readonly hasLogin: boolean;
  /** The user's own flags for the member. */
  readonly serverFlags: readonly string[];
};

type Secured = {
  readonly clientUrl: string;
  readonly peerUrl: string;
  /**
   * The certificate that clients must present and trust. Undefined if the client port is left as
   * the user gave it.
   */
  readonly certificate: Certificate | undefined;
  readonly flags: readonly string[];
};

const loopback = ['localhost', '127.0.0.1', '::1'];
const dayMs = 86_400_000;

/**
 * Once a folder has certificates, they are used in every later run, even one without the source's
 * credentials.
 */
export function secure({ dir, clientUrl, hasCertificate, hasLogin, serverFlags }: Wanted): Secured {
  const host = clientUrl.hostname.replace(/^\[|\]$/g, '');
  const hasOwnTls = serverFlags.some((flag) => /^--?(cert-file|auto-tls)\b/.test(flag));
  const client = hasOwnTls ? undefined : certificateIn(dir, 'client', host, hasCertificate);
  // The peer port needs TLS if the source has any authentication, because a peer needs no login and
  // can get all data.
  const peer = certificateIn(dir, 'peer', '127.0.0.1', hasCertificate || hasLogin);
  const origin = client === undefined ? clientUrl.origin : `https://${clientUrl.host}`;
  return {
    clientUrl: origin,
    peerUrl: `${peer === undefined ? 'http' : 'https'}://127.0.0.1:${Number(clientUrl.port) + 1}`,
    certificate: client,
    flags: [
      ...tlsFlags('--', client),
      ...tlsFlags('--peer-', peer),
      `--cors=${origin}`,
      ...(loopback.includes(host) ? [`--host-whitelist=${loopback.join(',')}`] : []),
    ],
  };
}

function tlsFlags(prefix: string, files: Certificate | undefined): readonly string[] {
  if (files === undefined) return [];
  const flags = [
    `cert-file=${files.cert}`,
    `key-file=${files.key}`,
    `trusted-ca-file=${files.cert}`,
  ];
  return [...flags, 'client-cert-auth'].map((flag) => prefix + flag);
}

/**
 * Returns a self-signed certificate that serves both ends of a port. Its common name is root, so
 * that it works on a replica with users. A crash may leave a key without its certificate, and the
 * next run then makes both again.
 */
function certificateIn(dir: string, name: string, host: string, isWanted: boolean) {
  const files: Certificate = { cert: join(dir, `${name}.crt`), key: join(dir, `${name}.key`) };
  if (!isWanted && !existsSync(files.key)) return undefined;
  if (isFor(files.cert, host)) return files;
  const { certPem, keyPem } = issueCertificate({
    subject: { commonName: 'root' },
    hosts: [...new Set([...loopback, host])],
    notBefore: new Date(Date.now() - dayMs),
    notAfter: new Date(Date.now() + 3_650 * dayMs),
    serial: randomBytes(16),
    forClients: true,
  });
  rmSync(files.cert, { force: true });
  writeFileSync(files.key, keyPem, { mode: 0o600 });
  writeFileSync(files.cert, certPem);
  return files;
}

function isFor(certFile: string, host: string): boolean {
  try {
    const certificate = new X509Certificate(readFileSync(certFile));
    return (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
  } catch {
    return false; // It is missing, or half written.
  }
}
