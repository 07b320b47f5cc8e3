/** The real promtool runs the queries of the dashboard's first two tiles, and of a replica's. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dashboard } from '../../../src/operator/features/monitoring/dashboard.ts';
import { hasProgram } from '../../run/tools.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { testRules } from './promtool.ts';
import { always, condition, inputSeries, promoted, replica, type Scene } from './scene.ts';

const skip = !hasProgram('promtool') && 'needs promtool';
const cluster = clusterOf({ monitoring: {}, quotas: [{ prefix: '/a/', size: 1_000 }] });
const { panels } = dashboard(cluster, cluster.spec.monitoring ?? assert.fail());
const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));

const leaderless = { etcd_server_has_leader: always(0), etcd_server_is_leader: always(0) };
const hangs = { 'etcd_ts_outage_seconds{cause="LogStalled"}': always(9) };
const noPods = { 0: 'gone', 1: 'gone', 2: 'gone' } as const;
/** The pod of this member ends after five minutes. */
const ended = (ordinal: number) => ({
  up: '1x5',
  etcd_server_has_leader: '1x5',
  [`etcd_server_id{server_id="${ordinal}"}`]: '1x5',
});
const hibernated = {
  ...condition('Available', 'True', 'Any', ''),
  ...condition('Available', 'False', 'Hibernated'),
};

const rows: readonly (readonly [
  what: string,
  scene: Scene,
  writes: string,
  ...members: string[],
])[] = [
  ['a healthy cluster', {}, 'accepted', 'none'],
  [
    'a full store',
    { all: { 'etcd_debugging_server_alarms{server_id="1",alarm_type="NOSPACE"}': always(1) } },
    'refused: alarm NOSPACE',
    'main-1: alarm NOSPACE',
  ],
  ['a voter without a pod', { members: { 2: ended(2) } }, 'accepted', 'main-2: does not answer'],
  ['a hanging disk', { members: { 1: hangs } }, 'accepted', 'main-1: cannot serve'],
  [
    'disks that all hang',
    { all: hangs },
    'time out: no member can serve',
    ...[0, 1, 2].map((ordinal) => `main-${ordinal}: cannot serve`),
  ],
  ['a removed member', { size: 4, voters: 3, members: { 3: ended(3) } }, 'accepted', 'none'],
  [
    'a lost quorum without an operator',
    { members: { 0: leaderless, 1: 'down', 2: 'down' }, operator: 'gone' },
    'refused: no leader',
    'main-0: no leader',
    'main-1: does not answer',
    'main-2: does not answer',
  ],
  [
    'a hibernation',
    { members: noPods, operator: hibernated },
    'refused: Hibernated',
    'no member answers',
  ],
  [
    'members that are not scraped',
    { members: noPods },
    'accepted, says the operator',
    'no member answers',
  ],
  ['no metrics', { members: noPods, operator: 'gone' }, 'no member answers', 'no member answers'],
];

for (const [what, scene, writes, ...members] of rows) {
  test(`the first tiles tell of ${what}`, { skip }, async () => {
    await testRules([], {
      input_series: [...inputSeries('db', scene), ...inputSeries('other', {})],
      promql_expr_test: [[writes], members].map((texts, at) => ({
        expr: `sum by (says) (${queries[at]})`,
        eval_time: '30m',
        exp_samples: texts.map((text) => ({
          labels: `{says="${text}"}`,
          value: Number(/^(accepted|none)/.test(text)),
        })),
      })),
    });
  });
}

test("a chart shows each prefix's share on the fullest member, and only with quotas", {
  skip,
}, async () => {
  const isChart = ({ title }: { readonly title: string }) => title.startsWith('Prefixes');
  const counted = (bytes: number) => ({
    'etcd_ts_prefix_quota_bytes{prefix="/a/"}': always(1_000),
    'etcd_ts_prefix_used_bytes{prefix="/a/"}': always(bytes),
  });
  const expr = panels.find(isChart)?.targets[0]?.expr;
  await testRules([], {
    input_series: inputSeries('db', { all: counted(250), members: { 1: counted(500) } }),
    promql_expr_test: [
      { expr, eval_time: '3m', exp_samples: [{ labels: '{prefix="/a/"}', value: 0.5 }] },
    ],
  });
  const plain = dashboard(clusterOf({}), cluster.spec.monitoring ?? assert.fail());
  assert.ok(!plain.panels.some(isChart));
});

