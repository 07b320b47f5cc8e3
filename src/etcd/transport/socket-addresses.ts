import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

/** `address:port` of both ends, for log lines and traces. */
export type SocketAddresses = {
  readonly local: string | undefined;
  readonly remote: string | undefined;
};

const bridged = new WeakMap<Duplex, SocketAddresses>();

/** Gives a stream within this process the addresses of the connection that it stands for. */
export function inheritAddresses(stream: Duplex, ends: SocketAddresses): void {
  bridged.set(stream, ends);
}

/**
 * A stream that is not a socket has the addresses that `inheritAddresses` gave it, if any. The
 * addresses of a closed socket may be undefined.
 */
export function socketAddresses(socket: Duplex): SocketAddresses {
  if (!(socket instanceof Socket)) {
    return bridged.get(socket) ?? { local: undefined, remote: undefined };
  }
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  return { local: joined(localAddress, localPort), remote: joined(remoteAddress, remotePort) };
}

function joined(given: string | undefined, port: number | undefined): string | undefined {
  if (given === undefined) return undefined;
  const address = plainAddress(given);
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Unwraps the mapped address that an IPv4 client has on an IPv6 socket. */
export function plainAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
