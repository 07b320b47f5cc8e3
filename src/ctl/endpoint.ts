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
  const url = /^(https?):\/\/([^/?#]*)/i.exec(text);
  if (url === null) return { target: text, security: 'given' };
  const [, scheme = '', host = ''] = url;
  return { target: host, security: scheme.toLowerCase() === 'https' ? 'always' : 'never' };
}
