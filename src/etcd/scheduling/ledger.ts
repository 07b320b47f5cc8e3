import { type Client, hostOf } from '../telemetry/calls/client.ts';

type ConnectionRow = { readonly client: Client; bytes: number };
type HostRow = { bytes: number; readonly connections: Map<string, ConnectionRow> };

/** The largest connection of the host that holds the most memory. In a tie, the newest wins. */
export type LargestConsumer = Readonly<ConnectionRow> & { readonly hostBytes: number };

/** Tracks the usage of one kind of memory by host and by connection. */
export class Ledger {
  bytes = 0;
  /** The part of `bytes` whose connections are being closed. It is in no host's row. */
  leavingBytes = 0;
  readonly #hosts = new Map<string, HostRow>();
  readonly #leaving = new Map<string, number>();

  /** Adds to the client's usage. A negative `bytes` releases memory. */
  add(client: Client, bytes: number): void {
    this.bytes += bytes;
    const leftBytes = bytes < 0 ? Math.min(-bytes, this.#leaving.get(client.address) ?? 0) : 0;
    if (leftBytes > 0) this.#addLeaving(client, -leftBytes);
    this.#addToRows(client, bytes + leftBytes);
  }

  hostBytes(client: Client): number {
    return this.#hosts.get(hostOf(client))?.bytes ?? 0;
  }

  connectionBytes(client: Client): number {
    return this.#hosts.get(hostOf(client))?.connections.get(client.address)?.bytes ?? 0;
  }

  isLeaving({ address }: Client): boolean {
    return this.#leaving.has(address);
  }

  /**
   * Whether the client stays within its fair share of `dividedBytes` if it takes `bytes` more. That
   * is so if its host holds at most an equal part of `dividedBytes`, or if its connection holds at
   * most an equal part of the host's part. The parts are divided only among the hosts and
   * connections that hold memory.
   */
  isWithinShare(client: Client, bytes: number, dividedBytes: number): boolean {
    const host = this.#hosts.get(hostOf(client));
    if (host === undefined) return bytes <= dividedBytes / (this.#hosts.size + 1);
    const shareBytes = dividedBytes / this.#hosts.size;
    if (host.bytes + bytes <= shareBytes) return true;
    const own = host.connections.get(client.address);
    if (own === undefined) return bytes <= shareBytes / (host.connections.size + 1);
    return own.bytes + bytes <= shareBytes / host.connections.size;
  }

  largest(): LargestConsumer | undefined {
    const host = largestOf(this.#hosts.values());
    if (host === undefined) return undefined;
    return { ...(largestOf(host.connections.values()) as ConnectionRow), hostBytes: host.bytes };
  }

  /**
   * Sets aside the bytes of a connection that is being closed. Their owners release them a little
   * later.
   */
  markLeaving(client: Client): void {
    const bytes = this.connectionBytes(client);
    this.#addToRows(client, -bytes);
    this.#addLeaving(client, bytes);
  }

  #addToRows(client: Client, bytes: number): void {
    const name = hostOf(client);
    const host: HostRow = this.#hosts.get(name) ?? { bytes: 0, connections: new Map() };
    const connection = host.connections.get(client.address) ?? { client, bytes: 0 };
    if (host.bytes === 0) this.#hosts.set(name, host);
    if (connection.bytes === 0) host.connections.set(client.address, connection);
    host.bytes += bytes;
    connection.bytes += bytes;
    if (connection.bytes === 0) host.connections.delete(client.address);
    if (host.bytes === 0) this.#hosts.delete(name);
  }

  #addLeaving({ address }: Client, bytes: number): void {
    const sum = (this.#leaving.get(address) ?? 0) + bytes;
    this.leavingBytes += bytes;
    if (sum === 0) this.#leaving.delete(address);
    else this.#leaving.set(address, sum);
  }
}

function largestOf<Row extends { readonly bytes: number }>(rows: Iterable<Row>): Row | undefined {
  let largest: Row | undefined;
  for (const row of rows) if (largest === undefined || row.bytes >= largest.bytes) largest = row;
  return largest;
}
