import { createPublicKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { systemRandom } from '../../base/random.ts';
import { issueCertificate } from '../../base/x509/issue-certificate.ts';
import type { TokenSettings } from '../config/auth-settings.ts';
import type { Config } from '../config/config.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import { isSecured, type MemberUrl, peerAddress } from '../config/urls.ts';
import type { PeerListener } from '../consensus/peer/http-transport.ts';
import { findLocalAddress } from '../consensus/peer/local-address.ts';
import { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import { peerProxy } from '../consensus/peer/proxy-routes.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { hasEtcdDatabase } from '../storage/data-dir/etcd-database.ts';
import { replaceFile } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { CertificateFiles } from '../transport/tls/certificate-files.ts';
import { portsOf } from './client-ports.ts';

/** The TLS settings in effect, with either configured or self-signed certificates. */
export type MemberSecurity = {
  readonly clients: TlsSettings;
  readonly peers: TlsSettings;
  readonly dialer: PeerDialer;
  /** Makes a dialer for the client ports of other members. Only a member in trouble needs one. */
  readonly clientPortDialer: () => PeerDialer;
};

/**
 * Throws if certificate files cannot be used. If a Go etcd's data directory is about to be
 * converted, it also throws for settings under which etcd admitted callers that this member would
 * refuse. It writes nothing.
 */
export async function checkSecurity(config: Config, log: Log): Promise<void> {
  const { clients, peers, clientAutoTls, peerAutoTls } = config.security;
  const differences = differencesFromEtcd(config);
  if (differences.length > 0) {
    if (await hasEtcdDatabase(nodeDisk, new DataDir(config.dataDir, config.walDir))) {
      throw new Error(`etcd's data directory is not taken over: ${differences.join('; ')}`);
    }
    for (const difference of differences) log.warn(difference);
  }
  if (hasSecuredClients(config) && !clientAutoTls)
    void new CertificateFiles(clients, 'clients', log);
  if (peerAutoTls) return;
  if (config.listenPeerUrls.some(isSecured)) void new CertificateFiles(peers, 'clients', log);
  new PeerDialer({ tls: peers, log }).close();
}

/** Makes the self-signed certificates that the flags ask for. It changes nothing in `member/`. */
export async function openSecurity(config: Config, log: Log): Promise<MemberSecurity> {
  const { security } = config;
  const clients = security.clientAutoTls
    ? await withOwnCertificate(config, security.clients, 'client', log)
    : security.clients;
  const peers = security.peerAutoTls
    ? await withOwnCertificate(config, security.peers, 'peer', log)
    : security.peers;
  if (hasSecuredClients(config)) void new CertificateFiles(clients, 'clients', log);
  if (config.listenPeerUrls.some(isSecured)) void new CertificateFiles(peers, 'clients', log);
  const peerLog = log.child('peer');
  const localAddress = config.gates.SetMemberLocalAddr
    ? findLocalAddress(config.initialAdvertisePeerUrls, peerLog)
    : undefined;
  // No flag names the CA of the servers' certificates. The request has no secret, and a forged
  // answer can only make a member send its clients away when it cannot serve them anyway, so the
  // server is not verified.
  const unverified = { ...clients, trustedCaFile: '', isSelfSigned: true };
  return {
    clients,
    peers,
    dialer: new PeerDialer({ tls: peers, log: peerLog, localAddress }),
    clientPortDialer: () => new PeerDialer({ tls: unverified, log: peerLog, localAddress }),
  };
}

function hasSecuredClients(config: Config): boolean {
  const { listenClientUrls, http, listenMetricsUrls } = config;
  return [...listenClientUrls, ...http.listenUrls, ...listenMetricsUrls].some(isSecured);
}

/**
 * Warnings about settings that work differently than in etcd. Each says what to do.
 * docs/reference/compatibility.md lists them.
 */
function differencesFromEtcd(config: Config): readonly string[] {
  const { clients, peers, clientAutoTls, peerAutoTls } = config.security;
  const ports = [
    hasSecuredClients(config) && ignoredCheck(clients, clientAutoTls, ''),
    config.listenPeerUrls.some(isSecured) && ignoredCheck(peers, peerAutoTls, 'peer-'),
  ];
  const others = config.initialCluster.filter(({ name }) => name !== config.name);
  const proxies = others.flatMap(({ peerUrls }) => peerUrls).flatMap((url) => peerProxy(url) ?? []);
  const proxy = proxies.find(({ scheme }) => scheme !== 'http');
  const unusedProxy =
    proxy &&
    `members are dialed without the proxy ${proxy.scheme}://${proxy.host}: ` +
      `name an http:// proxy, or add ${proxy.to.host} to NO_PROXY`;
  return [...ports, unusedProxy, shortTokenKey(config.auth.token)].filter(
    (one) => typeof one === 'string',
  );
}

/** `openAuth` reports a key that cannot be read at all. */
function shortTokenKey(token: TokenSettings): string | undefined {
  if (token.kind !== 'jwt' || !/^[RP]S/.test(token.signMethod)) return undefined;
  try {
    const key = createPublicKey(readFileSync(token.privateKeyFile || token.publicKeyFile));
    if ((key.asymmetricKeyDetails?.modulusLength ?? Infinity) >= 2048) return undefined;
    return 'logins fail with the key of --auth-token: use an RSA key of at least 2048 bits';
  } catch {
    return undefined;
  }
}

/**
 * Describes settings under which etcd silently skips its certificate checks and admits every
 * caller, while etcd-ts enforces them.
 */
function ignoredCheck(tls: TlsSettings, isAuto: boolean, prefix: string): string | undefined {
  const [auth, authorities] = [`--${prefix}client-cert-auth`, `--${prefix}trusted-ca-file`];
  const allowList = `--${prefix || 'client-'}cert-allowed-…`;
  const asksForCertificate = tls.clientCertAuth || tls.trustedCaFile !== '';
  const hasAllowList = tls.allowedCommonNames.length + tls.allowedHostnames.length > 0;
  if (isAuto && (asksForCertificate || hasAllowList)) {
    return (
      `etcd ignores ${auth}, ${authorities} and ${allowList} beside --${prefix}auto-tls, ` +
      'and etcd-ts refuses callers by them: remove them to admit the same callers'
    );
  }
  if (!hasAllowList || asksForCertificate) return undefined;
  return (
    `etcd ignores ${allowList} without ${authorities}, and etcd-ts refuses every caller then: ` +
    'remove the one or add the other'
  );
}

/** The peer ports. Unix sockets skip the address check, since their clients have no address. */
export function peerListeners(config: Config, { peers }: MemberSecurity): readonly PeerListener[] {
  const local = { ...peers, verifiesClientAddress: false };
  return portsOf(config.listenPeerUrls, peerAddress, config.sharesPorts).map(
    ({ address, urls }) => {
      const secured = address.kind === 'unix' ? local : peers;
      return {
        address,
        tls: urls.some(isSecured) ? secured : undefined,
        isPlainToo: !urls.every(isSecured),
      };
    },
  );
}

/** Host names for a certificate. Socket names lose their port; bare paths get `localhost`. */
function certifiedHosts(urls: readonly MemberUrl[]): string[] {
  const hosts = urls.map(({ scheme, host }) =>
    scheme.startsWith('unix') ? host.replace(/:\d*$/, '') : host,
  );
  const named = [...new Set(hosts)].filter((host) => host !== '');
  return named.length === 0 ? ['localhost'] : named;
}

const msPerYear = 365 * 24 * 3_600_000;
const serialBytes = 16;

/** Generates a certificate in the data directory once and reuses it later, as etcd does. */
async function withOwnCertificate(
  config: Config,
  settings: TlsSettings,
  kind: 'client' | 'peer',
  log: Log,
): Promise<TlsSettings> {
  const urls = kind === 'client' ? config.listenClientUrls : config.listenPeerUrls;
  const dir = join(config.dataDir, 'fixtures', kind);
  const certFile = join(dir, 'cert.pem');
  const keyFile = join(dir, 'key.pem');
  const own = { ...settings, certFile, keyFile, isSelfSigned: true };
  if ((await nodeDisk.exists(certFile)) && (await nodeDisk.exists(keyFile))) return own;
  await nodeDisk.makeDir(dir);
  const nowMs = systemClock.wallMs();
  const notAfter = new Date(nowMs + config.security.selfSignedValidityYears * msPerYear);
  const pair = issueCertificate({
    subject: { organization: 'etcd' },
    hosts: certifiedHosts(urls),
    notBefore: new Date(nowMs),
    notAfter,
    serial: Uint8Array.from({ length: serialBytes }, () => systemRandom.below(256)),
    forClients: kind === 'peer',
  });
  // Write the key first. If a crash leaves only one file, the next start makes a new pair.
  await replaceFile(nodeDisk, dir, 'key.pem', Buffer.from(pair.keyPem));
  await replaceFile(nodeDisk, dir, 'cert.pem', Buffer.from(pair.certPem));
  log.warn('automatically generate certificates', {
    'certificate-validity-bound-not-after': notAfter.toISOString(),
    'cert-file': certFile,
  });
  return own;
}
