import type { IncomingHttpHeaders } from 'node:http';

/**
 * Decides which web pages may call this member (`--cors`, `--host-whitelist`): the CORS headers,
 * and the Host check that prevents DNS rebinding to a member on the visitor's machine
 * (CVE-2018-5702).
 */

const allowedHeaders = 'accept, content-type, authorization';
const allowedMethods = 'POST, GET, OPTIONS, PUT, DELETE';

/** Returns the CORS headers of a response; an origin that is not allowed gets no headers. */
export function crossOriginHeaders(
  allowedOrigins: readonly string[],
  origin: string | undefined,
): Readonly<Record<string, string>> {
  const isOpen = allowedOrigins.includes('*');
  if (!isOpen && (origin === undefined || !allowedOrigins.includes(origin))) return {};
  return {
    'access-control-allow-headers': allowedHeaders,
    'access-control-allow-methods': allowedMethods,
    'access-control-allow-origin': isOpen ? '*' : (origin as string),
  };
}

/**
 * Whether the request comes from a web page that is neither allowed nor this member's own. The
 * server itself has to refuse such a request, because a browser applies no CORS headers to a
 * WebSocket, and sends a plain POST before it looks at those headers.
 */
export function isForeignOrigin(
  allowedOrigins: readonly string[],
  { origin, host }: IncomingHttpHeaders,
): boolean {
  if (origin === undefined || allowedOrigins.includes('*')) return false;
  return !allowedOrigins.includes(origin) && origin.replace(/^https?:\/\//, '') !== host;
}

/**
 * Returns the refusal text if the Host header is not on the list, otherwise undefined. As in etcd,
 * the comparison ignores the port and is case-sensitive.
 */
export function unknownHostMessage(
  allowedHosts: readonly string[],
  headers: IncomingHttpHeaders,
): string | undefined {
  if (allowedHosts.includes('*')) return undefined;
  const host = hostWithoutPort(headers.host ?? '');
  if (allowedHosts.includes(host)) return undefined;
  return `
etcd received your request, but the Host header was unrecognized.

To fix this, choose one of the following options:
- Enable TLS, then any HTTPS request will be allowed.
- Add the hostname you want to use to the whitelist in settings.
  - e.g. etcd --host-whitelist ${JSON.stringify(host)}

This requirement has been added to help prevent "DNS Rebinding" attacks (CVE-2018-5702).
`;
}

function hostWithoutPort(header: string): string {
  const parts = /^(?:\[([^\]]*)\]|([^:]*)):[^:\]]*$/.exec(header);
  return parts === null ? header : (parts[1] ?? parts[2] ?? '');
}
