import type { IncomingHttpHeaders } from 'node:http';
import { utf8Text } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { EtcdError, mentions } from '../../../proto/errors.ts';
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
  type LeaseTimeToLiveResponse,
} from '../../../proto/generated/etcdserverpb.ts';
import {
  decodeLeaseInternalResponse,
  encodeLeaseInternalRequest,
} from '../../../proto/generated/leasepb.ts';
import { formatId, maybeParseId, parseBigJson } from '../../../proto/ids.ts';
import { limits } from '../../config/limits.ts';
import { type EtcdVersion, maybeParseVersion } from '../../state/membership/etcd-version.ts';
import type { Member } from '../../state/membership/member.ts';
import { strings } from '../../state/membership/member-json.ts';
import type { UsersHash } from '../leader/compare-members.ts';
import { readBody } from './http-responses.ts';
import { type PeerDialer, plaintextDialer } from './peer-dialer.ts';
import { header } from './peer-headers.ts';
import type { PeerHashKv } from './transport.ts';

/** Small requests to another member's peer URL. Each takes a signal that bounds its time. */

export type FetchedMembers = {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  /** The id of the answering member. Go etcd does not send it. */
  readonly from?: bigint | undefined;
  /** The term of its last log entry. Go etcd does not send it. */
  readonly logTerm?: number | undefined;
  /** The revision at which its store began; see state/first-revision.ts. */
  readonly firstRevision?: number | undefined;
};

