/** A parsed endpoint: `host:port`, an http or https URL, or a Unix socket. */
export type Endpoint = {
  /** The address in gRPC's target syntax. */
  readonly target: string;
  /** `given` uses TLS only if TLS settings were supplied. */
  readonly security: 'always' | 'never' | 'given';
};

export function parseEndpoint(text: string): Endpoint {
  const socket = /^unix(s?):(?:\/\/)?(.*)$/s.exec(text);
  if (socket !== null) {
    const [, secured, path = ''] = socket;
    return { target: `unix:${path}`, security: secured === 's' ? 'always' : 'given' };
  }
  const url = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i.exec(text);
  if (url === null) return { target: dialed(text), security: 'given' };
  const [, scheme = '', host = ''] = url;
  return { target: dialed(host), security: scheme.toLowerCase() === 'https' ? 'always' : 'never' };
}

/**
 * The client URLs of a member that may be dialed. If all of the user's endpoints have TLS, only
 * URLs with TLS are returned, because the login and the data would otherwise travel in plaintext.
 * If the member has no such URL, its other URLs are tried with TLS, which works on a port that
 * accepts both.
 */
export function memberEndpoints(
  clientUrls: readonly string[],
  given: { readonly endpoints: readonly string[]; readonly tls: object | undefined },
): readonly string[] {
  const hasTls = (text: string): boolean => {
    const { security } = parseEndpoint(text);
    return security === 'always' || (security === 'given' && given.tls !== undefined);
  };
  if (!given.endpoints.every(hasTls)) return clientUrls;
  if (clientUrls.some(hasTls)) return clientUrls.filter(hasTls);
  return clientUrls.map((url) => {
    const { target } = parseEndpoint(url);
    return target.startsWith('unix:') ? target.replace('unix:', 'unixs:') : `https://${target}`;
  });
}

/**
 * Normalizes an address as Go's dialer reads it: `:2379` means this machine, any host may be in
 * brackets, and the port may have a plus sign.
 */
function dialed(address: string): string {
  const [, inBrackets, bare, port] = /^(?:\[([^\]]*)\]|([^:[\]]*)):\+?(\d+)$/.exec(address) ?? [];
  if (port === undefined) return address;
  const host = (inBrackets ?? bare) || '127.0.0.1';
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
