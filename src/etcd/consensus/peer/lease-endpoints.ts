import type { IncomingMessage, ServerResponse } from 'node:http';
import { EtcdError } from '../../../proto/errors.ts';
import {
  decodeLeaseKeepAliveRequest,
  encodeLeaseKeepAliveResponse,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  decodeLeaseInternalRequest,
  encodeLeaseInternalResponse,
} from '../../../proto/generated/leasepb.ts';
import { limits } from '../../config/limits.ts';
import type { PeerEndpointContext } from './endpoint.ts';
import { BodyTooLarge, readBody, sendError, sendResponse } from './http-responses.ts';
import { unprefixedMessage } from './member-endpoints.ts';

/** The lessor's error messages, which have no prefix. */
const leaseNotFound = 'lease not found';
const notPrimaryLessor = 'not a primary lessor';
const applyTooSlow = 'waiting for node to catch up its applied index has timed out';

/** POST /leases: a follower forwards a lease renewal to the leader. */
export async function serveLeaseRenewal(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  const body = await readLeaseRequest(request, response);
  if (body === undefined) return;
  const id = parse(() => decodeLeaseKeepAliveRequest(body).ID);
  if (id === undefined) return sendError(response, 400, 'error unmarshalling request');
  try {
    const ttl = await context.handlers.renewLease(id);
    const encoded = encodeLeaseKeepAliveResponse({ ID: id, TTL: ttl });
    sendResponse(response, 200, 'application/protobuf', encoded);
  } catch (error) {
    answerLeaseError(response, error, 400);
  }
}

/** POST /leases/internal: a follower asks for the remaining time of a lease. */
export async function serveLeaseTimeToLive(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  const body = await readLeaseRequest(request, response);
  if (body === undefined) return;
  const asked = parse(() => decodeLeaseInternalRequest(body).LeaseTimeToLiveRequest);
  if (asked === undefined) return sendError(response, 400, 'error unmarshalling request');
  try {
    const found = await context.handlers.leaseTimeToLive(asked.ID, asked.keys);
    const encoded = encodeLeaseInternalResponse({
      // etcd 3.5 passes this answer on to its client, and panics if it has no header.
      LeaseTimeToLiveResponse: { ...found, header: found.header ?? {} },
    });
    sendResponse(response, 200, 'application/protobuf', encoded);
  } catch (error) {
    // The lessor may be demoted during the lookup, and an error is better than a wrong TTL.
    answerLeaseError(response, error, 500);
  }
}

async function readLeaseRequest(
  request: IncomingMessage,
  response: ServerResponse,
): Promise<Uint8Array | undefined> {
  if (request.method !== 'POST') {
    sendError(response, 405, 'Method Not Allowed');
    return undefined;
  }
  try {
    return await readBody(request, limits.peerSmallRequestBytesMax);
  } catch (error) {
    response.setHeader('Connection', 'close');
    if (error instanceof BodyTooLarge) sendError(response, 413, 'request body too large');
    else sendError(response, 400, 'error reading body');
    return undefined;
  }
}

function answerLeaseError(response: ServerResponse, error: unknown, otherwise: number): void {
  const name = error instanceof EtcdError ? error.name : '';
  if (name === 'LeaseNotFound') return sendError(response, 404, leaseNotFound);
  if (name === 'NotPrimaryLessor') return sendError(response, otherwise, notPrimaryLessor);
  if (name === 'TimeoutWaitAppliedIndex') return sendError(response, 408, applyTooSlow);
  sendError(response, otherwise, unprefixedMessage(error));
}

function parse<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
