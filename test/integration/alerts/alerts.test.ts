/**
 * The real promtool runs the alert rules. Each row names all that fire, and the others must not.
 * A healthy cluster of the same name in another namespace is always there, and stays quiet.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AlertName, alertNames } from '../../../src/operator/api/cluster/monitoring.ts';
import type { Condition, EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import { alertRules } from '../../../src/operator/features/monitoring/alerts.ts';
import { clusterMetricNames } from '../../../src/operator/features/monitoring/series.ts';
import { hasProgram } from '../../run/tools.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { testRules } from './promtool.ts';
import { always, condition, inputSeries, promoted, replica, type Scene } from './scene.ts';

type Given = Scene & {
  readonly spec?: object;
  readonly status?: Partial<EtcdClusterStatus>;
  readonly isOrWasReplica?: boolean;
};
/** The end of each firing alert's summary. */
type Firing = Partial<Record<AlertName, string>>;
type Row = readonly [claim: string, minute: number, given: Given, firing: Firing];

const runbookUrl = 'https://example.com/runbook';
const noPods = { 0: 'gone', 1: 'gone', 2: 'gone' } as const;
const leaderless = { etcd_server_has_leader: always(0), etcd_server_is_leader: always(0) };
const hangs = (values: string) => ({ 'etcd_ts_outage_seconds{cause="LogStalled"}': values });
const unavailable = (reason: string) => ({
  ...condition('Available', 'True', 'Any', ''),
  ...condition('Available', 'False', reason),
});
const hibernated = { conditions: [{ type: 'Hibernated', status: 'True' } as Condition] };
const fenced = {
  status: { fencedMembers: ['main-2'] },
  operator: { ...condition('Fenced', 'True'), ...condition('Reconciling', 'True') },
};
const usage = (values: string) => ({ all: { etcd_mvcc_db_total_size_in_use_in_bytes: values } });
const stored = (mebibytes: number, quotaMebibytes: number, size: string, ownQuota = false) => ({
  all: {
    ...usage(always(mebibytes * 2 ** 20)).all,
    etcd_server_quota_backend_bytes: always(quotaMebibytes * 2 ** 20),
  },
  spec: {
    storageSpec: { volumeSizeRequest: size },
    etcdOptions: ownQuota ? [`--quota-backend-bytes=${quotaMebibytes * 2 ** 20}`] : [],
  },
});
const outgrows = (size: string) => ({
  EtcdStoreOutgrowsVolume: `is near or above the size that a new member can receive on a volume of ${size}`,
});
const alarm = (type: string, values: string) => ({
  all: { [`etcd_debugging_server_alarms{alarm_type="${type}"}`]: values },
});
const quickSyncs = (values: string) => ({
  members: { 1: { 'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.01"}': values } },
});
const queued = (what: string, values: string) => ({
  members: { 1: { [`etcd_ts_queue_${what}_total{resource="memory"}`]: values } },
});
const waiting = {
  EtcdClientsWaiting: 'makes clients wait, or refuses them, in its queue for memory',
};
const elections = { etcd_server_leader_changes_seen_total: '0+1x30' };
const behind = { etcd_debugging_mvcc_current_revision: always(49) };
const certificate = {
  operator: {
    [clusterMetricNames.certificateOverdue]: always(600),
    [clusterMetricNames.certificateExpiry]: always(8_400),
  },
};
const backup = { operator: { [clusterMetricNames.backupDue]: always(600) } };
const client = { reason: 'CertificateExpired', user: '{{ 1 }}', address: '10.0.0.1' };
const connected = (reason: string) => {
  const labels = `reason="${reason}",user="${client.user}",address="${client.address}"`;
  return { operator: { [`${clusterMetricNames.clientAtRisk}{${labels}}`]: always(1) } };
};
const gap = '1x8 stale _ 1x20';

const lost = { EtcdQuorumLost: 'has no quorum and takes no writes' };
const atRisk = (count: string) => ({
  EtcdQuorumAtRisk: `has ${count} voters; one more failure stops it`,
});
const noLeader = { EtcdNoLeader: 'has a member without a leader: main-1' };
const absent = { EtcdOperatorAbsent: 'is not managed by any operator' };
const differ = { EtcdMembersDiffer: 'has members whose data differ' };

/** A finding is no template either. */
const found = (values: string) => ({
  [`${clusterMetricNames.damagedStore}{member="main-1",finding="key {{ 1 }}"}`]: values,
});
const damagedMember = (values: string) => ({ 1: { etcd_ts_store_damaged: values } });
const damage = (finding = ': "key {{ 1 }}"') => ({
  EtcdStoreDamaged: `has found damage in the store of main-1${finding}`,
});

