import { status } from '@grpc/grpc-js';
import { mentions } from '../../etcd/errors.ts';
import type { GuardedReport } from '../model/observed.ts';
import { ports } from '../resources/names.ts';

/** Like a call to the member itself: one that does not answer is unreachable. */
const REQUEST_TIMEOUT_MS = 2_000;

/** Whether the member refused a call that had no user, or a user without the needed rights. */
export function asksForUser(error: unknown): boolean {
  return mentions(error, 'UserEmpty', 'PermissionDenied', 'InvalidAuthToken');
}

/**
 * Authentication is on, and the operator has no user that is let in. A login that nobody could
 * answer, as while members elect a leader, says nothing of the kind.
 */
export function isAuthRefusal(error: unknown): boolean {
  if (!asksForUser(error)) return false;
  const { cause } = error as Error;
  const { code } = (cause ?? {}) as { readonly code?: unknown };
  return code !== status.UNAVAILABLE && code !== status.DEADLINE_EXCEEDED;
}

/**
 * A member's state from what it shows to everybody, also with authentication on: probes, version
 * and metrics. Who is in the cluster and in which term it is are not among it.
 */
export async function guardedReportOf(endpoint: string): Promise<GuardedReport> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const at = endpoint.startsWith('https:') ? probesOf(endpoint) : endpoint;
  const ask = async (path: string): Promise<{ readonly ok: boolean; readonly text: string }> => {
    const answer = await fetch(new URL(path, at), { signal, redirect: 'error' });
    return { ok: answer.ok, text: await answer.text() };
  };
  const [ready, health, version, metrics] = await Promise.all(
    ['/readyz/linearizable_read', '/health', '/version', '/metrics'].map(ask),
  );
  const gauge = (name: string): number => gaugeOf(metrics?.text ?? '', name);
  const serverId = /^etcd_server_id\{server_id="([0-9a-f]+)"\} 1$/m.exec(metrics?.text ?? '')?.[1];
  if (serverId === undefined) throw new Error('its metrics do not say who it is');
  return {
    memberId: BigInt(`0x${serverId}`),
    hasQuorum: ready?.ok === true,
    hasLeader: gauge('etcd_server_has_leader') === 1,
    isLeader: gauge('etcd_server_is_leader') === 1,
    isLearner: gauge('etcd_server_is_learner') === 1,
    raftIndex: gauge('etcd_server_proposals_committed_total'),
    raftAppliedIndex: gauge('etcd_server_proposals_applied_total'),
    revision: gauge('etcd_debugging_mvcc_current_revision'),
    version: /"etcdserver": ?"([^"]+)"/.exec(version?.text ?? '')?.[1] ?? '',
    dbSize: gauge('etcd_mvcc_db_total_size_in_bytes'),
    dbSizeInUse: gauge('etcd_mvcc_db_total_size_in_use_in_bytes'),
    alarms: /ALARM ([A-Z]+)/.exec(health?.text ?? '')?.slice(1) ?? [],
  };
}

/**
 * By which URLs a member knows the others: its port for these tells everybody who speaks plain HTTP
 * there. Needed where users are asked for and nobody can log in, because no member leads.
 */
export async function knownPeerUrls(endpoint: string): Promise<readonly string[] | undefined> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const url = `http://${new URL(endpoint).hostname}:${ports.peer}/members`;
  try {
    const answer = await fetch(url, { signal, redirect: 'error' });
    const members = (await answer.json()) as readonly { readonly peerURLs?: readonly string[] }[];
    return members.flatMap(({ peerURLs = [] }) => peerURLs);
  } catch {
    return undefined;
  }
}

/** They are plain where clients are secured, and answer the same. */
function probesOf(endpoint: string): string {
  return `http://${new URL(endpoint).hostname}:${ports.metrics}`;
}

function gaugeOf(metrics: string, name: string): number {
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics)?.[1] ?? 0);
}
