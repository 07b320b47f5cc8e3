/**
 * URLs of unix sockets as etcd writes them:
 *
 *     unix:///run/etcd.sock     an absolute path
 *     unixs:///run/etcd.sock    an absolute path, with TLS
 *     unix://localhost:2379     a file of that name in the working directory
 *     unix:etcd.sock            a relative path, in the form that clients use
 */
export type SocketUrl = {
  readonly isSecured: boolean;
  /** The part that holds host and port in other URLs. */
  readonly authority: string;
  readonly path: string;
};

/** Undefined for URLs of other schemes. */
export function parseSocketUrl(text: string): SocketUrl | undefined {
  const parts = /^(unixs?):(?:\/\/([^/?#]*))?([^?#]*)/i.exec(text);
  if (parts === null) return undefined;
  const [, scheme = '', authority = '', path = ''] = parts;
  return { isSecured: scheme.length > 'unix'.length, authority, path: decoded(path) };
}

/** The file that clients connect to. */
export function clientSocketFile({ authority, path }: SocketUrl): string {
  return authority + path;
}

/**
 * The socket file that peers connect to. etcd uses only the authority, and its members cannot
 * connect if that is empty; etcd-ts then falls back to the path.
 */
export function peerSocketFile({ authority, path }: SocketUrl): string {
  return authority === '' ? path : authority;
}

function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return path;
  }
}
