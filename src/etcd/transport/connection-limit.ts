import type { Socket } from 'node:net';
import type { Log } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import { Ledger } from '../scheduling/ledger.ts';
import type { Sharing } from '../scheduling/sharing.ts';
import { type Client, clientOf } from '../telemetry/calls/client.ts';
import type { Endings } from '../telemetry/calls/endings.ts';
import { closeWithReason } from './close-connection.ts';
import { socketAddresses } from './socket-addresses.ts';

/**
 * Limits client connections across all ports, so that they fit into memory and leave file
 * descriptors for the log, the store and peers. A connection over the limit gets one of a few spare
 * slots, in which only a probe is served. If it is not a probe it is closed, and client libraries
 * then retry or choose another member.
 */
export class ConnectionLimit {
  readonly #max: number;
  readonly #sharing: Sharing;
  readonly #log: Log;
  /** Each connection within the limit counts as 1. */
  readonly #slots = new Ledger();
  /** The connections in spare slots, oldest first, each with its kind of port and its host. */
  readonly #spare = new Map<Socket, string>();
  /** The sockets of each address. All connections to a Unix socket have the same address. */
  readonly #byAddress = new Map<string, Set<Socket>>();
  #refused = 0;
  #toldMs = Number.NEGATIVE_INFINITY;

  constructor(max: number, sharing: Sharing, log: Log) {
    this.#max = max;
    this.#sharing = sharing;
    this.#log = log;
    sharing.memory.closeConnection = (client) => this.#close(client);
  }

  get endings(): Endings {
    return this.#sharing.endings;
  }

  /** Gives the socket a slot until it closes. Returns false if it got only a spare slot. */
  admit(socket: Socket, port: 'client' | 'probe', isTls: boolean): boolean {
    const { memory } = this.#sharing;
    const client = clientOf(undefined, socketAddresses(socket).remote);
    const bytes = limits.openBytes[isTls ? 'tlsConnection' : 'connection'];
    const hasDescriptor = this.#freeDescriptor(client);
    const isAdmitted = hasDescriptor && memory.open(client, bytes);
    if (isAdmitted) {
      this.#slots.add(client, 1);
    } else {
      this.#logRefusal(hasDescriptor ? 'memory' : 'file descriptor', client.name);
      this.#takeSpare(socket, `${port} ${client.name}`);
    }
    const sockets = this.#byAddress.get(client.address) ?? new Set();
    this.#byAddress.set(client.address, sockets.add(socket));
    socket.once('close', () => {
      sockets.delete(socket);
      if (sockets.size === 0) this.#byAddress.delete(client.address);
      if (!isAdmitted) return void this.#spare.delete(socket);
      this.#slots.add(client, -1);
      memory.close(client, bytes);
    });
    return isAdmitted;
  }

  /**
   * Returns whether a descriptor is free for this client. At the limit, a host that has four times
   * as many connections as the client's host loses its newest connection to make room.
   */
  #freeDescriptor(client: Client): boolean {
    const slots = this.#slots;
    if (slots.bytes - slots.leavingBytes < this.#max) return true;
    const largest = slots.largest();
    if (largest === undefined || 4 * (slots.hostBytes(client) + 1) > largest.hostBytes)
      return false;
    slots.markLeaving(largest.client);
    this.#logRefusal('file descriptor', largest.client.name);
    this.#sharing.endings.report('connection-displaced', { remote: largest.client.address });
    this.#close(largest.client);
    return true;
  }

  /**
   * A new connection always gets a spare slot. If all are taken, the owner of the most slots loses
   * its oldest connection.
   */
  #takeSpare(socket: Socket, owner: string): void {
    const spare = this.#spare.set(socket, owner);
    if (spare.size <= limits.probeConnectionsSpare) return;
    const byOwner = Map.groupBy(spare.keys(), (other) => spare.get(other));
    const oldest = [...byOwner.values()].sort((a, b) => b.length - a.length)[0]?.[0] as Socket;
    spare.delete(oldest);
    closeWithReason(this.#sharing.endings, oldest, 'connection-limit');
  }

  #close({ address }: Client): void {
    for (const socket of this.#byAddress.get(address) ?? []) socket.destroy();
  }

  #logRefusal(limit: 'file descriptor' | 'memory', client: string): void {
    this.#refused += 1;
    const nowMs = this.#sharing.clock.monotonicMs();
    if (nowMs - this.#toldMs < limits.connectionsRefusedMs) return;
    this.#log.warn(`connections are refused: the ${limit} limit leaves room for no more`, {
      open: this.#slots.bytes,
      refused: this.#refused,
      client,
    });
    this.#toldMs = nowMs;
    this.#refused = 0;
  }
}

/**
 * Returns the descriptor limit minus the member's own reserve, as etcd computes it. Throws with
 * etcd's message if nothing is left.
 */
export function clientConnectionsMax(descriptorsMax: number | undefined): number {
  if (descriptorsMax === undefined) return Number.POSITIVE_INFINITY;
  const max = descriptorsMax - limits.descriptorsReserved;
  if (max > 0) return max;
  const words = 'file descriptor limit of etcd process is too low; please set higher';
  throw new Error(`${words}: it is ${descriptorsMax}, recommended is 65536`);
}
