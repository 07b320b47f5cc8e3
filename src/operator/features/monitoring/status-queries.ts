/**
 * The queries of the dashboard's tiles that show a short text, such as whether writes are accepted.
 * Each result has its text in the label `says`, and the value 1 if healthy or 0 if not. They prefer
 * the members' own metrics, because the operator may be down in the same outage.
 */
import { replicaSeriesOf } from './replica.ts';
import { clusterMetricNames, type Series } from './series.ts';

/** `$1` in the text stands for the value of `label`. */
function saying(text: string, value: 0 | 1, series: string, label = 'says'): string {
  return `label_replace((${series}) * 0 + ${value}, "says", "${text}", "${label}", "(.*)")`;
}

function firstOf(...verdicts: readonly string[]): string {
  return verdicts.map((verdict) => `(${verdict})`).join(' or on () ');
}

/** Whether the cluster takes writes, and why not. */
export function writeStatusQuery(series: Series, mayBeReplica: boolean): string {
  const { member, operator, healthyVoters, outages } = series;
  const healthyReplica = `${healthyVoters} and ${replicaSeriesOf(series).active}`;
  const alarms = `max by (alarm_type) (${member('etcd_debugging_server_alarms')})`;
  const hasLeader = member('etcd_server_has_leader');
  const available = (status: string) => {
    const matchers = ['type="Available"', `status="${status}"`];
    return `max by (reason) (${operator(clusterMetricNames.condition, ...matchers)})`;
  };
  return firstOf(
    saying('refused: alarm $1', 0, alarms, 'alarm_type'),
    ...(mayBeReplica ? [saying('refused: this is a replica', 1, healthyReplica)] : []),
    saying('accepted', 1, healthyVoters),
    saying(
      'time out: no member can serve',
      0,
      `count(${outages} and on (member) ${hasLeader} == 1)`,
    ),
    saying('refused: no leader', 0, `count(${hasLeader})`),
    saying('refused: $1', 0, available('False'), 'reason'),
    // The condition Available does not show whether the cluster is a replica of another cluster,
    // which takes no writes, or has been promoted.
    saying(`${mayBeReplica ? 'available' : 'accepted'}, says the operator`, 1, available('True')),
    saying('no member answers', 0, 'vector(0)'),
  );
}

/** Each member that is down, has no leader or another outage, or has raised an alarm. */
export function memberStatusQuery({ member, outages }: Series): string {
  const [id, hasLeader] = [member('etcd_server_id'), member('etcd_server_has_leader')];
  // A member without a pod is not a scrape target. Its name comes from its past series, and the
  // other members list its ID.
  const voters = `last_over_time(${id}[1d]) and on (server_id) ${member('etcd_ts_voter')}`;
  const known = `max by (member) ((${voters}) or ${member('up', 'member!=""')})`;
  const down = `${known} unless on (member) ${hasLeader}`;
  const alarmed = (type: string) => {
    const alarm = member('etcd_debugging_server_alarms', `alarm_type="${type}"`);
    return saying(
      `$1: alarm ${type}`,
      0,
      `max by (member) (${id} and on (server_id) ${alarm})`,
      'member',
    );
  };
  const troubles = [
    saying('$1: does not answer', 0, down, 'member'),
    saying('$1: no leader', 0, `max by (member) (${hasLeader}) == 0`, 'member'),
    saying(
      '$1: cannot serve',
      0,
      `max by (member) (${outages} and on (member) ${hasLeader} == 1)`,
      'member',
    ),
    ...['NOSPACE', 'CORRUPT'].map(alarmed),
  ];
  return firstOf(
    troubles.join(' or '),
    saying('none', 1, `count(${hasLeader})`),
    saying('no member answers', 0, 'vector(0)'),
  );
}

/** Whether the cluster is still a replica, and why it has stopped. */
export function roleQuery(series: Series): string {
  const { stopped, active, promoted } = replicaSeriesOf(series);
  return firstOf(
    saying('stopped replica: $1', 0, stopped(), 'reason'),
    saying('replica', 1, active),
    saying('promoted', 1, promoted),
    saying('unknown', 0, 'vector(0)'),
  );
}