const growing = '0+60x150';
const latePuts = (values: string) => ({
  all: promoted,
  operator: { [`${clusterMetricNames.warning}{reason="SourceTakesPuts"}`]: values },
});
const lagging = (time: string) => ({
  EtcdReplicaLagging: `may lack its source's changes of the last ${time}`,
});
const stopped = (reason: string) => ({
  EtcdReplicaStopped: `has stopped following its source for good (${reason})`,
});
/** The member that is cut off has missed the promotion. */
const missedPromotion = (stopReason?: string) => ({
  members: { 0: promoted, 1: { ...leaderless, ...replica(growing, stopReason) }, 2: promoted },
});

const quotas = { spec: { quotas: [{ prefix: '/a/', size: 1_000 }] } };
/** The text of a prefix is no template, and its neighbor stays out of the alert. */
const prefix = '/{{ 1 }}/';
const prefixed = (used: string, refusals = always(7)) => ({
  ...Object.fromEntries(
    [prefix, '/b/'].map((one) => [`etcd_ts_prefix_quota_bytes{prefix="${one}"}`, always(1_000)]),
  ),
  'etcd_ts_prefix_used_bytes{prefix="/b/"}': always(10),
  [`etcd_ts_prefix_used_bytes{prefix="${prefix}"}`]: used,
  [`etcd_ts_prefix_refusals_total{prefix="${prefix}"}`]: refusals,
});
const nearlyFull = (share: string) => ({
  EtcdPrefixNearlyFull: `has the prefix "${prefix}" at ${share} of its size`,
});
const refused = {
  EtcdPrefixRefused: `refuses writes to the prefix "${prefix}", for its size or its history`,
};

const prefixRows: readonly Row[] = [
  ['a prefix stays below 80%', 10, { ...quotas, all: prefixed(always(799)) }, {}],
  ['a prefix is not counted yet', 10, { ...quotas, all: prefixed('') }, {}],
  ['a prefix reaches 80%', 1, { ...quotas, all: prefixed(always(800)) }, nearlyFull('80%')],
  [
    'a full prefix is refused on one member',
    3,
    { ...quotas, all: prefixed(always(1_010)), members: { 1: prefixed(always(1_010), '0+5x9') } },
    { ...nearlyFull('101%'), ...refused },
  ],
  [
    'a small prefix is refused for its history',
    3,
    { ...quotas, all: prefixed(always(10), '0+5x9') },
    refused,
  ],
  ['a prefix was cleaned up', 9, { ...quotas, all: prefixed('1010 1010 500x9', '0 5 9x9') }, {}],
];

const replicaRows: readonly Row[] = [
  ['a healthy replica is quiet', 130, { all: replica() }, {}],
  ['a replica lags by 30 seconds', 10, { all: replica(always(30)) }, {}],
  ['a replica keeps lagging by more', 2, { all: replica(always(31)) }, lagging('31s')],
  ['a lag is too short for an alert', 2, { all: replica(growing) }, {}],
  ['a follower is gone', 3, { all: replica(growing) }, lagging('3m 0s')],
  ['a follower restarts twice', 5, { all: replica('1 40 100 1 40 100 1') }, {}],
  ['a follower has caught up again', 6, { all: replica('0+60x5 1') }, {}],
  [
    'a replica lags without an operator',
    6,
    { all: replica(growing), operator: 'gone' },
    { ...lagging('6m 0s'), ...absent },
  ],
  [
    'one member of a replica is cut off',
    4,
    { all: replica(), members: { 1: { ...leaderless, ...replica(growing) } } },
    noLeader,
  ],
  ['a hibernated replica does not lag', 10, { all: replica(growing), status: hibernated }, {}],
  ...['Gap', 'OtherHistory', 'TooLarge'].map(
    (reason): Row => [
      `a replica has stopped with ${reason}, which explains its lag`,
      10,
      { all: replica(growing, reason) },
      stopped(reason),
    ],
  ),
  [
    'a replica differs, which explains its stop and its lag',
    10,
    { all: replica(growing, 'WrongHash') },
    { EtcdReplicaDiffers: 'differs from its source, and has stopped following it' },
  ],
  [
    'a stopped replica was seeded again',
    6,
    { all: { ...replica('0+60x5 1'), 'etcd_ts_replica_stopped{reason="Gap"}': '1x5 stale' } },
    {},
  ],
  ['a promoted cluster is quiet', 130, { all: promoted }, {}],
  ['a member has missed the promotion', 4, missedPromotion(), noLeader],
  ['a member has missed the promotion after a gap', 4, missedPromotion('Gap'), noLeader],
  ['a member has missed the promotion after a mismatch', 4, missedPromotion('WrongHash'), noLeader],
  [
    'the former source takes puts',
    2,
    latePuts(always(1)),
    { EtcdSourceTakesPuts: 'lacks writes that its former source has taken after the promotion' },
  ],
  ['the warning of late puts has ended', 6, latePuts('1x5 stale'), {}],
  [
    'a promoted cluster has another warning',
    10,
    {
      all: promoted,
      operator: { [`${clusterMetricNames.warning}{reason="EvenSize"}`]: always(1) },
    },
    {},
  ],
];

