import type { TLSSocket } from 'node:tls';
import type { RefusalLog } from './refusal-log.ts';
import { reasonOf } from './refusal-log.ts';

/** Failures in these system calls precede TLS; an unreachable member is logged elsewhere. */
const beforeTls: ReadonlySet<string | undefined> = new Set(['connect', 'getaddrinfo']);

const hungUp =
  'the other side closed the connection right after the handshake: it may refuse the certificate of ' +
  'this member, which its log then says';

/**
 * Logs why an outgoing TLS connection failed. A server that rejects our certificate completes the
 * handshake and then hangs up, so only its own log has the reason.
 */
export function logFailedDial(socket: TLSSocket, to: string, refusals: RefusalLog): void {
  let isSecured = false;
  const tell = (reason: string): void => {
    if (socket.bytesRead > 0) return;
    refusals.tell('failed to connect to a member over TLS', to, reason, { 'remote-addr': to });
  };
  socket.once('secureConnect', () => {
    isSecured = true;
  });
  socket.once('end', () => {
    if (isSecured) tell(hungUp);
  });
  socket.once('error', (error: NodeJS.ErrnoException) => {
    // A request that this side has given up says nothing about TLS.
    if (beforeTls.has(error.syscall) || error.code === 'ABORT_ERR') return;
    tell(isSecured && error.code === 'ECONNRESET' ? hungUp : reasonOf(error));
  });
}
