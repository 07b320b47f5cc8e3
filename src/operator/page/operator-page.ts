import type { Clock } from '../../base/clock.ts';
import { asksForPage, dataHeaders, pageHeaders } from '../../base/page/http-rules.ts';
import type {
  OperatorState,
  ShownCluster,
  ShownCondition,
  ShownEvent,
} from '../../base/page/operator-state.ts';
import { etcdTsVersion } from '../../version.ts';
import type { Condition, EtcdCluster } from '../api/etcd-cluster.ts';
import { kstatusTypes } from '../api/resource.ts';
import type { EndpointTable } from '../http-endpoints.ts';

export type OperatorPageSource = {
  readonly clock: Clock;
  readonly namespaces: readonly string[];
  readonly state: () => OperatorState['state'];
  readonly clusters: () => readonly EtcdCluster[];
  readonly events: () => readonly ShownEvent[];
};

/** The page data is rebuilt at most this often, however many clients poll it. */
const FRESH_MS = 1_000;
const CLUSTERS_MAX = 100;

const forbidden = {
  status: 403,
  contentType: 'text/plain',
  body: 'the status page is served only on loopback: use kubectl port-forward\n',
};

/**
 * The endpoints of the status page, for clients that ask for HTML, and of its data. They share the
 * metrics' port, which every pod reaches, and the page shows all namespaces without a login.
 */
export function operatorPage(source: OperatorPageSource): EndpointTable {
  let json = '';
  let madeMs = Number.NEGATIVE_INFINITY;
  return {
    '/': async ({ accept, isOnLoopback }) => {
      if (!asksForPage(accept)) return undefined;
      if (!isOnLoopback) return forbidden;
      const { operatorPage: page } = await import('../../base/page/generated/operator-page.ts');
      const contentType = 'text/html; charset=utf-8';
      return { status: 200, contentType, body: page.html, headers: pageHeaders(page.policy) };
    },
    '/page.json': async ({ isOnLoopback }) => {
      if (!isOnLoopback) return forbidden;
      const nowMs = source.clock.monotonicMs();
      if (nowMs - madeMs >= FRESH_MS) {
        json = JSON.stringify(pageStateOf(source));
        madeMs = nowMs;
      }
      return { status: 200, contentType: 'application/json', body: json, headers: dataHeaders };
    },
  };
}

export function pageStateOf(source: OperatorPageSource): OperatorState {
  const clusters = source.clusters().map(shownCluster).sort(byUrgency);
  return {
    nowMs: source.clock.wallMs(),
    version: etcdTsVersion,
    state: source.state(),
    namespaces: source.namespaces,
    clusters: clusters.slice(0, CLUSTERS_MAX),
    moreClusters: Math.max(0, clusters.length - CLUSTERS_MAX),
    events: source.events(),
  };
}

function shownCluster({ metadata, spec, status }: EtcdCluster): ShownCluster {
  const phase = status?.phase ?? 'Creating';
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    phase,
    tone: toneOf(phase),
    readyMembers: status?.readyReplicas ?? 0,
    wantedMembers: spec.size,
    version: status?.currentVersion ?? '',
    members: (status?.members ?? []).map((member) => ({
      name: member.name,
      role: member.role,
      isHealthy: member.isHealthy,
      phase: member.phase,
      revision: member.revision,
      databaseBytes: member.dbSize,
    })),
    conditions: remarkable(status?.conditions ?? []),
  };
}

function toneOf(phase: string): ShownCluster['tone'] {
  if (phase === 'Healthy') return 'well';
  return phase === 'QuorumLost' ? 'broken' : 'look';
}

/** The conditions for which True needs attention. For all others True means healthy. */
const toldByTrue: readonly Condition['type'][] = ['Progressing', 'Degraded'];

/** Returns the conditions that need attention, keeping the first of any duplicates. */
function remarkable(conditions: readonly Condition[]): readonly ShownCondition[] {
  // The kstatus conditions only repeat the others.
  const found = conditions
    .filter(({ type }) => !kstatusTypes.some((one) => one === type))
    .filter(({ type, status }) => status === (toldByTrue.includes(type) ? 'True' : 'False'));
  const messages = found.map(({ message }) => message);
  return found
    .filter(({ message }, at) => messages.indexOf(message) === at)
    .map(({ type, reason, message }) => ({ type, reason, message }));
}

const urgency = ['broken', 'look', 'well'];

function byUrgency(a: ShownCluster, b: ShownCluster): number {
  const byTone = urgency.indexOf(a.tone) - urgency.indexOf(b.tone);
  return byTone || `${a.namespace}/${a.name}`.localeCompare(`${b.namespace}/${b.name}`, 'en');
}
