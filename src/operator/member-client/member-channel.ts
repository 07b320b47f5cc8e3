import type { Client } from '@grpc/grpc-js';
import { type ClientTls, grpcClient, grpcTlsContext } from '../../base/net/grpc-client.ts';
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

/** Members run beside the operator, so no proxy is asked. */
function connect({ protocol, hostname, port }: URL, tls: TlsCredentials | undefined): Client {
  const isSecured = protocol === 'https:';
  const target = `${hostname}:${port || (isSecured ? '443' : '80')}`;
  return grpcClient(
    { target, tls: isSecured ? secured(tls) : undefined, isDirect: true },
    {
      // A short back-off reconnects quickly to a restarted member.
      'grpc.initial_reconnect_backoff_ms': 20,
      'grpc.min_reconnect_backoff_ms': 20,
      'grpc.max_reconnect_backoff_ms': 500,
    },
  );
}

function secured(tls: TlsCredentials | undefined): ClientTls {
  const [certificate, key, authorities] = [tls?.certificate, tls?.key, tls?.authorities].map(
    (pem) => (pem === undefined ? undefined : Buffer.from(pem)),
  );
  const context = grpcTlsContext({ certificate, key, authorities });
  return { context, serverName: tls?.serverName };
}
