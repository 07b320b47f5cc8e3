import { type ClientTls, grpcTlsContext } from '../../base/net/grpc-client.ts';
import { Channel, keepAliveMsMin } from '../../client/channel.ts';
import { isSameTls, type TlsCredentials } from './member-credentials.ts';

/** As long as a member waits for the answer to its own ping, so that a busy one is not cut off. */
const PING_TIMEOUT_MS = 20_000;

type Connection = {
  readonly tls: TlsCredentials | undefined;
  readonly channel: Channel;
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

  /** Returns a channel for one call; `done` must be called when it ends. Throws on invalid PEM. */
  forCall(): { readonly channel: Channel; readonly done: () => void } {
    const connection = this.#connection();
    connection.calls += 1;
    const done = (): void => {
      connection.calls -= 1;
      this.#closeIfReplaced(connection);
    };
    return { channel: connection.channel, done };
  }

  close(): void {
    for (const { channel } of this.#open) channel.close();
    this.#open.clear();
  }

  #connection(): Connection {
    const tls = this.#endpoint.protocol === 'https:' ? this.#tls() : undefined;
    const before = this.#current;
    if (before !== undefined && isSameTls(before.tls, tls)) return before;
    const current = { tls, channel: connect(this.#endpoint, tls), calls: 0 };
    this.#current = current;
    this.#open.add(current);
    if (before !== undefined) this.#closeIfReplaced(before);
    return current;
  }

  #closeIfReplaced(connection: Connection): void {
    if (connection === this.#current || connection.calls > 0) return;
    if (this.#open.delete(connection)) connection.channel.close();
  }
}

/** Members run beside the operator, so no proxy is asked. */
function connect({ protocol, hostname, port }: URL, tls: TlsCredentials | undefined): Channel {
  const isSecured = protocol === 'https:';
  const target = `${hostname}:${port || (isSecured ? '443' : '80')}`;
  return new Channel(
    { target, tls: isSecured ? secured(tls) : undefined, isDirect: true },
    {
      // A short back-off reconnects quickly to a restarted member.
      'grpc.initial_reconnect_backoff_ms': 20,
      'grpc.min_reconnect_backoff_ms': 20,
      'grpc.max_reconnect_backoff_ms': 500,
      // Pings find a connection whose other end is gone without a word, as after a node's loss.
      // They go out only while a call is open: etcd takes no others.
      'grpc.keepalive_time_ms': keepAliveMsMin,
      'grpc.keepalive_timeout_ms': PING_TIMEOUT_MS,
    },
  );
}

function secured(tls: TlsCredentials | undefined): ClientTls {
  const [certificate, key, caBundle] = [tls?.certificate, tls?.key, tls?.caBundle].map((pem) =>
    pem === undefined ? undefined : Buffer.from(pem),
  );
  const context = grpcTlsContext({ certificate, key, authorities: caBundle });
  return { context, serverName: tls?.serverName };
}
