import { join } from 'node:path';
import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { systemRandom } from '../../base/random.ts';
import { issueCertificate } from '../../base/x509/issue-certificate.ts';
import type { Config } from '../config/config.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import { isSecured, type MemberUrl, peerAddress } from '../config/urls.ts';
import { replaceFile } from '../io/disk.ts';
import { nodeDisk } from '../io/node-disk.ts';
import type { PeerListener } from '../peer/http-transport.ts';
import { findLocalAddress } from '../peer/local-address.ts';
import { PeerDialer } from '../peer/peer-dialer.ts';
import { portsOf } from './client-ports.ts';

/** The TLS settings in effect, with either configured or self-signed certificates. */
export type MemberSecurity = {
  readonly clients: TlsSettings;
  readonly peers: TlsSettings;
  readonly dialer: PeerDialer;
};

/** Throws etcd's error if certificate files cannot be used. */
export async function openSecurity(config: Config, log: Log): Promise<MemberSecurity> {
  const { security } = config;
  const clients = security.clientAutoTls
    ? await withOwnCertificate(config, security.clients, 'client', log)
    : security.clients;
  const peers = security.peerAutoTls
    ? await withOwnCertificate(config, security.peers, 'peer', log)
    : security.peers;
  const peerLog = log.child('peer');
  const localAddress = config.gates.SetMemberLocalAddr
    ? findLocalAddress(config.initialAdvertisePeerUrls, peerLog)
    : undefined;
  return { clients, peers, dialer: new PeerDialer({ tls: peers, log: peerLog, localAddress }) };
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
