import { status } from '@grpc/grpc-js';
import { type ClientTls, grpcTlsContext } from '../../base/net/grpc-client.ts';
import { ownUserAgent } from '../../base/reports/client-summary.ts';
import { Channel, keepAliveMsMin } from '../../client/channel.ts';
import { isSameTls, type TlsCredentials } from './member-credentials.ts';

/**
 * This equals a member's timeout for its own pings, so that a busy member is not cut off.
 */
const PING_TIMEOUT_MS = 20_000;

type Connection = {
  readonly tls: TlsCredentials | undefined;
  readonly channel: Channel;
  calls: number;
};

/** The members of a cluster share one TLS context, because each costs time and memory. */
export class TlsContexts {
  #last: { readonly text: string; readonly context: ClientTls['context'] } | undefined;

  for(tls: TlsCredentials | undefined): ClientTls {
    const pems = [tls?.certificate, tls?.key, tls?.caBundle];
    const text = JSON.stringify(pems);
    if (this.#last?.text !== text) {
      const [certificate, key, authorities] = pems.map((pem) =>
        pem === undefined ? undefined : Buffer.from(pem),
      );
      this.#last = { text, context: grpcTlsContext({ certificate, key, authorities }) };
    }
    return { context: this.#last.context, serverName: tls?.serverName };
  }
}

/**
 * The connection to one member. New certificates open a new connection for all later calls. Calls
 * in flight finish on the old connection, which then closes. A connection that has failed is
 * replaced too, because gRPC would keep redialing by itself, and refuse calls in between.
 */
export class MemberChannel {
  readonly #endpoint: URL;
  readonly #tls: () => TlsCredentials | undefined;
  readonly #contexts: TlsContexts;
  readonly #open = new Set<Connection>();
  #current: Connection | undefined;

  constructor(
    endpoint: string,
    tls: () => TlsCredentials | undefined,
    contexts = new TlsContexts(),
  ) {
    this.#endpoint = new URL(endpoint);
    this.#tls = tls;
    this.#contexts = contexts;
  }

  /**
   * A channel for one call. Pass the call's status code to `done` when it ends. Throws on invalid
   * PEM.
   */
  forCall(): { readonly channel: Channel; readonly done: (code?: number) => void } {
    const connection = this.#connection();
    connection.calls += 1;
    const done = (code?: number): void => {
      connection.calls -= 1;
      const hasFailed = code === status.UNAVAILABLE && connection.calls === 0;
      if (hasFailed && connection === this.#current) this.#current = undefined;
      this.#closeIfReplaced(connection);
    };
    return { channel: connection.channel, done };
  }

  close(): void {
    for (const { channel } of this.#open) channel.close();
    this.#open.clear();
  }

  #connection(): Connection {
    const isSecured = this.#endpoint.protocol === 'https:';
    const tls = isSecured ? this.#tls() : undefined;
    const before = this.#current;
    if (before !== undefined && isSameTls(before.tls, tls)) return before;
    const channel = connect(this.#endpoint, isSecured ? this.#contexts.for(tls) : undefined);
    const current = { tls, channel, calls: 0 };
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

/** Members run in the operator's own network, so no proxy is used. */
function connect({ hostname, port }: URL, tls: ClientTls | undefined): Channel {
  const target = `${hostname}:${port || (tls ? '443' : '80')}`;
  return new Channel(
    { target, tls, isDirect: true },
    {
      'grpc.enable_channelz': 0,
      'grpc.primary_user_agent': ownUserAgent,
      // Pings detect a connection whose other end has vanished, as after the loss of a node. They
      // are sent only while a call is open, because etcd refuses other pings.
      'grpc.keepalive_time_ms': keepAliveMsMin,
      'grpc.keepalive_timeout_ms': PING_TIMEOUT_MS,
    },
  );
}