const rows: readonly Row[] = [
  ['a healthy cluster is quiet', 130, {}, {}],
  [
    'a cluster of one is quiet',
    40,
    { size: 1, operator: condition('FaultTolerant', 'False', 'TooFewMembers') },
    {},
  ],
  [
    'two of three are down, whatever the status says',
    3,
    { members: { 0: 'down', 1: leaderless, 2: 'gone' } },
    { ...lost, ...noLeader },
  ],
  ['all pods are gone', 3, { members: noPods, operator: unavailable('QuorumLost') }, lost],
  [
    'the operator dies with the members',
    8,
    { members: noPods, operator: condition('Available', 'True', 'Any', '1 1 stale') },
    { ...lost, ...absent },
  ],
  ['an election is no outage', 3, { all: { etcd_server_has_leader: '1 1 1 0 1' } }, {}],
  [
    'blocked scrapes are no outage',
    6,
    { members: { 0: 'down', 1: 'down', 2: 'down' } },
    { EtcdMetricsMissing: 'is available, but Prometheus reaches none of its members' },
  ],
  [
    'a takeover that waits is no outage',
    3,
    { members: noPods, operator: unavailable('AwaitingConfirmation') },
    {},
  ],
  ['a bootstrap is no outage', 20, { members: noPods, operator: unavailable('NotFormed') }, {}],
  [
    'a hibernation is quiet before the rules change',
    20,
    { members: noPods, operator: unavailable('Hibernated') },
    {},
  ],
  [
    'a hibernation without an operator is no outage',
    20,
    { members: noPods, operator: 'gone', status: hibernated },
    absent,
  ],
  ['one of three has no pod', 20, { members: { 2: 'gone' } }, atRisk('2 of 3')],
  ['a restart is too short for an alert', 4, { members: { 2: 'down' } }, {}],
  [
    'one of three is cut off',
    6,
    { members: { 1: leaderless } },
    { ...atRisk('2 of 3'), ...noLeader },
  ],
  ['one of three has a hanging disk', 6, { members: { 1: hangs(always(9)) } }, atRisk('2 of 3')],
  ['all disks hang', 3, { all: hangs(always(9)) }, lost],
  ['a disk that hangs for a minute is quiet', 7, { all: hangs('0 0 9 0 0 0 0 0') }, {}],
  ['a learner is no voter', 6, { voters: 2 }, atRisk('2 of 3')],
  ['a learner needs no leader', 6, { voters: 2, members: { 2: leaderless } }, atRisk('2 of 3')],
  ['three that grow to five are not at risk', 10, { size: 5, voters: 3 }, {}],
  [
    'members that list no voters are counted',
    6,
    { voters: 0, all: { etcd_server_is_learner: always(0) }, members: { 2: 'down' } },
    atRisk('2 of 3'),
  ],
  [
    'one of five is down',
    20,
    { size: 5, members: { 4: 'down' } },
    { EtcdMemberDown: 'has 4 of 5 voters' },
  ],
  ['two of five are down', 20, { size: 5, members: { 3: 'gone', 4: 'down' } }, atRisk('3 of 5')],
  ['a fence is quiet at first', 70, { ...fenced, members: { 2: 'gone' } }, {}],
  [
    'a fence is forgotten',
    125,
    { ...fenced, members: { 2: 'gone' } },
    { EtcdMemberFenced: 'still has a fenced member' },
  ],
  [
    'a fence hides no failure',
    6,
    { ...fenced, size: 5, members: { 2: 'gone', 3: 'down' } },
    atRisk('3 of 5'),
  ],
  [
    'one node has a majority',
    31,
    { operator: condition('FaultTolerant', 'False', 'TooFewNodes') },
    { EtcdNotFaultTolerant: 'would stop with the failure of one node or zone' },
  ],
  [
    'the leader keeps changing',
    20,
    { all: elections },
    { EtcdFrequentElections: 'changed its leader 15 times in 15 minutes' },
  ],
  [
    'a rollout changes leaders',
    20,
    { all: elections, operator: condition('Progressing', 'True', 'RollingOut', '1x10 stale') },
    {},
  ],
  [
    'one disk is slow',
    15,
    quickSyncs('0+98x30'),
    { EtcdSlowDisk: 'has a slow disk: syncs of main-1 take 510ms' },
  ],
  ['clients keep waiting', 15, queued('long_waits', '0+100x30'), waiting],
  ['clients keep being refused', 15, queued('refusals', '0+1x30'), waiting],
  ['clients were refused once', 15, queued('refusals', '0x10 500x20'), {}],
  ['a disk was slow once', 15, quickSyncs('0+100x10 1050+100x10'), {}],
  [
    'the store grows',
    80,
    usage('2000+15x90'),
    { EtcdQuotaFilling: 'reaches its quota in 7h 33m 20s' },
  ],
  ['the store grows slowly', 80, usage('5000+1x90'), {}],
  ['compactions keep up', 145, usage('3000+50x49 3000+50x49 3000+50x49'), {}],
  [
    'the store is almost full',
    6,
    usage(always(9_500)),
    { EtcdQuotaAlmostFull: 'uses 95% of its quota' },
  ],
  ['the store fits a small volume twice', 16, stored(360, 819, '1Gi'), {}],
  ['the store nears half of a small volume', 16, stored(380, 819, '1Gi'), outgrows('1Gi')],
  ['the quota keeps the store small enough', 16, stored(3_100, 3_686, '8Gi'), {}],
  ['the volume is larger than requested', 16, stored(900, 4_608, '1Gi'), {}],
  ['a quota of its own is too large', 16, stored(3_100, 7_000, '8Gi', true), outgrows('8Gi')],
  [
    'there is no quota',
    80,
    { all: { ...usage('2000+15x90').all, etcd_server_quota_backend_bytes: always(-1) } },
    {},
  ],
  [
    'the store is full',
    2,
    alarm('NOSPACE', always(1)),
    { EtcdQuotaExceeded: 'has reached its quota and takes no writes' },
  ],
  [
    'a member has found damage',
    2,
    { members: damagedMember(always(1)), operator: found(always(1)) },
    damage(),
  ],
  ['only the member knows of its damage', 2, { members: damagedMember(always(1)) }, damage('')],
  [
    'a damaged member was replaced between two scrapes',
    2,
    { operator: found(always(1)) },
    damage(),
  ],
  [
    'a clean walk has cleared a finding',
    9,
    { members: damagedMember('1x2 0x20'), operator: found('1x2 stale') },
    {},
  ],
  ['a corrupt member was replaced', 5, alarm('CORRUPT', '1 stale'), differ],
  [
    'members differ without an alarm',
    5,
    { members: { 0: { 'etcd_ts_member_differs{server_id="1"}': always(1) } } },
    differ,
  ],
  ['the same entries gave another revision', 5, { members: { 1: behind } }, differ],
  [
    'a member only lags',
    5,
    { members: { 1: { ...behind, etcd_server_proposals_applied_total: always(69) } } },
    {},
  ],
  ['a certificate has time', 9, certificate, {}],
  [
    'a certificate is overdue',
    20,
    certificate,
    { EtcdCertificateExpiring: 'has a certificate that was not renewed, with 2h 0m 0s left' },
  ],
  [
    'a CA expires',
    16,
    { operator: condition('TLSReady', 'False', 'Expiring') },
    { EtcdCertificatesNotReady: 'has a certificate or CA that is unusable, or cannot be renewed' },
  ],
  ['TLS is being turned on', 16, { operator: condition('TLSReady', 'False', 'Changing') }, {}],
  ['a client has missed a renewal', 11, connected('CertificateSuperseded'), {}],
  [
    'a client has an expired certificate',
    11,
    connected(client.reason),
    {
      EtcdClientsAtRisk:
        'may cut off the client "{{ 1 }}" at 10.0.0.1 (CertificateExpired): restart it with its current connection Secret',
    },
  ],
  ['a backup has time', 9, backup, {}],
  ['a backup is late', 20, backup, { EtcdBackupLate: 'should have had a good backup 10m 0s ago' }],
  ['a hibernated cluster needs no backup', 20, { ...backup, status: hibernated }, {}],
  [
    'backups fail',
    16,
    { operator: condition('BackupReady', 'False') },
    { EtcdBackupsFailing: 'has a backup, schedule or stream that fails' },
  ],
  [
    'another cluster backs up to the same place',
    6,
    { operator: { 'etcd_ts_operator_cluster_warning{reason="SharedDestination"}': always(1) } },
    { EtcdBackupDestinationShared: 'shares its backup destination with another running cluster' },
  ],
  [
    'a cluster has another warning',
    60,
    { operator: { 'etcd_ts_operator_cluster_warning{reason="HistoryFork"}': always(1) } },
    {},
  ],
  [
    'a recovery is not acknowledged',
    2,
    { operator: condition('DataLossPossible', 'True') },
    { EtcdDataLossPossible: 'may have lost writes in a recovery' },
  ],
  [
    'a stall outlasts a change of the lease',
    16,
    {
      operator: {
        ...condition('Available', 'True', 'Any', gap),
        ...condition('Stalled', 'True', 'Any', gap),
      },
    },
    { EtcdOperationStalled: 'cannot reach its spec until a person acts' },
  ],
  [
    'a stall has just ended',
    18,
    { operator: condition('Stalled', 'True', 'Any', '1x17 stale') },
    {},
  ],
  [
    'work goes on under changing reasons',
    61,
    {
      operator: {
        ...condition('Reconciling', 'True', 'A', '1x30 stale'),
        ...condition('Reconciling', 'True', 'B', '_x31 1x40'),
      },
    },
    { EtcdOperationSlow: 'has not reached its spec for an hour' },
  ],
  ['only another namespace has an operator', 6, { operator: 'gone' }, absent],
  ...prefixRows,
  ...replicaRows.map(
    ([claim, minute, given, firing]): Row => [
      claim,
      minute,
      { ...given, isOrWasReplica: true },
      firing,
    ],
  ),
];

