import { isIP } from 'node:net';
import { type ChannelCredentials, Client, credentials } from '@grpc/grpc-js';
import { identityProblem } from '../../base/x509/server-identity.ts';
import { isSameTls, type TlsCredentials } from './member-credentials.ts';

type Connection = {
  readonly tls: TlsCredentials | undefined;
  readonly client: Client;
  calls: number;
};

/**
 * The connection to one member. New certificates open a new connection for all later calls. Calls
 * in flight finish on the old one, which then closes.
 */
export class MemberChannel {
  readonly #endpoint: URL;
  readonly #tls: () => TlsCredentials | undefined;
  readonly #open = new Set<Connection>();
  #current: Connection | undefined;

  constructor(endpoint: string, tls: () => TlsCredentials | undefined) {
    this.#endpoint = new URL(endpoint);
    this.#tls = tls;
  }

  /** Returns a client for one call; `done` must be called when it ends. Throws on invalid PEM. */
  forCall(): { readonly client: Client; readonly done: () => void } {
    const connection = this.#connection();
    connection.calls += 1;
    const done = (): void => {
      connection.calls -= 1;
      this.#closeIfReplaced(connection);
    };
    return { client: connection.client, done };
  }

  close(): void {
    for (const { client } of this.#open) client.close();
    this.#open.clear();
  }

  #connection(): Connection {
    const tls = this.#endpoint.protocol === 'https:' ? this.#tls() : undefined;
    const before = this.#current;
    if (before !== undefined && isSameTls(before.tls, tls)) return before;
    const current = { tls, client: connect(this.#endpoint, tls), calls: 0 };
    this.#current = current;
    this.#open.add(current);
    if (before !== undefined) this.#closeIfReplaced(before);
    return current;
  }

  #closeIfReplaced(connection: Connection): void {
    if (connection === this.#current || connection.calls > 0) return;
    if (this.#open.delete(connection)) connection.client.close();
  }
}

function connect(endpoint: URL, tls: TlsCredentials | undefined): Client {
  const name = tls?.serverName ?? endpoint.hostname.replace(/^\[(.*)\]$/, '$1');
  const isSecured = endpoint.protocol === 'https:';
  const port = endpoint.port || (isSecured ? '443' : '80');
  return new Client(
    `${endpoint.hostname}:${port}`,
    isSecured ? secured(name, tls) : credentials.createInsecure(),
    {
      // A short back-off reconnects quickly to a restarted member.
      'grpc.initial_reconnect_backoff_ms': 20,
      'grpc.min_reconnect_backoff_ms': 20,
      'grpc.max_reconnect_backoff_ms': 500,
      // TLS does not allow an IP address as the server name, which grpc-js would otherwise send.
      ...(isSecured ? { 'grpc.ssl_target_name_override': isIP(name) ? 'localhost' : name } : {}),
    },
  );
}

function secured(name: string, tls: TlsCredentials | undefined): ChannelCredentials {
  const bytes = (pem: string | undefined): Buffer | null =>
    pem === undefined ? null : Buffer.from(pem);
  return credentials.createSsl(bytes(tls?.authorities), bytes(tls?.key), bytes(tls?.certificate), {
    checkServerIdentity: (_greeted, { raw }) => identityProblem(name, raw),
  });
}
