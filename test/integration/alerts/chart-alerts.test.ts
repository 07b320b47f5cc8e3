/**
 * The real helm renders the chart's alerts, and the real promtool runs them. A cluster of
 * the same name with good backups is always in another namespace, and stays quiet.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { parse } from 'yaml';
import { hasProgram } from '../../run/tools.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { testRules } from './promtool.ts';
import { always } from './scene.ts';

type Given = {
  readonly ready?: string;
  readonly age?: string;
  readonly damaged?: string;
  /** The chart's `metrics.prometheusRule`; null removes a default. */
  readonly values?: { readonly backupHours?: number | null; readonly runbookUrl?: string | null };
  readonly honorLabels?: false;
};
/** The severity and summary of each alert that fires. */
type Firing = Readonly<Record<string, readonly string[]>>;
type Row = readonly [claim: string, minute: number, given: Given, firing: Firing];

const hours = (count: number) => always(count * 3_600);
const bad = { ready: always(0), age: hours(27) };
const failed = { EtcdBackupFailed: ['warning', 'EtcdCluster db/main has no good new backup'] };
const tooOld = {
  EtcdBackupTooOld: ['critical', 'The last good backup of EtcdCluster db/main is 1d 3h 0m 0s old'],
};
const both = { ...failed, ...tooOld };
const store = { member: 'main-1', finding: 'key {{ 1 }}' };
const damage = {
  EtcdMemberDamaged: [
    'warning',
    'EtcdCluster db/main has found damage in the store of main-1: "key {{ 1 }}"',
  ],
};

const rows: readonly Row[] = [
  ['good backups are quiet, however old the verified one is', 60, { age: hours(25) }, {}],
  ['a backup failed', 16, { ready: always(0) }, failed],
  ['a failure is too fresh for an alert', 14, { ready: always(0) }, {}],
  ['there is no backup yet', 16, { ready: always(0), age: '_' }, failed],
  ['the last backup is too old', 6, { age: hours(27) }, tooOld],
  ['a good backup ends both at once', 21, { ready: '0x20 1', age: '97200x20 0' }, {}],
  [
    'both outlast a restart of the operator',
    16,
    { ready: '0x12 stale _ 0x9', age: '97200x12 stale _ 97200x9' },
    both,
  ],
  ['a deleted cluster is forgotten', 31, { ready: '0x20 stale', age: '97200x20 stale' }, {}],
  ['a member has found damage', 2, { damaged: always(1) }, damage],
  ['a deleted volume ends that alert', 9, { damaged: '1x2 stale' }, {}],
  ['a monthly backup has time', 6, { age: hours(700), values: { backupHours: 750 } }, {}],
  ['a scrape without honorLabels hides no cluster', 16, { ...bad, honorLabels: false }, both],
  ['a value names the runbook', 16, { ...bad, values: { runbookUrl: "http://a/b?c='d" } }, both],
  [
    'the values of an older release get the defaults',
    16,
    { ...bad, values: { backupHours: null, runbookUrl: null } },
    both,
  ],
];

const helm = process.env['HELM'] ?? 'helm';
const skip = !['promtool', helm].every(hasProgram) && 'needs promtool and helm';

for (const [claim, minute, given, firing] of rows) {
  test(claim, { skip }, async () => {
    const labelsOf = (namespace: string) =>
      given.honorLabels === false
        ? { name: 'main', namespace: 'system', exported_namespace: namespace }
        : { name: 'main', namespace };
    const runbookUrl =
      given.values?.runbookUrl ?? clusterOf({ monitoring: {} }).spec.monitoring?.runbookUrl;
    const expected = (alert: string, [severity, summary]: readonly string[]) => ({
      exp_labels: { severity, ...labelsOf('db'), ...(alert in damage && store) },
      exp_annotations: {
        summary,
        description:
          alert in damage
            ? 'kubectl etcd status main -n db says what to do.'
            : 'kubectl -n db get etcdbackups,etcdbackupschedules says why.',
        runbook_url: `${runbookUrl}#${alert.toLowerCase()}`,
      },
    });
    await testRules(groupsOf(given.values), {
      input_series: [...seriesOf(labelsOf('db'), given), ...seriesOf(labelsOf('other'), {})],
      alert_rule_test: Object.keys({ ...both, ...damage }).map((alert) => ({
        eval_time: `${minute}m`,
        alertname: alert,
        exp_alerts: firing[alert] ? [expected(alert, firing[alert])] : [],
      })),
    });
  });
}

test('a runbookUrl without a scheme, with an anchor or with a template is refused', {
  skip,
}, () => {
  for (const runbookUrl of ['wiki/etcd', 'https://a/#b', 'https://a/{{.}}'])
    assert.throws(() => groupsOf({ runbookUrl }), /runbookUrl/);
});

function groupsOf(values: Given['values']): readonly object[] {
  const input = JSON.stringify({ metrics: { prometheusRule: { enabled: true, ...values } } });
  const args = ['template', 'charts/etcd-operator', '-s', 'templates/alerts.yaml', '-f', '-'];
  const text = execFileSync(helm, args, { cwd: repositoryRoot, input, stdio: 'pipe' });
  return (parse(text.toString()) as { spec: { groups: object[] } }).spec.groups;
}

function seriesOf(labels: object, { ready = always(1), age = hours(1), damaged = '_' }: Given) {
  const own = Object.entries(labels)
    .map(([key, value]) => `${key}="${value}"`)
    .join();
  const ofStore = `member="${store.member}",finding="${store.finding}"`;
  return [
    { series: `etcd_ts_operator_backup_ready{${own}}`, values: ready },
    { series: `etcd_ts_operator_backup_age_seconds{${own},kind="successful"}`, values: age },
    { series: `etcd_ts_operator_backup_age_seconds{${own},kind="verified"}`, values: hours(999) },
    {
      series: `etcd_ts_operator_cluster_damaged_store{${own},${ofStore}}`,
      values: damaged,
    },
  ];
}
