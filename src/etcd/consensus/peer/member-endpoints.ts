import type { IncomingMessage, ServerResponse } from 'node:http';
import { utf8Text } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { EtcdError, type EtcdErrorName, etcdMessage } from '../../../proto/errors.ts';
import { formatId, parseBigJson, stringifyBigJson } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import type { Member } from '../../state/membership/member.ts';
import type { PeerEndpointContext } from './endpoint.ts';
import { readBody, sendError, sendMethodNotAllowed, sendResponse } from './http-responses.ts';
import { firstRevisionHeader, header } from './peer-headers.ts';
import type { PeerHashKv } from './transport.ts';

const uint64Max = 0xffff_ffff_ffff_ffffn;

/** GET /members: a joining member learns ids and cluster id here. */
export async function serveMembers(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  const members = await context.handlers.members();
  setClusterId(response, context);
  // These headers are our extension. The first lets a copy of this member detect that it is one.
  // The others tell a starting member whether there was ever a leader and whether its data matches.
  response.setHeader('X-Server-From', formatId(context.identity.memberId));
  response.setHeader('X-Raft-Log-Term', context.handlers.logTerm());
  for (const [name, value] of Object.entries(firstRevisionHeader(context.identity))) {
    if (value !== undefined) response.setHeader(name, value);
  }
  sendResponse(response, 200, 'application/json', membersJson(members));
}

/**
 * POST /members/promote/<decimal id>: a follower forwards its client's MemberPromote to the leader.
 */
export async function servePromotion(
  idText: string,
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (request.method !== 'POST') return sendMethodNotAllowed(response, 'POST');
  setClusterId(response, context);
  const id = /^[0-9]{1,20}$/.test(idText) ? BigInt(idText) : undefined;
  if (id === undefined || id > uint64Max) {
    return sendError(response, 404, `member ${idText} not found in cluster`);
  }
  try {
    const members = await context.handlers.promoteMember(id, request.headers.authorization);
    sendResponse(response, 200, 'application/json', membersJson(members));
  } catch (error) {
    const refusal = promotionRefusal(error);
    if (refusal !== undefined) return sendError(response, refusal.status, refusal.text);
    context.log.warn('failed to promote a member', { id: formatId(id), error });
    const body = '{"message":"Internal Server Error"}';
    sendResponse(response, 500, 'application/json', body);
  }
}

/** GET /members/hashkv, with a body: corruption checks use it to compare members. */
export async function serveHashKv(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): Promise<void> {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  if (isForOtherCluster(request, context)) return sendError(response, 412, 'cluster ID mismatch');
  let body: Uint8Array;
  try {
    body = await readBody(request, limits.peerSmallRequestBytesMax);
  } catch {
    return sendError(response, 400, 'error reading body');
  }
  const revision = readRevision(body);
  if (revision === undefined) return sendError(response, 400, 'error unmarshalling request');
  const leaving = new AbortController();
  response.once('close', () => leaving.abort());
  let hashed: PeerHashKv;
  try {
    hashed = await context.handlers.hashKv(revision, leaving.signal);
  } catch (error) {
    return sendError(response, 400, unprefixedMessage(error));
  }
  setClusterId(response, context);
  if (hashed.isCopy !== undefined) response.setHeader('X-Store-Is-Copy', String(hashed.isCopy));
  sendResponse(response, 200, 'application/json', hashKvJson(hashed));
}

/** GET /members/users, our extension: the hash by which members compare their users and roles. */
export function serveUsers(
  request: IncomingMessage,
  response: ServerResponse,
  context: PeerEndpointContext,
): void {
  if (request.method !== 'GET') return sendMethodNotAllowed(response, 'GET');
  if (isForOtherCluster(request, context)) return sendError(response, 412, 'cluster ID mismatch');
  sendResponse(response, 200, 'application/json', JSON.stringify(context.handlers.users()));
}

function isForOtherCluster(request: IncomingMessage, context: PeerEndpointContext): boolean {
  const clusterId = header(request.headers, 'x-etcd-cluster-id');
  return clusterId !== '' && clusterId !== formatId(context.identity.clusterId);
}

/** Serializes members as Go does: sorted by id, with numeric ids and without empty fields. */
export function membersJson(members: readonly Member[]): string {
  const sorted = [...members].sort((a, b) => (a.id < b.id ? -1 : 1));
  const plain = sorted.map((member) => ({
    id: member.id,
    peerURLs: member.peerUrls,
    ...(member.isLearner ? { isLearner: true } : {}),
    ...(member.name === '' ? {} : { name: member.name }),
    ...(member.clientUrls.length === 0 ? {} : { clientURLs: member.clientUrls }),
  }));
  return `${stringifyBigJson(plain)}\n`;
}

/** An error's message without the prefix that etcd adds only for clients. */
export function unprefixedMessage(error: unknown): string {
  const words = messageOf(error);
  return words.replace(/^etcdserver: /, '');
}

function setClusterId(response: ServerResponse, context: PeerEndpointContext): void {
  response.setHeader('X-Etcd-Cluster-Id', formatId(context.identity.clusterId));
}

function readRevision(body: Uint8Array): number | undefined {
  try {
    const json = parseBigJson(utf8Text(body));
    if (typeof json !== 'object' || json === null) return undefined;
    const revision = (json as { revision?: unknown }).revision ?? 0n;
    return typeof revision === 'bigint' ? Number(revision) : undefined;
  } catch {
    return undefined;
  }
}

function hashKvJson(hashed: PeerHashKv): string {
  const fields: Record<string, unknown> = { header: present({ revision: hashed.revision }) };
  Object.assign(
    fields,
    present({
      hash: hashed.hash,
      compact_revision: hashed.compactRevision,
      hash_revision: hashed.hashRevision,
    }),
    { compaction_hash: hashed.compactionHash },
  );
  return JSON.stringify(fields);
}

/** Go leaves zeros out. */
function present(fields: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== 0));
}

/** Callers match these exact messages in the response. */
const promotionRefusals: Partial<Record<EtcdErrorName, { status: number; text: string }>> = {
  MemberNotFound: { status: 404, text: 'membership: ID not found' },
  MemberNotLearner: { status: 412, text: 'membership: can only promote a learner member' },
  LearnerNotReady: {
    status: 412,
    text: etcdMessage('LearnerNotReady'),
  },
};

function promotionRefusal(error: unknown): { status: number; text: string } | undefined {
  return error instanceof EtcdError ? promotionRefusals[error.name as EtcdErrorName] : undefined;
}
