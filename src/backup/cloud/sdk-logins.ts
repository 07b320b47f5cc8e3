/**
 * Some logins of Azure's and Google's SDKs make their own connections, and take no agent. They obey
 * only the settings of the process, which serves one destination.
 */
import * as tls from 'node:tls';

export function prepareSdkLogins(ca: string | undefined): void {
  // Node.js before 22.19 cannot change its CAs. NODE_EXTRA_CA_CERTS does it there.
  if (ca !== undefined && 'setDefaultCACertificates' in tls)
    tls.setDefaultCACertificates(withDefaultCas(ca));
  for (const name of ['HTTPS_PROXY', 'ALL_PROXY', 'HTTP_PROXY']) normalizeProxy(name);
}

/** Includes those of NODE_EXTRA_CA_CERTS, if this Node.js lists them. */
export function withDefaultCas(ca: string): string[] {
  const { getCACertificates } = tls as Partial<typeof tls>;
  return [...(getCACertificates?.() ?? tls.rootCertificates), ca];
}

/** As in Go, `HOST:PORT` is a proxy too, and nonsense is none. The SDKs throw on both. */
function normalizeProxy(name: string): void {
  const text = process.env[name] || process.env[name.toLowerCase()];
  if (!text) return;
  const url = text.includes('://') ? text : `http://${text}`;
  if (URL.canParse(url)) process.env[name] = url;
  else for (const spelling of [name, name.toLowerCase()]) delete process.env[spelling];
}
