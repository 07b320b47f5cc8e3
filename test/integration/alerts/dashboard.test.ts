/** The real promtool runs the queries of the dashboard's first two tiles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dashboard } from '../../../src/operator/features/monitoring/dashboard.ts';
import { hasProgram } from '../../run/tools.ts';
import { clusterOf } from '../../support/operator/operator-fixtures.ts';
import { testRules } from './promtool.ts';
import { always, condition, inputSeries, type Scene } from './scene.ts';

const skip = !hasProgram('promtool') && 'needs promtool';
const cluster = clusterOf({ monitoring: {} });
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
