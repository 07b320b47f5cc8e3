/** The series that Prometheus has of one cluster, a sample a minute, in promtool's notation. */
import { clusterMetricNames } from '../../../src/operator/features/monitoring/series.ts';

/** Values by series, such as `up` or `name{label="x"}`; '' leaves a series out. */
type Values = Readonly<Record<string, string>>;

/** How a cluster differs from a healthy one of `size` members, whose first leads. */
export type Scene = {
  readonly size?: number;
  readonly voters?: number;
  readonly all?: Values;
  /** By ordinal. A member that is `down` fails its scrapes, and one that is `gone` has no pod. */
  readonly members?: Readonly<Record<number, Values | 'down' | 'gone'>>;
  readonly operator?: Values | 'gone';
};

export const always = (value: number): string => `${value}x150`;

export function condition(
  type: string,
  status: string,
  reason = 'Any',
  values = always(1),
): Values {
  return {
    [`${clusterMetricNames.condition}{type="${type}",status="${status}",reason="${reason}"}`]:
      values,
  };
}

/** What a member of a replica adds. Its lag is in seconds. */
export function replica(lag = always(1), stopReason?: string): Values {
  return {
    etcd_ts_replica_active: always(1),
    etcd_ts_replica_lag_seconds: lag,
    ...(stopReason && { [`etcd_ts_replica_stopped{reason="${stopReason}"}`]: always(1) }),
  };
}

export const promoted: Values = { etcd_ts_replica_active: always(0) };

export function inputSeries(namespace: string, scene: Scene) {
  const { size = 3, voters = size, operator } = scene;
  const labelled = (labels: string, all: Values) =>
    Object.entries(all).flatMap(([series, values]) => {
      const [name, rest = '}'] = series.split(/\{(.*)/);
      return values === ''
        ? []
        : [{ series: `${name}{namespace="${namespace}",${labels},${rest}`, values }];
    });
  const members = Array.from({ length: size }, (_, at) => {
    const own = scene.members?.[at];
    if (own === 'gone') return [];
    const values =
      own === 'down' ? { up: always(0) } : { ...healthy(at, voters), ...scene.all, ...own };
    return labelled(`job="${namespace}/main-members",instance="${at}",member="main-${at}"`, values);
  });
  const reported = operator === 'gone' ? {} : { ...condition('Available', 'True'), ...operator };
  // The chart's ServiceMonitor and the cluster's PodMonitor both scrape the operator.
  const twice = ['chart', 'own'].map((job) => labelled(`job="${job}",name="main"`, reported));
  return [...members, ...twice].flat();
}

function healthy(ordinal: number, voters: number): Values {
  const ids = Array.from(
    { length: voters },
    (_, id) => [`etcd_ts_voter{server_id="${id}"}`, always(1)] as const,
  );
  return {
    ...Object.fromEntries(ids),
    up: always(1),
    [`etcd_server_id{server_id="${ordinal}"}`]: always(1),
    etcd_server_has_leader: always(1),
    etcd_server_is_leader: always(ordinal === 0 ? 1 : 0),
    etcd_server_is_learner: always(ordinal < voters ? 0 : 1),
    etcd_server_leader_changes_seen_total: always(9),
    etcd_server_quota_backend_bytes: always(10_000),
    etcd_mvcc_db_total_size_in_use_in_bytes: always(5_000),
    etcd_server_proposals_applied_total: always(70),
    etcd_debugging_mvcc_current_revision: always(50),
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.01"}': '0+100x150',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="1.01"}': '0+100x150',
    'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}': '0+100x150',
  };
}
