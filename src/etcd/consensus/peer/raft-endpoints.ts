import type { IncomingMessage, ServerResponse } from 'node:http';
import { messageOf } from '../../../base/text/error-text.ts';
import { decodeMessage, type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { formatId, maybeParseId } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import type { PeerEndpointContext } from './endpoint.ts';
import { readBody, sendError, sendMethodNotAllowed } from './http-responses.ts';
import { findIncompatibility, header, readSender, unchunkedHeader } from './peer-headers.ts';
import { type IncomingSnapshot, isSnapshot, receiveSnapshotHead } from './snapshot-transfer.ts';

/** POST /raft: one message; answered after raft has taken it. */
export async function serveMessage(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (!admit(request, response, context)) return;
  let body: Uint8Array;
  try {
    body = await readBody(request, limits.peerPostBytesMax);
  } catch {
    return sendError(response, 400, 'error reading raft message');
  }
  let message: Message;
  try {
    message = decodeMessage(body);
  } catch {
    return sendError(response, 400, 'error unmarshalling raft message');
  }
  context.metrics.receivedBytes(message.from, body.length);
  // A MsgSnap is valid only together with its database, which POST /raft does not carry.
  const refused = message.type === MessageType.MsgSnap || context.handlers.step(message) !== 'ok';
  if (refused) {
    // Go answers and hangs up. 403 would make the sender believe it was removed and stop.
    context.metrics.receiveFailed(message.from);
    response.setHeader('Connection', 'close');
    return sendError(response, 500, 'error processing raft message');
  }
  response.writeHead(204);
  response.end();
}

/** POST /raft/snapshot: answered after the database is stored and the message stepped. */
export async function serveSnapshot(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (!admit(request, response, context)) return;
  const startedMs = context.clock.monotonicMs();
  // Close the connection afterwards: a refusal leaves most of a large body unread.
  response.setHeader('Connection', 'close');
  let incoming: IncomingSnapshot;
  try {
    incoming = await receiveSnapshotHead(request as AsyncIterable<Buffer>);
  } catch (error) {
    return sendError(response, 400, `failed to decode raft message (${messageOf(error)})`);
  }
  const { message, database } = incoming;
  if (!isSnapshot(message)) return sendError(response, 400, 'wrong raft message type');
  context.metrics.snapshotReceive(message.from, { kind: 'started' });
  const fields = {
    'remote-snapshot-sender-id': formatId(message.from),
    index: message.snapshot?.metadata?.index,
  };
  context.log.info('receiving database snapshot', fields);
  try {
    await context.handlers.receiveSnapshot(message, counted(message.from, database, context));
  } catch (error) {
    context.metrics.snapshotReceive(message.from, { kind: 'failed' });
    context.log.warn('failed to receive database snapshot', { ...fields, error });
    return sendError(response, 500, `failed to save KV snapshot (${messageOf(error)})`);
  }
  const seconds = (context.clock.monotonicMs() - startedMs) / 1_000;
  context.metrics.snapshotReceive(message.from, { kind: 'succeeded', seconds });
  response.writeHead(204);
  response.end();
}

/** GET /raft/stream/<kind>/<from>: the answer's body carries our messages to that member. */
export function serveStream(
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): void {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  const { identity } = context;
  response.setHeader('X-Server-Version', identity.serverVersion);
  response.setHeader('X-Etcd-Cluster-Id', formatId(identity.clusterId));
  const incompatibility = findIncompatibility(request.headers, identity);
  if (incompatibility !== undefined) return refuse(request, response, context, incompatibility);
  const parts = /^\/raft\/stream\/(message|msgapp)\/([^/]*)$/.exec(path);
  if (parts === null) return sendError(response, 404, 'invalid path');
  const from = maybeParseId(parts[2] as string);
  if (from === undefined) return sendError(response, 404, 'invalid from');
  if (context.isRemoved(from)) return refuse(request, response, context, 'removed member');
  if (!context.isPeer(from)) return refuseUnknown(from, request, response, context);
  if (header(request.headers, 'x-raft-to') !== formatId(identity.memberId)) {
    return refuse(request, response, context, 'to field mismatch');
  }
  if (header(request.headers, unchunkedHeader) !== '') {
    response.removeHeader('Transfer-Encoding');
    response.setHeader('Connection', 'close');
  }
  response.writeHead(200);
  response.flushHeaders();
  const kind = parts[1] === 'message' ? 'message' : 'msgapp';
  context.attach(from, kind, response);
}

function refuseUnknown(
  from: bigint,
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): void {
  const urls = header(request.headers, 'x-peerurls');
  if (urls !== '') context.heardFrom({ id: from, peerUrls: urls.split(',') });
  refuse(request, response, context, 'error sender not found');
}

/** The reasons to refuse a stream, each with its response and etcd's log message. */
const refusals = {
  'incompatible version': [412, 'failed version compatibility check'],
  'cluster ID mismatch': [412, 'request cluster ID mismatch'],
  'first revision mismatch': [412, 'request first revision mismatch'],
  'a replica needs peers of etcd-ts 0.8 or later': [412, 'refused a peer that cannot be a replica'],
  'to field mismatch': [412, 'ignored streaming request; ID mismatch'],
  'removed member': [410, 'rejected stream from remote peer because it was removed'],
  'error sender not found': [404, 'failed to find remote peer in cluster'],
} as const;

function refuse(
  { headers }: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
  reason: keyof typeof refusals,
): void {
  const [status, message] = refusals[reason];
  const from = header(headers, 'x-server-from');
  context.refusals.tell(message, from, reason, {
    'local-member-id': formatId(context.identity.memberId),
    'local-member-cluster-id': formatId(context.identity.clusterId),
    'remote-peer-id-from': from,
    'remote-peer-cluster-id': header(headers, 'x-etcd-cluster-id'),
    'remote-peer-server-version': header(headers, 'x-server-version'),
  });
  sendError(response, status, reason);
}

/** Checks method, version and cluster in Go's order, and remembers the sender. */
function admit(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): boolean {
  if (request.method !== 'POST') {
    sendMethodNotAllowed(response, 'POST');
    return false;
  }
  response.setHeader('X-Etcd-Cluster-Id', formatId(context.identity.clusterId));
  const incompatibility = findIncompatibility(request.headers, context.identity);
  if (incompatibility !== undefined) {
    refuse(request, response, context, incompatibility);
    return false;
  }
  const sender = readSender(request.headers);
  if (sender !== undefined) context.heardFrom(sender);
  return true;
}

async function* counted(
  from: bigint,
  chunks: AsyncIterable<Uint8Array>,
  context: PeerEndpointContext,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const chunk of chunks) {
    context.metrics.receivedBytes(from, chunk.length);
    yield chunk;
  }
}