test('every query is valid, and the last chart keeps a stall that one scrape saw', {
  skip,
}, async () => {
  const all = queries.map((expr) => expr.replaceAll('$__rate_interval', '4m'));
  const rules = all.map((expr, at) => ({ record: `query${at}`, expr }));
  await testRules([{ name: 'dashboard', rules }], {
    input_series: inputSeries('db', {
      members: { 1: { nodejs_eventloop_lag_max_seconds: '0 5 0 0' } },
    }),
    promql_expr_test: [
      {
        expr: all.at(-1),
        eval_time: '3m',
        exp_samples: [{ labels: '{member="main-1"}', value: 5 }],
      },
    ],
  });
});

const replicaSpec = { ...cluster.spec, replica: { source: { endpoints: ['source:2379'] } } };
const replicaBoard = dashboard(
  { ...cluster, spec: replicaSpec },
  cluster.spec.monitoring ?? assert.fail(),
);
const replicaQuery = (title: string) =>
  replicaBoard.panels.find((panel) => panel.title === title)?.targets[0]?.expr ??
  assert.fail(title);

const figureTitles = [
  'Lag behind the source',
  'Revisions behind the source',
  'Last verified revision',
  'Last verified',
];
const verified = (revision: number) => ({
  etcd_ts_replica_verified_revision: always(revision),
  etcd_ts_replica_verified_timestamp_seconds: always(revision * 10),
});
const behind = (revisions: number) => ({ etcd_ts_replica_lag_revisions: always(revisions) });
const following = { ...replica(always(2)), ...behind(7), ...verified(40) };
const ordinary = { ...promoted, ...verified(40) };
const cutOff = { ...leaderless, ...replica(always(900)), ...behind(0), ...verified(30) };
const refuses = ['refused: this is a replica', 1] as const;

type Verdict = readonly [says: string, isHealthy: 0 | 1];
const replicaRows: readonly (readonly [
  what: string,
  scene: Scene,
  writes: Verdict,
  role: Verdict,
  figures: readonly (number | undefined)[],
])[] = [
  ['a healthy replica', { all: following }, refuses, ['replica', 1], [2, 7, 40, 400_000]],
  [
    'a replica with a member that is cut off',
    { all: following, members: { 1: cutOff } },
    refuses,
    ['replica', 1],
    [2, 7, 40, 400_000],
  ],
  [
    'a replica that stopped before any verification',
    { all: { ...replica(always(90), 'Gap'), ...behind(500) } },
    refuses,
    ['stopped replica: Gap', 0],
    [90, 500],
  ],
  [
    'a replica without a quorum',
    { all: cutOff },
    ['refused: no leader', 0],
    ['replica', 1],
    [900, 0, 30, 300_000],
  ],
  [
    'a promotion that one member has missed',
    { members: { 0: ordinary, 1: { ...cutOff, ...replica(always(900), 'Gap') }, 2: ordinary } },
    ['accepted', 1],
    ['promoted', 1],
    [undefined, undefined, 40, 400_000],
  ],
  [
    'a replica that is not scraped',
    { members: noPods },
    ['available, says the operator', 1],
    ['unknown', 0],
    [],
  ],
];

for (const [what, scene, writes, role, figures] of replicaRows) {
  test(`the tiles tell of ${what}`, { skip }, async () => {
    const verdicts = Object.entries({ Writes: writes, Role: role }).map(
      ([title, [says, value]]) => ({
        expr: `sum by (says) (${replicaQuery(title)})`,
        exp_samples: [{ labels: `{says="${says}"}`, value }],
      }),
    );
    const numbers = figureTitles.map((title, at) => ({
      expr: replicaQuery(title),
      exp_samples: figures[at] === undefined ? [] : [{ labels: '{}', value: figures[at] }],
    }));
    await testRules([], {
      input_series: [...inputSeries('db', scene), ...inputSeries('other', { all: promoted })],
      promql_expr_test: [...verdicts, ...numbers].map((one) => ({ ...one, eval_time: '30m' })),
    });
  });
}
