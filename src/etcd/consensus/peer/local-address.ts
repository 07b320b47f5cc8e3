import { isIP } from 'node:net';
import type { Log } from '../../../base/log.ts';

/**
 * The source address for peer connections under etcd's SetMemberLocalAddr gate: the first routable
 * IP address in the advertised peer URLs. Firewall rules and certificates that name it then work in
 * both directions. Host names are skipped.
 */
export function findLocalAddress(
  advertisePeerUrls: readonly string[],
  log: Log,
): string | undefined {
  const urls = { 'advertise-peer-urls': advertisePeerUrls };
  log.info('searching for a suitable member local address in AdvertisePeerURLs', urls);
  for (const url of advertisePeerUrls) {
    const host = hostOf(url);
    if (isIP(host) === 0 || isLocalOnly(host)) continue;
    log.info('setting member local address', { LocalAddr: host });
    return host;
  }
  log.warn('unable to set a member local address due to lack of suitable local addresses', urls);
  return undefined;
}

function hostOf(url: string): string {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[(.*)\]$/, '$1') : '';
}

/** True for loopback and unspecified addresses. */
function isLocalOnly(host: string): boolean {
  return host.startsWith('127.') || host === '0.0.0.0' || host === '::' || host === '::1';
}
