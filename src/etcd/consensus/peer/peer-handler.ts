import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { formatId } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import type { Endings } from '../../telemetry/calls/endings.ts';
import { socketAddresses } from '../../transport/socket-addresses.ts';
import type { Endpoint, PeerEndpointContext } from './endpoint.ts';
import { sendError, sendMethodNotAllowed, sendNotFound, sendResponse } from './http-responses.ts';
import { serveLeaseRenewal, serveLeaseTimeToLive } from './lease-endpoints.ts';
import { serveHashKv, serveMembers, servePromotion, serveUsers } from './member-endpoints.ts';
import { serveMessage, serveSnapshot, serveStream } from './raft-endpoints.ts';

const promotePrefix = '/members/promote/';
const streamPrefix = '/raft/stream/';

const endpoints: ReadonlyMap<string, Endpoint> = new Map<string, Endpoint>([
  ['/raft', serveMessage],
  ['/raft/snapshot', serveSnapshot],
  ['/raft/probing', serveProbe],
  ['/members', serveMembers],
  ['/members/hashkv', serveHashKv],
  ['/members/users', serveUsers],
  ['/version', serveVersion],
  ['/downgrade/enabled', serveDowngradeEnabled],
  ['/serving', serveServing],
  ['/leases', serveLeaseRenewal],
  ['/leases/internal', serveLeaseTimeToLive],
]);

/** Routes a peer's request. Every invalid request gets a response, unless the connection breaks. */
export function handlePeerRequest(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): void {
  const path = (request.url ?? '/').replace(/[?#].*$/, '');
  // An error on either side closes both; the endpoint sees it as a failed read or write.
  response.on('error', () => {});
  void serve(path, request, response, context).catch((error: unknown) => {
    context.log.warn('failed to serve peer request', { path, error });
    if (response.headersSent || response.destroyed) response.destroy();
    else sendError(response, 500, 'Internal Server Error');
  });
}

async function serve(
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  const endpoint = endpoints.get(path);
  if (endpoint !== undefined) return endpoint(request, response, context);
  if (path.startsWith(streamPrefix)) return serveStream(path, request, response, context);
  if (path.startsWith(promotePrefix)) {
    return servePromotion(path.slice(promotePrefix.length), request, response, context);
  }
  sendNotFound(response);
}

function serveVersion(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): void {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  sendResponse(response, 200, 'application/json', context.handlers.versionJson());
}

/** Answers the probe that peers use to measure round trips and compare clocks. */
function serveProbe(
  _request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): void {
  const now = new Date(context.clock.wallMs()).toISOString();
  sendResponse(response, 200, 'text/plain; charset=utf-8', `{"OK":true,"Now":"${now}"}\n`);
}

async function serveServing(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  // A member reports that it is damaged or stopping even without `--drain-when-unhealthy`. So the
  // 404 below also tells the caller that the member has found no damage.
  if (context.handlers.isUnfit()) {
    return sendResponse(response, 503, 'text/plain', 'this member is damaged or stopping\n');
  }
  const json = await context.handlers.servingJson();
  if (json === undefined) sendNotFound(response);
  else sendResponse(response, 200, 'application/json', json);
}

async function serveDowngradeEnabled(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  response.setHeader('X-Etcd-Cluster-Id', formatId(context.identity.clusterId));
  try {
    const enabled = await context.handlers.downgradeEnabled();
    sendResponse(response, 200, 'text/plain', String(enabled));
  } catch (error) {
    sendError(response, 500, `failed linearized read: ${(error as Error).message}`);
  }
}

/** Node's default timeouts would cut long streams and slow snapshots, so we enforce our own. */
export const peerServerOptions = {
  noDelay: true,
  requestTimeout: 0,
  headersTimeout: limits.peerDeadlineMs,
  keepAliveTimeout: limits.peerDeadlineMs,
} as const;

/** Reports why Node's HTTP server closes this connection. It does not close anything itself. */
export function reportServerClose(socket: Socket, endings: Endings): void {
  const { remote } = socketAddresses(socket);
  socket.on('timeout', () => endings.report('peer-idle', { remote }));
  socket.on('error', (error: NodeJS.ErrnoException) => {
    const { code = '' } = error;
    if (code === 'ERR_HTTP_REQUEST_TIMEOUT') endings.report('peer-idle', { remote, error });
    // This code means that the sender disconnected in the middle of a request.
    if (code === 'HPE_INVALID_EOF_STATE') return;
    if (code.startsWith('HPE_')) endings.report('peer-malformed', { remote, error });
  });
}
