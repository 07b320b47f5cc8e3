import { httpGet } from '../../base/net/http-get.ts';
import { maybeParseId, parseBigJson } from '../../proto/ids.ts';
import type { ListedMember, PublicReport } from '../core/observed.ts';
import { ports } from '../resources/names.ts';
import { MEMBERS_MAX } from './member-client.ts';
import type { TlsCredentials } from './member-credentials.ts';

/** The same timeout as for gRPC calls; a member that exceeds it is unreachable. */
const REQUEST_TIMEOUT_MS = 2_000;
/**
 * The limit for `/metrics`: several times the size of a member's answer with `--metrics=extensive`.
 */
const METRICS_BYTES_MAX = 4 * 1024 * 1024;
/** The limit for the other answers, which are parsed or copied into the status. */
const ANSWER_BYTES_MAX = 64 * 1024;

/**
 * Builds a report from the endpoints that need no login: probes, version and metrics. They do not
 * show keys, users, or the members' names and addresses.
 */
export async function publicReportOf(endpoint: string): Promise<PublicReport> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const at = endpoint.startsWith('https:') ? probesOf(endpoint) : endpoint;
  const ask = (path: string) =>
    httpGet(new URL(path, at), signal, path === '/metrics' ? METRICS_BYTES_MAX : ANSWER_BYTES_MAX);
  const [version, first] = await Promise.all([ask('/version'), ask('/metrics')]);
  // Without a leader the probe would wait for one.
  const hasLeader = gaugeOf(first.text, 'etcd_server_has_leader') === 1;
  const hasQuorum = hasLeader && (await ask('/readyz/linearizable_read')).ok;
  // The probe confirms only what is read after it, so the metrics are read again.
  const { text: metrics } = hasQuorum ? await ask('/metrics') : first;
  const gauge = (name: string): number => gaugeOf(metrics, name);
  const [memberId] = idsOf(metrics, 'etcd_server_id');
  if (memberId === undefined) throw new Error('its metrics contain no member id');
  const alarms = alarmsOf(metrics);
  const voterIds = idsOf(metrics, 'etcd_ts_voter');
  const logEnd = { term: gauge('etcd_ts_log_last_term'), index: gauge('etcd_ts_log_last_index') };
  return {
    memberId,
    ...(voterIds.length > 0 && { voterIds, logEnd }),
    hasQuorum,
    hasLeader,
    isLeader: gauge('etcd_server_is_leader') === 1,
    isLearner: gauge('etcd_server_is_learner') === 1,
    raftIndex: gauge('etcd_server_proposals_committed_total'),
    raftAppliedIndex: gauge('etcd_server_proposals_applied_total'),
    revision: gauge('etcd_debugging_mvcc_current_revision'),
    version: /"etcdserver": ?"([^"]+)"/.exec(version.text)?.[1] ?? '',
    dbSize: gauge('etcd_mvcc_db_total_size_in_bytes'),
    dbSizeInUse: gauge('etcd_mvcc_db_total_size_in_use_in_bytes'),
    compaction: {
      revision: gauge('etcd_debugging_mvcc_compact_revision'),
      sinceMs:
        1_000 *
        (gauge('etcd_debugging_mvcc_db_compaction_last') || gauge('process_start_time_seconds')),
    },
    alarms: alarms.flatMap(({ id, alarm }) => (id === memberId ? alarm : [])),
    errors: alarms.map(({ id, alarm }) => `memberID:${id} alarm:${alarm}`),
  };
}

export type PeerList = { readonly clusterId: bigint; readonly members: readonly ListedMember[] };

/**
 * Reads a member's own list from its peer port. This is the only source without a login, and before
 * the member has heard from a leader. Undefined if the port does not answer with a list.
 */
export async function peerListOf(
  address: string,
  tls: TlsCredentials | undefined,
): Promise<PeerList | undefined> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const options = tls && {
    ca: tls.caBundle,
    cert: tls.certificate,
    key: tls.key,
    servername: tls.serverName,
  };
  for (const scheme of tls ? ['https', 'http'] : ['http']) {
    try {
      const url = `${scheme}://${address}/members`;
      const { text, headers } = await httpGet(url, signal, ANSWER_BYTES_MAX, options);
      const clusterId = maybeParseId(String(headers['x-etcd-cluster-id']));
      const members = (parseBigJson(text) as readonly MemberJson[]).map(listedOf);
      const isList = clusterId !== undefined && members.length > 0 && members.length <= MEMBERS_MAX;
      if (isList) return { clusterId, members };
    } catch {
      // Try the next scheme: while TLS is turned on or off, the port may use another scheme than
      // the Secrets suggest.
    }
  }
  return undefined;
}

type MemberJson = Partial<Record<'id' | 'name' | 'peerURLs' | 'isLearner', unknown>>;

/** etcd omits an empty name and a false flag. */
function listedOf({ id, name = '', peerURLs, isLearner }: MemberJson): ListedMember {
  if (typeof id !== 'bigint' || typeof name !== 'string' || !Array.isArray(peerURLs))
    throw new Error('this is not an etcd member');
  return { id, name, peerUrls: peerURLs.map(String), isLearner: isLearner === true };
}

/** The probe address, which stays plain when the client port uses TLS. */
function probesOf(endpoint: string): string {
  return `http://${new URL(endpoint).hostname}:${ports.metrics}`;
}

function gaugeOf(metrics: string, name: string): number {
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics)?.[1] ?? 0);
}

function idsOf(metrics: string, name: string): readonly bigint[] {
  const lines = metrics.matchAll(new RegExp(`^${name}\\{server_id="([0-9a-f]{1,16})"\\} 1$`, 'gm'));
  return [...lines].slice(0, MEMBERS_MAX).map(([, id]) => BigInt(`0x${id}`));
}

/** The whole cluster's alarms. Unlike /health, the metric says which member has raised each. */
function alarmsOf(metrics: string): readonly { readonly id: bigint; readonly alarm: string }[] {
  const line =
    /^etcd_debugging_server_alarms\{server_id="([0-9a-f]{1,16})",alarm_type="(\w+)"\} 1$/gm;
  return [...metrics.matchAll(line)]
    .slice(0, 2 * MEMBERS_MAX)
    .map(([, id, alarm = '']) => ({ id: BigInt(`0x${id}`), alarm }));
}

/** The public data of a member without a leader; undefined if it has one or does not answer. */
export async function maybeLeaderless(endpoint: string): Promise<PublicReport | undefined> {
  const report = await publicReportOf(endpoint).catch(() => undefined);
  return report?.hasLeader === false ? report : undefined;
}
