import type { Duplex } from 'node:stream';
import type { LogFields } from '../../base/log.ts';
import type { EndingReason } from '../telemetry/calls/ending-reasons.ts';
import type { Endings } from '../telemetry/calls/endings.ts';
import { socketAddresses } from './socket-addresses.ts';

/** Closes a connection by the member's choice, and reports why unless it is closed already. */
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

/** Closes a connection at its first error. Only a timeout comes from this side: TCP gave up. */
export function closeOnError(endings: Endings, socket: Duplex): void {
  // A socket that has failed no longer knows its address.
  const { remote } = socketAddresses(socket);
  socket.on('error', ({ code }: NodeJS.ErrnoException) => {
    if (code === 'ETIMEDOUT') endings.report('host-vanished', { remote });
    socket.destroy();
  });
}
