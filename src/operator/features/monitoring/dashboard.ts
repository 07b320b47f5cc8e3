import type { MonitoringSpec } from '../../api/cluster/monitoring.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { quorumOf } from '../../core/state.ts';
import { contentHash } from '../../resources/content-hash.ts';
import { hasQuotas } from '../quotas/usage.ts';
import { isOrWasReplica, lagSecondsMax, replicaSeriesOf } from './replica.ts';
import { clusterMetricNames, type Series, seriesOf } from './series.ts';
import { memberStatusQuery, roleQuery, writeStatusQuery } from './status-queries.ts';

/**
 * The queries are keyed by their legend. A tile with the unit `name` shows the legend instead of a
 * value.
 */
type Panel = readonly [
  title: string,
  unit: string,
  queries: Readonly<Record<string, string>>,
  more?: { readonly description?: string; readonly thresholds?: ReturnType<typeof colors> },
];

const datasource = { type: 'prometheus', uid: '$datasource' };
const window = '$__rate_interval';
const faults =
  'grpc_code=~"Unknown|Internal|Unavailable|ResourceExhausted|DeadlineExceeded|DataLoss"';
/** Grafana's grid has 24 columns. */
const grid = { columns: 24, tileHeight: 4, chart: { w: 8, h: 8 } };

/** The cluster's dashboard in Grafana's JSON model. */
export function dashboard(cluster: EtcdCluster, { interval, runbookUrl }: MonitoringSpec) {
  const { namespace, name } = cluster.metadata;
  const series = seriesOf(cluster);
  const rows = [tilesOf(series, cluster)];
  if (isOrWasReplica(cluster)) rows.push(replicaTiles(series));
  const { w, h } = grid.chart;
  const ofPrefixes = hasQuotas(cluster) ? prefixCharts(series) : [];
  const panels = [
    ...rows.flatMap((tiles, row) => tileRow(tiles, row * grid.tileHeight, interval)),
    ...[...serviceCharts(series), ...ofPrefixes, ...resourceCharts(series)].map((one, at) => ({
      ...panelOf(one, interval, false),
      type: 'timeseries',
      gridPos: {
        x: (at * w) % grid.columns,
        y: rows.length * grid.tileHeight + h * Math.floor((at * w) / grid.columns),
        w,
        h,
      },
      options: { tooltip: { mode: 'multi', sort: 'desc' } },
    })),
  ];
  return {
    // A uid has at most 40 characters.
    uid: `etcd-ts-${contentHash([namespace, name])}`,
    title: `etcd ${namespace}/${name}`,
    tags: ['etcd-ts'],
    schemaVersion: 39,
    graphTooltip: 1,
    refresh: '30s',
    time: { from: 'now-3h', to: 'now' },
    links: [
      {
        type: 'dashboards',
        title: 'Clusters',
        tags: ['etcd-ts'],
        asDropdown: true,
        keepTime: true,
      },
      { type: 'link', title: 'Runbook', url: runbookUrl, targetBlank: true },
    ],
    templating: {
      list: [
        {
          name: 'datasource',
          label: 'Data source',
          type: 'datasource',
          query: 'prometheus',
          // Without a choice, Grafana takes the first data source by name.
          current: { text: 'default', value: 'default' },
        },
      ],
    },
    panels: panels.map((one, at) => ({ id: at + 1, ...one })),
  };
}

function tileRow(tiles: readonly Panel[], y: number, interval: string) {
  const edge = (at: number) => Math.round((at * grid.columns) / tiles.length);
  return tiles.map((one, at) => ({
    ...panelOf(one, interval, true),
    type: 'stat',
    gridPos: { x: edge(at), y, w: edge(at + 1) - edge(at), h: grid.tileHeight },
    options: {
      textMode: one[1] === 'name' ? 'name' : 'value',
      // Grafana colors a value, but not a name.
      colorMode: one[3]?.thresholds ? 'background' : 'none',
      graphMode: 'none',
    },
  }));
}

function panelOf([title, unit, queries, more]: Panel, interval: string, instant: boolean) {
  const defaults = {
    unit: unit === 'name' ? 'none' : unit,
    ...(unit === 'none' && { decimals: 0 }),
    ...(instant ? { noValue: 'none' } : { min: 0 }),
    thresholds: more?.thresholds,
  };
  return {
    title,
    description: more?.description,
    datasource,
    fieldConfig: { defaults, overrides: [] },
    targets: Object.entries(queries).map(([legendFormat, expr], at) => ({
      refId: 'ABCD'.charAt(at),
      datasource,
      expr,
      legendFormat,
      interval,
      instant,
      range: !instant,
    })),
  };
}

