/**
 * Some logins of Azure's and Google's SDKs open their own connections and take no agent. So the CAs
 * and the proxy are set for the whole process, which talks to only one cloud.
 */
import * as tls from 'node:tls';

export function prepareSdkLogins(ca: string | undefined): void {
  // Node.js before 22.19 cannot change its CAs at run time. There, users must set
  // NODE_EXTRA_CA_CERTS.
  if (ca !== undefined && 'setDefaultCACertificates' in tls)
    tls.setDefaultCACertificates(withDefaultCas(ca));
  for (const name of ['HTTPS_PROXY', 'ALL_PROXY', 'HTTP_PROXY']) normalizeProxy(name);
}

/**
 * Adds `ca` to the default CAs, which include those of NODE_EXTRA_CA_CERTS if this Node.js can list
 * them.
 */
export function withDefaultCas(ca: string): string[] {
  const { getCACertificates } = tls as Partial<typeof tls>;
  return [...(getCACertificates?.() ?? tls.rootCertificates), ca];
}

/**
 * As in Go, a bare `HOST:PORT` is accepted as a proxy, and an invalid value is ignored. The SDKs
 * would throw on both.
 */
function normalizeProxy(name: string): void {
  const text = process.env[name] || process.env[name.toLowerCase()];
  if (!text) return;
  const url = text.includes('://') ? text : `http://${text}`;
  if (URL.canParse(url)) process.env[name] = url;
  else for (const spelling of [name, name.toLowerCase()]) delete process.env[spelling];
}