test('every alert fires in some row', () => {
  assert.deepEqual(new Set(rows.flatMap((row) => Object.keys(row[3]))), new Set(alertNames));
});

const skip = !hasProgram('promtool') && 'needs promtool';

for (const [claim, minute, given, firing] of rows) {
  test(claim, { skip }, async () => {
    const { isOrWasReplica = false } = given;
    const groups = [...groupsOf('db', given), ...groupsOf('other', { isOrWasReplica, ...quotas })];
    const other = isOrWasReplica ? { all: replica() } : {};
    await testRules(groups, {
      input_series: [...inputSeries('db', given), ...inputSeries('other', other)],
      alert_rule_test: (groups[1]?.rules ?? []).map(({ alert, labels }) => ({
        eval_time: `${minute}m`,
        alertname: alert,
        exp_alerts: expected(alert, labels.severity, firing[alert]),
      })),
    });
  });
}

function groupsOf(namespace: string, { size = 3, spec, status = {}, isOrWasReplica }: Given) {
  const cluster = clusterOf({ size, ...spec, monitoring: { runbookUrl } }, { status });
  assert.ok(cluster.spec.monitoring);
  const whole = {
    ...cluster.spec,
    ...(isOrWasReplica && { replica: { source: { endpoints: ['source:2379'] } } }),
  };
  return alertRules(
    { ...cluster, spec: whole, metadata: { ...cluster.metadata, namespace } },
    cluster.spec.monitoring,
  ).groups;
}

function expected(alert: AlertName, severity: string, says: string | undefined): readonly object[] {
  if (says === undefined) return [];
  const [member, resource] = [/main-\d/.exec(says)?.[0], /queue for (\w+)/.exec(says)?.[1]];
  const reason = /for good \((\w+)/.exec(says)?.[1];
  const ofPrefix = alert.startsWith('EtcdPrefix') && { prefix };
  const finding = /store of main-\d: "(.*)"/.exec(says)?.[1];
  const named = { member, resource, reason, finding, ...ofPrefix };
  const own = alert === 'EtcdClientsAtRisk' ? client : named;
  const exp_labels = { severity, namespace: 'db', name: 'main', ...own };
  const exp_annotations = {
    summary: `EtcdCluster db/main ${says}`,
    description: 'Begin with: kubectl etcd status main -n db',
    runbook_url: `${runbookUrl}#${alert.toLowerCase()}`,
  };
  return [{ exp_labels, exp_annotations }];
}
