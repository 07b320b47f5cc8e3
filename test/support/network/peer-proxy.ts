/**
 * A network between members that can be partitioned and delayed. Every member advertises its
 * proxy's port as its peer URL, and the proxy identifies the dialing member from a connection's
 * first request.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';

/** Both ends of a member's peer port: what is advertised, and where the member listens. */
export type ProxiedPort = { readonly advertised: number; readonly real: number };

type Connection = {
  readonly to: number;
  /** The dialing member's id in hex; undefined until its first request. */
  from: string | undefined;
  readonly sockets: readonly [Socket, Socket];
  /** Bytes received and not yet delivered, per socket, in order. */
  readonly held: [Chunk[], Chunk[]];
};

type Chunk = { readonly bytes: Buffer; isDue: boolean };

const senderHeader = /^x-server-from: *([0-9a-f]+)\r$/im;

export class PeerNetwork {
  readonly #servers: Server[] = [];
  readonly #connections = new Set<Connection>();
  /** Maps a member id in hex to its real port, as registered with `knows`. */
  readonly #portOfMember = new Map<string, number>();
  readonly #isolated = new Set<number>();
  /** Links that are cut in one direction, as `SENDER>RECEIVER` by real ports. */
  readonly #cutLinks = new Set<string>();
  /** Draws the delay of each chunk. Later chunks wait behind it, as in TCP. */
  delayMs: (() => number) | undefined;

  async listen({ advertised, real }: ProxiedPort): Promise<void> {
    const server = createServer((socket) => this.#accept(socket, real));
    this.#servers.push(server);
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(advertised, '127.0.0.1', resolve);
    });
  }

  /** Registers the id that a member sends in its requests. */
  knows(memberId: bigint, { real }: ProxiedPort): void {
    this.#portOfMember.set(memberId.toString(16), real);
  }

  /** Nothing from or to this member gets through any more; connections stay open, as on a real cut. */
  isolate({ real }: ProxiedPort): void {
    this.#isolated.add(real);
  }

  /** Cuts one direction of the link between two members. */
  cut(sender: ProxiedPort, receiver: ProxiedPort): void {
    this.#cutLinks.add(`${sender.real}>${receiver.real}`);
  }

  /** What was held back is delivered, late, as TCP does. */
  heal(): void {
    this.#isolated.clear();
    this.#cutLinks.clear();
    for (const connection of this.#connections) {
      for (const end of [0, 1] as const) this.#deliver(connection, end);
    }
  }

  async close(): Promise<void> {
    for (const { sockets } of this.#connections) for (const socket of sockets) socket.destroy();
    await Promise.all(
      this.#servers.map((server) => new Promise((resolve) => server.close(resolve))),
    );
  }

  #accept(socket: Socket, real: number): void {
    const sockets: [Socket, Socket] = [socket, connect(real, '127.0.0.1')];
    const connection: Connection = { to: real, from: undefined, sockets, held: [[], []] };
    this.#connections.add(connection);
    for (const end of [0, 1] as const) {
      const [own, other] = end === 0 ? sockets : [sockets[1], sockets[0]];
      own.setNoDelay(true);
      own.on('data', (bytes: Buffer) => {
        if (end === 0) this.#learnSender(connection, bytes);
        const chunk = { bytes, isDue: false };
        connection.held[end].push(chunk);
        const arrive = (): void => {
          chunk.isDue = true;
          this.#deliver(connection, end);
        };
        if (this.delayMs === undefined) arrive();
        else setTimeout(arrive, this.delayMs());
      });
      own.on('error', () => {});
      own.on('close', () => {
        this.#connections.delete(connection);
        other.destroy();
      });
    }
  }

  #learnSender(connection: Connection, bytes: Buffer): void {
    if (connection.from !== undefined) return;
    const found = senderHeader.exec(bytes.toString('latin1'));
    connection.from = found?.[1];
  }

  #deliver(connection: Connection, end: 0 | 1): void {
    if (this.#isCut(connection, end)) return;
    const held = connection.held[end];
    const early = held.findIndex(({ isDue }) => !isDue);
    const due = held.splice(0, early === -1 ? held.length : early).map(({ bytes }) => bytes);
    if (due.length > 0) connection.sockets[end === 0 ? 1 : 0].write(Buffer.concat(due));
  }

  #isCut({ from, to }: Connection, end: 0 | 1): boolean {
    // The id may have been seen before the test registered it.
    const dialler = this.#portOfMember.get(from ?? '');
    if (this.#cutLinks.has(end === 0 ? `${dialler}>${to}` : `${to}>${dialler}`)) return true;
    return this.#isolated.has(to) || (dialler !== undefined && this.#isolated.has(dialler));
  }
}
