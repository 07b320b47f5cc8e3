import type { Socket } from 'node:net';
import type { Clock } from '../../base/clock.ts';
import type { Endings } from '../telemetry/calls/endings.ts';
import { closeWithReason } from './close-connection.ts';

const probeRequest = /^(GET|HEAD) \/(health|livez|readyz|metrics|version)\b/;
/** A client that waits for the server to speak first must soon learn that it was refused. */
const requestTimeoutMs = 2_000;

/**
 * Serves a connection over the limit if it begins with a probe or a scrape. Otherwise closes it.
 */
export function serveOnlyProbe(
  socket: Socket,
  clock: Clock,
  http1: (socket: Socket) => Promise<void> | void,
  endings: Endings,
): void {
  const refuse = (): void => closeWithReason(endings, socket, 'connection-limit');
  const stopTimer = clock.every(requestTimeoutMs, refuse);
  socket.once('close', stopTimer);
  socket.once('data', (chunk: Buffer) => {
    stopTimer();
    if (!probeRequest.test(chunk.toString('latin1', 0, 16))) return refuse();
    socket.pause();
    socket.unshift(chunk);
    Promise.resolve(http1(socket)).then(
      () => socket.resume(),
      () => socket.destroy(),
    );
  });
}
