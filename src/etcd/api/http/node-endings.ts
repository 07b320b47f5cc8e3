import type { Server } from 'node:http';
import type { Duplex } from 'node:stream';
import type { EndingReason } from '../../telemetry/calls/ending-reasons.ts';
import { socketAddresses } from '../../transport/socket-addresses.ts';
import type { HttpServerOptions } from './http-options.ts';

/**
 * Reports the connections that Node's HTTP server and Fastify close. This code only observes. It
 * relies on Fastify's own `clientError` listener to answer the client, because Node stops answering
 * by itself as soon as that event has any listener.
 */
export function reportNodeEndings(server: Server, { endings, health }: HttpServerOptions): void {
  server.on('request', ({ socket }, { shouldKeepAlive }) => {
    if (shouldKeepAlive || !health.isLeaving()) return;
    endings.report('draining', { remote: socketAddresses(socket).remote });
  });
  server.prependListener('clientError', (error: NodeJS.ErrnoException, socket: Duplex) => {
    const reason = reasonOf(error.code ?? '');
    if (reason === undefined || socket.destroyed) return;
    endings.report(reason, { remote: socketAddresses(socket).remote, error });
  });
  server.prependListener('connection', (socket: Duplex) => {
    // The only timeout that is set on a socket is the idle timeout between two requests.
    socket.on('timeout', () => {
      endings.report('idle-connection', { remote: socketAddresses(socket).remote });
    });
  });
}

function reasonOf(code: string): EndingReason | undefined {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return 'silent-connection';
  if (code === 'HPE_HEADER_OVERFLOW') return 'request-too-large';
  // The client disconnected in the middle of a request.
  if (code === 'HPE_INVALID_EOF_STATE') return undefined;
  return code.startsWith('HPE_') ? 'protocol-error' : undefined;
}
