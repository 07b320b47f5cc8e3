import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import { formatId, maybeParseId } from '../../../proto/ids.ts';
import { dataFormat } from '../../../version.ts';
import type { PeerIdentity } from './transport.ts';

/** The oldest cluster version that any 3.x server supports. */
const minClusterVersion = '3.0.0';
/**
 * Go etcd and releases before 0.8 would ignore that a cluster is a replica (a read-only copy of
 * another cluster), and accept writes. So a replica refuses their requests, which lack
 * `X-Data-Format`. It also claims to need this cluster version, so that they refuse the replica's
 * requests.
 */
const replicaMinVersion = '4.0.0';

/** The headers that identify a member in every raft request. */
export function identityHeaders(identity: PeerIdentity): OutgoingHttpHeaders {
  return {
    ...firstRevisionHeader(identity),
    'X-Server-From': formatId(identity.memberId),
    'X-Server-Version': identity.serverVersion,
    'X-Min-Cluster-Version': identity.isReplica?.() ? replicaMinVersion : minClusterVersion,
    'X-Data-Format': String(dataFormat),
    'X-Etcd-Cluster-ID': formatId(identity.clusterId),
    'X-PeerURLs': identity.advertisePeerUrls.join(','),
  };
}

/** This header is our extension. Go etcd neither sends nor reads it. */
export function firstRevisionHeader({ firstRevision }: PeerIdentity): OutgoingHttpHeaders {
  const revision = firstRevision?.();
  return revision === undefined ? {} : { 'X-First-Revision': String(revision) };
}

/** Why a sender is refused. The sender recognises the first two reasons by their exact words. */
export type Incompatibility =
  | 'incompatible version'
  | 'cluster ID mismatch'
  | 'first revision mismatch'
  | 'a replica needs peers of etcd-ts 0.8 or later';

/**
 * Checks that the sender's version, cluster and first revision fit ours. A missing version header
 * means etcd 2.0. A malformed header, which crashes Go etcd, is treated as too old.
 */
export function findIncompatibility(
  headers: IncomingHttpHeaders,
  identity: PeerIdentity,
): Incompatibility | undefined {
  const server = majorMinor(header(headers, 'x-server-version') || '2.0.0');
  const knowsReplicas = header(headers, 'x-data-format') !== '';
  const needed = header(headers, 'x-min-cluster-version') || '2.0.0';
  const oldest = majorMinor(
    knowsReplicas && needed === replicaMinVersion ? minClusterVersion : needed,
  );
  const tooOld = server === undefined || server < (majorMinor(minClusterVersion) as number);
  const tooNew = oldest === undefined || oldest > (majorMinor(identity.serverVersion) ?? 0);
  if (tooOld || tooNew) return 'incompatible version';
  const clusterId = header(headers, 'x-etcd-cluster-id');
  if (clusterId !== formatId(identity.clusterId)) return 'cluster ID mismatch';
  if (!knowsReplicas && identity.isReplica?.())
    return 'a replica needs peers of etcd-ts 0.8 or later';
  const [theirs, ours] = [header(headers, 'x-first-revision'), identity.firstRevision?.()];
  if (theirs === '' || ours === undefined || Number(theirs) === ours) return undefined;
  return 'first revision mismatch';
}

/** The sender named in the headers; undefined if they give no URL for it. */
export function readSender(
  headers: IncomingHttpHeaders,
): { readonly id: bigint; readonly peerUrls: readonly string[] } | undefined {
  const id = maybeParseId(header(headers, 'x-server-from'));
  const urls = header(headers, 'x-peerurls');
  return id === undefined || id === 0n || urls === ''
    ? undefined
    : { id, peerUrls: urls.split(',') };
}

export function header(headers: IncomingHttpHeaders, name: string): string {
  const value = headers[name];
  return Array.isArray(value) ? (value[0] ?? '') : (value ?? '');
}

/** Major and minor as one comparable number; undefined unless the version has three parts. */
function majorMinor(version: string): number | undefined {
  const parts = /^([0-9]+)\.([0-9]+)\.[0-9]+(?:[-+].*)?$/.exec(version);
  return parts === null ? undefined : Number(parts[1]) * 1_000_000 + Number(parts[2]);
}

/**
 * Asks for a stream whose body has no chunks and ends with the connection, so that both ends can
 * use the bare socket. Go etcd ignores it.
 */
export const unchunkedHeader = 'x-etcd-ts-unchunked';
