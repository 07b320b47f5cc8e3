import type { Duplex } from 'node:stream';
import type { LogFields } from '../../base/log.ts';
import type { EndingReason } from '../telemetry/calls/ending-reasons.ts';
import type { Endings } from '../telemetry/calls/endings.ts';
import { socketAddresses } from './socket-addresses.ts';

/**
 * Closes a connection that the member has decided to end, and reports the reason. Does nothing if
 * the connection is already closed.
 */
export function closeWithReason(
  endings: Endings,
  socket: Duplex,
  reason: EndingReason,
  fields?: LogFields,
): void {
  if (socket.destroyed) return;
  endings.report(reason, { remote: socketAddresses(socket).remote, ...fields });
  socket.destroy();
}

/**
 * Closes a connection at its first error. Only a timeout is reported, because only then did this
 * side end the connection: its TCP stack gave up.
 */
export function closeOnError(endings: Endings, socket: Duplex): void {
  // A socket that has failed no longer knows its address.
  const { remote } = socketAddresses(socket);
  socket.on('error', ({ code }: NodeJS.ErrnoException) => {
    if (code === 'ETIMEDOUT') endings.report('host-vanished', { remote });
    socket.destroy();
  });
}