/** Each color applies from its value on. The base color also stands for no value. */
function colors(base: string, from: Readonly<Record<string, number>>) {
  const steps = Object.entries(from).map(([color, value]) => ({ color, value }));
  return { mode: 'absolute', steps: [{ color: base, value: null }, ...steps] };
}

const verdict = { thresholds: colors('red', { green: 1 }) };

function tilesOf(series: Series, cluster: EtcdCluster): readonly Panel[] {
  const { spec, status } = cluster;
  const { member, operator, healthyVoters, used, quota, timestamp } = series;
  const ready = operator(clusterMetricNames.condition, 'type="Ready"');
  const timeLeft = (title: string, until: Parameters<typeof timestamp>[0]): Panel => {
    const thresholds = colors('red', { text: 0 });
    return [title, 's', { left: `${timestamp(until)} - time()` }, { thresholds }];
  };
  const tiles: Panel[] = [
    ['Writes', 'name', { '{{says}}': writeStatusQuery(series, isOrWasReplica(cluster)) }, verdict],
    ['Members in trouble', 'name', { '{{says}}': memberStatusQuery(series) }, verdict],
    ['State', 'name', { '{{reason}}': `max by (reason) (${ready})` }],
    [
      'Leader',
      'name',
      { '{{member}}': `max by (member) (${member('etcd_server_is_leader')}) == 1` },
    ],
    [
      `Healthy voters of ${spec.size}`,
      'none',
      { voters: healthyVoters },
      { thresholds: colors('red', { orange: quorumOf(spec.size), green: spec.size }) },
    ],
    [
      'Quota used',
      'percentunit',
      { used: `${used} / ${quota}` },
      { thresholds: colors('green', { orange: 0.75, red: 0.9 }) },
    ],
  ];
  const { certificate, backupDueTime } = status?.monitoring ?? {};
  if (certificate) tiles.push(timeLeft('Certificate expires in', 'certificateExpiry'));
  if (backupDueTime) tiles.push(timeLeft('Backup due within', 'backupDue'));
  return tiles;
}

function replicaTiles(series: Series): readonly Panel[] {
  const { lagSeconds, lagRevisions, verifiedRevision, verifiedSeconds } = replicaSeriesOf(series);
  const thresholds = colors('text', { green: 0, orange: lagSecondsMax });
  const description = "By the follower's last report, so it stands still while no follower runs.";
  return [
    ['Role', 'name', { '{{says}}': roleQuery(series) }, verdict],
    ['Lag behind the source', 's', { lag: lagSeconds }, { thresholds }],
    ['Revisions behind the source', 'none', { revisions: lagRevisions }, { description }],
    // Grafana takes a time in milliseconds.
    ['Last verified', 'dateTimeFromNow', { time: `${verifiedSeconds} * 1000` }],
    ['Last verified revision', 'none', { revision: verifiedRevision }],
  ];
}

function queriesOf({ member, p99 }: Series) {
  const rate = (...selector: Parameters<typeof member>) =>
    `rate(${member(...selector)}[${window}])`;
  const gauge = (metric: string, legend = '') => ({
    [`{{member}}${legend}`]: `max by (member) (${member(metric)})`,
  });
  const counter = (metric: string, legend = '') => ({
    [`{{member}}${legend}`]: `sum by (member) (${rate(metric)})`,
  });
  // The comparison drops NaN, which would leave a legend without a line.
  const latency = (metric: string, by = 'member') => ({
    [`{{${by}}}`]: `${p99(metric, by, window)} >= 0`,
  });
  return { rate, gauge, counter, latency };
}

