import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.ts';
import { limits } from '../config/limits.ts';
import { Endings } from '../telemetry/calls/endings.ts';
import { closeWithReason } from './close-connection.ts';

/** The first byte of every TLS connection: a handshake record. */
export const tlsHandshake = 0x16;

/**
 * Routes a connection to the plain or the TLS handler by its first byte, without consuming that
 * byte. A silent connection times out.
 */
export function routeByFirstByte(
  socket: Socket,
  clock: Clock,
  to: { readonly secured: () => void; readonly plain: () => void },
  endings = new Endings(),
): void {
  const decided = new AbortController();
  socket.once('close', () => decided.abort());
  clock.after(limits.firstBytesTimeoutMs, decided.signal).then(
    () => closeWithReason(endings, socket, 'silent-connection'),
    () => {},
  );
  socket.once('data', (chunk: Buffer) => {
    decided.abort();
    socket.pause();
    socket.unshift(chunk);
    if (chunk[0] === tlsHandshake) return to.secured();
    to.plain();
    socket.resume();
  });
}