/** Fetches another member's view of the cluster. A joining member learns its own id this way. */
export async function fetchMembers(
  url: string,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<FetchedMembers> {
  const answer = await exchange(dialer, 'GET', url, '/members', signal);
  if (answer.status !== 200) throw unexpected('members', url, answer);
  const clusterId = maybeParseId(header(answer.headers, 'x-etcd-cluster-id'));
  if (clusterId === undefined) throw new Error(`${url}/members names no cluster id`);
  const from = maybeParseId(header(answer.headers, 'x-server-from'));
  const logTerm = maybeNumber(header(answer.headers, 'x-raft-log-term'));
  const firstRevision = maybeNumber(header(answer.headers, 'x-first-revision'));
  return { clusterId, members: parseMembers(answer.body), from, logTerm, firstRevision };
}

export type FetchedVersion = {
  readonly server: string;
  /** The cluster version; `not_decided` until a leader has set it. */
  readonly cluster: string;
  readonly storage: string;
};

export async function fetchVersion(
  url: string,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<FetchedVersion> {
  const answer = await exchange(dialer, 'GET', url, '/version', signal);
  if (answer.status !== 200) throw unexpected('version', url, answer);
  const json = parseBigJson(utf8Text(answer.body)) as Partial<Record<string, unknown>>;
  const text = (value: unknown): string => (typeof value === 'string' ? value : '');
  return {
    server: text(json['etcdserver']),
    cluster: text(json['etcdcluster']),
    storage: text(json['storage']),
  };
}

/** The body of `GET /serving`, an extension that a member answers on its peer and client ports. */
export type ServingAnswer = {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly isServing: boolean;
};

/**
 * Asks a member whether it serves. `unfit` means that the member is damaged or stopping. `unknown`
 * means that it is Go etcd, or runs without `--drain-when-unhealthy`.
 */
export async function fetchServing(
  url: string,
  signal: AbortSignal,
  dialer: PeerDialer,
): Promise<ServingAnswer | 'unfit' | 'unknown'> {
  const answer = await exchange(dialer, 'GET', url, '/serving', signal);
  if (answer.status === 503) return 'unfit';
  if (answer.status === 404) return 'unknown';
  if (answer.status !== 200) throw unexpected('health', url, answer);
  const json = parseBigJson(utf8Text(answer.body)) as Partial<Record<string, unknown>>;
  const { clusterId, memberId, isServing } = json;
  if (typeof clusterId !== 'bigint' || typeof memberId !== 'bigint') {
    throw unexpected('health', url, answer);
  }
  return { clusterId, memberId, isServing: isServing === true };
}

/**
 * Whether a member of this cluster can complete a linearizable read. It asks `/downgrade/enabled`,
 * because that endpoint begins with such a read.
 */
export async function confirmsRead(
  url: string,
  clusterId: bigint,
  signal: AbortSignal,
  dialer: PeerDialer,
): Promise<boolean> {
  const { status, headers } = await exchange(dialer, 'GET', url, '/downgrade/enabled', signal);
  return status === 200 && header(headers, 'x-etcd-cluster-id') === formatId(clusterId);
}

export async function fetchDowngradeEnabled(
  url: string,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<boolean> {
  const answer = await exchange(dialer, 'GET', url, '/downgrade/enabled', signal);
  if (answer.status !== 200) throw unexpected('downgrade state', url, answer);
  return utf8Text(answer.body).trim() === 'true';
}

/** Asks the leader to promote; throws etcd's errors for what it refuses. */
export async function promoteOnLeader(
  url: string,
  id: bigint,
  token: string | undefined,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<readonly Member[]> {
  const extra: Record<string, string> = token === undefined ? {} : { Authorization: token };
  const path = `/members/promote/${id}`;
  const answer = await exchange(dialer, 'POST', url, path, signal, undefined, extra);
  if (answer.status === 200) return parseMembers(answer.body);
  const words = utf8Text(answer.body);
  if (answer.status === 408) throw new EtcdError('Timeout');
  if (answer.status === 412 && mentions(words, 'LearnerNotReady')) {
    throw new EtcdError('LearnerNotReady');
  }
  if (answer.status === 412 && mentions(words, 'MemberNotLearner')) {
    throw new EtcdError('MemberNotLearner');
  }
  if (answer.status === 404 && words.includes('ID not found')) {
    throw new EtcdError('MemberNotFound');
  }
  throw unexpected('promotion', url, answer);
}

/** The lease's TTL after renewal, seconds. */
export async function renewLeaseOnLeader(
  url: string,
  id: bigint,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<number> {
  const body = encodeLeaseKeepAliveRequest({ ID: id });
  const answer = await exchange(dialer, 'POST', url, '/leases', signal, body);
  if (answer.status === 200) return decodeLeaseKeepAliveResponse(answer.body).TTL;
  throw leaseError('lease renewal', url, answer);
}

export async function leaseTimeToLiveOnLeader(
  url: string,
  id: bigint,
  keys: boolean,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<LeaseTimeToLiveResponse> {
  const body = encodeLeaseInternalRequest({ LeaseTimeToLiveRequest: { ID: id, keys } });
  const answer = await exchange(dialer, 'POST', url, '/leases/internal', signal, body);
  if (answer.status !== 200) throw leaseError('lease look-up', url, answer);
  const found = decodeLeaseInternalResponse(answer.body).LeaseTimeToLiveResponse;
  if (found === undefined) throw unexpected('lease look-up', url, answer);
  return found;
}

/** Revision 0 asks for the newest. Throws Compacted, FutureRev or ClusterIDMismatch. */
export async function fetchHashKv(
  url: string,
  revision: number,
  clusterId: bigint,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<PeerHashKv> {
  const body = Buffer.from(JSON.stringify(revision === 0 ? {} : { revision }));
  const extra = { 'X-Etcd-Cluster-ID': formatId(clusterId) };
  const answer = await exchange(dialer, 'GET', url, '/members/hashkv', signal, body, extra);
  const words = utf8Text(answer.body);
  if (answer.status === 400 && mentions(words, 'Compacted')) {
    throw new EtcdError('Compacted');
  }
  if (answer.status === 400 && mentions(words, 'FutureRev')) {
    throw new EtcdError('FutureRev');
  }
  if (answer.status === 412) throw new EtcdError('ClusterIDMismatch');
  if (answer.status !== 200) throw unexpected('HashKV', url, answer);
  const json = parseBigJson(words) as Readonly<Record<string, unknown>>;
  const isCopy = header(answer.headers, 'x-store-is-copy');
  const inHeader = (json['header'] ?? {}) as Readonly<Record<string, unknown>>;
  return {
    revision: count(inHeader['revision']),
    hash: count(json['hash']),
    compactRevision: count(json['compact_revision']),
    hashRevision: count(json['hash_revision']),
    ...('compaction_hash' in json && { compactionHash: count(json['compaction_hash']) }),
    ...(isCopy !== '' && { isCopy: isCopy !== 'false' }),
  };
}

/**
 * Fetches the hash of a member's users and roles. Returns undefined for Go etcd and releases before
 * 0.10, which lack the endpoint.
 */
export async function fetchUsersHash(
  url: string,
  clusterId: bigint,
  signal: AbortSignal,
  dialer: PeerDialer = plaintextDialer,
): Promise<UsersHash | undefined> {
  const extra = { 'X-Etcd-Cluster-ID': formatId(clusterId) };
  const answer = await exchange(dialer, 'GET', url, '/members/users', signal, undefined, extra);
  if (answer.status === 404) return undefined;
  if (answer.status !== 200) throw unexpected('users', url, answer);
  const json = parseBigJson(utf8Text(answer.body)) as Readonly<Record<string, unknown>>;
  const isCopy = json['isCopy'] !== false;
  return { hash: count(json['hash']), appliedIndex: count(json['appliedIndex']), isCopy };
}

type Answer = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
};

async function exchange(
  dialer: PeerDialer,
  method: 'GET' | 'POST',
  url: string,
  path: string,
  signal: AbortSignal,
  body?: Uint8Array,
  extra: Readonly<Record<string, string>> = {},
): Promise<Answer> {
  const chosen = dialer.routeChosen(url);
  if (chosen !== undefined) await chosen;
  return await new Promise((resolve, reject) => {
    const type = path.startsWith('/leases') ? 'application/protobuf' : 'application/json';
    const headers = { ...extra, 'Content-Type': type, 'Content-Length': body?.length ?? 0 };
    const sent = dialer.pooled(url, path, {
      method,
      signal,
      headers: body === undefined && method === 'GET' ? extra : headers,
    });
    sent.setNoDelay(true);
    sent.on('error', reject);
    sent.on('response', (response) => {
      readBody(response, limits.peerSmallAnswerBytesMax).then((whole) => {
        const status = response.statusCode ?? 0;
        resolve({ status, headers: response.headers, body: whole });
      }, reject);
    });
    sent.end(body);
  });
}

function parseMembers(body: Uint8Array): readonly Member[] {
  const json = parseBigJson(utf8Text(body));
  if (!Array.isArray(json)) throw new Error('the member list is not an array');
  return json.map((item: unknown) => {
    const fields = (item ?? {}) as Readonly<Record<string, unknown>>;
    if (typeof fields['id'] !== 'bigint') throw new Error('a member without id');
    return {
      id: fields['id'],
      name: typeof fields['name'] === 'string' ? fields['name'] : '',
      peerUrls: strings(fields['peerURLs']),
      clientUrls: strings(fields['clientURLs']),
      isLearner: fields['isLearner'] === true,
    };
  });
}

function maybeNumber(text: string): number | undefined {
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

function count(value: unknown): number {
  return typeof value === 'bigint' ? Number(value) : 0;
}

function leaseError(what: string, url: string, answer: Answer): Error {
  const words = utf8Text(answer.body);
  if (answer.status === 404) return new EtcdError('LeaseNotFound');
  if (answer.status === 408) return new EtcdError('TimeoutWaitAppliedIndex');
  if (words.includes('not a primary lessor')) return new EtcdError('NotPrimaryLessor');
  return unexpected(what, url, answer);
}

function unexpected(what: string, url: string, answer: Answer): Error {
  const words = utf8Text(answer.body).trim();
  return new Error(`${what} from ${url}: unexpected status ${answer.status}: ${words}`);
}

/** etcd's timeout for each member. */
const VERSION_TIMEOUT_MS = 4_000;

/** The versions of all members' servers; undefined for one that cannot be asked. */
export function serverVersions(
  self: { readonly id: bigint; readonly version: string },
  members: readonly Member[],
  dialer: PeerDialer,
  clock: Clock,
): Promise<readonly (EtcdVersion | undefined)[]> {
  const own = maybeParseVersion(self.version);
  return Promise.all(
    members.map((member) => (member.id === self.id ? own : serverVersionOf(member, dialer, clock))),
  );
}

async function serverVersionOf(
  member: Member,
  dialer: PeerDialer,
  clock: Clock,
): Promise<EtcdVersion | undefined> {
  for (const url of member.peerUrls) {
    try {
      const { server } = await fetchVersion(url, clock.timeout(VERSION_TIMEOUT_MS), dialer);
      return maybeParseVersion(server);
    } catch {
      // Try the next URL. If all fail, the version is unknown.
    }
  }
  return undefined;
}