/** Three to a row: requests, the members' health, raft, and the queues of costly work. */
function serviceCharts(series: Series): readonly Panel[] {
  const { member } = series;
  const { rate, gauge, counter, latency } = queriesOf(series);
  const queues = (what: string) => ({
    '{{resource}}': `sum by (resource) (${rate(`etcd_ts_queue_${what}_total`)})`,
  });
  const changes = `increase(${member('etcd_server_leader_changes_seen_total')}[15m])`;
  const failed = rate('grpc_server_handled_total', 'grpc_type="unary"', faults);
  const unapplied =
    `${member('etcd_server_proposals_committed_total')} - ` +
    `${member('etcd_server_proposals_applied_total')}`;
  return [
    [
      'Requests',
      'reqps',
      { '{{grpc_method}}': `sum by (grpc_method) (${rate('grpc_server_started_total')}) > 0` },
    ],
    ['Request latency, p99', 's', latency('etcd_server_request_duration_seconds', 'type')],
    ['Failed requests', 'reqps', { '{{grpc_code}}': `sum by (grpc_code) (${failed})` }],
    ['Leadership', 'none', gauge('etcd_server_is_leader')],
    ['Leader changes in 15 minutes', 'none', { changes: `round(max(${changes}))` }],
    [
      'Alarms',
      'none',
      Object.fromEntries(
        ['NOSPACE', 'CORRUPT'].map((type) => [
          type,
          `max(${member('etcd_debugging_server_alarms', `alarm_type="${type}"`)}) or vector(0)`,
        ]),
      ),
    ],
    ['Failed proposals', 'ops', counter('etcd_server_proposals_failed_total')],
    ['Pending proposals', 'short', gauge('etcd_server_proposals_pending')],
    [
      'Committed entries not yet applied',
      'short',
      { '{{member}}': `max by (member) (${unapplied})` },
    ],
    ['Requests waiting in queues', 'short', queues('wait_seconds')],
    ['Waits of more than 100 ms', 'ops', queues('long_waits')],
    ['Requests refused by queues', 'ops', queues('refusals')],
  ];
}

/** A chart with a thousand lines shows nothing, so each chart has only the highest twenty. */
function prefixCharts(series: Series): readonly Panel[] {
  const history = series.member('etcd_ts_prefix_history_bytes');
  const refusals = queriesOf(series).rate('etcd_ts_prefix_refusals_total');
  const highest = (query: string) => ({ '{{prefix}}': `topk(20, ${query})` });
  return [
    ['Prefixes, share of their size', 'percentunit', highest(series.prefixShares)],
    ['History by prefix', 'bytes', highest(`max by (prefix) (${history})`)],
    ['Refused writes by prefix', 'ops', highest(`sum by (prefix) (${refusals})`)],
  ];
}

/** Three to a row: disk, contents, network and process. */
function resourceCharts(series: Series): readonly Panel[] {
  const { member, quota } = series;
  const { gauge, counter, latency } = queriesOf(series);
  const traffic = (prefix: string) => ({
    ...counter(`${prefix}_received_bytes_total`, ' in'),
    ...counter(`${prefix}_sent_bytes_total`, ' out'),
  });
  // A stall is a single turn of the event loop however long it lasts, so no percentile shows it.
  const stalls = `max_over_time(${member('nodejs_eventloop_lag_max_seconds')}[${window}])`;
  return [
    [
      'Database',
      'bytes',
      {
        ...gauge('etcd_mvcc_db_total_size_in_use_in_bytes', ' in use'),
        ...gauge('etcd_mvcc_db_total_size_in_bytes', ' file'),
        quota,
      },
      { description: 'Only the part in use counts against the quota.' },
    ],
    ['WAL sync, p99', 's', latency('etcd_disk_wal_fsync_duration_seconds')],
    ['WAL writes', 'Bps', counter('etcd_disk_wal_write_bytes_total')],
    ['Keys', 'short', gauge('etcd_debugging_mvcc_keys_total')],
    [
      'Watchers',
      'short',
      {
        ...gauge('etcd_debugging_mvcc_watcher_total'),
        ...gauge('etcd_debugging_mvcc_slow_watcher_total', ' slow'),
      },
    ],
    ['Expired leases', 'ops', counter('etcd_debugging_server_lease_expired_total')],
    ['Client traffic', 'Bps', traffic('etcd_network_client_grpc')],
    ['Peer traffic', 'Bps', traffic('etcd_network_peer')],
    ['Peer round trip, p99', 's', latency('etcd_network_peer_round_trip_time_seconds')],
    ['CPU cores', 'short', counter('process_cpu_seconds_total')],
    [
      'Memory that counts against the limit',
      'bytes',
      {
        ...gauge('etcd_ts_memory_anonymous_bytes'),
        limit: `min(${member('etcd_ts_memory_limit_bytes')} > 0)`,
      },
    ],
    ['Longest event loop delay', 's', { '{{member}}': `max by (member) (${stalls})` }],
  ];
}
