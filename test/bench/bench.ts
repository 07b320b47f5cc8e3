/**
 * `make bench`: measures etcd-ts beside Go etcd in alternating pairs, checks the project's goals
 * and rewrites the tables of docs/benchmarks.md.
 *
 *   --quick                 one short pair of the scenarios that have a goal; prints only
 *   ONLY=name[,name…]       the scenarios whose names start this way; prints only
 *   AGAINST=path[,path…]    other checkouts as opponents instead of Go etcd; prints only
 *   PAIRS=n                 n pairs of all but the long scenarios, without a time budget
 *   SECONDS_EACH=2          the length of a load
 *   BENCH_HUGE=1            adds ten million keys and a control plane with 20 GB of history
 */

import { resolve } from 'node:path';
import { missingPeers, repositoryRoot } from '../support/processes/peers.ts';
import { measuredBy, writeMarkedSection } from '../support/text/marked-section.ts';
import { type Contender, goEtcd, install } from './contender.ts';
import { missingH2load } from './load/h2load.ts';
import { writeOverview } from './overview.ts';
import { runPair } from './pairs.ts';
import { formatGoals, formatReport, formatRow, type Row } from './report.ts';
import type { Scale, Scenario } from './scenario.ts';
import { controlPlaneScenarios } from './scenarios/control-plane.ts';
import { growthScenarios } from './scenarios/growth.ts';
import { leaseScenarios } from './scenarios/lease.ts';
import { maintenanceScenarios } from './scenarios/maintenance.ts';
import { putScenarios } from './scenarios/put.ts';
import { rangeScenarios } from './scenarios/range.ts';
import { snapshotFileScenarios } from './scenarios/snapshot-files.ts';
import { threeMemberScenarios } from './scenarios/three-members.ts';
import { tlsScenarios } from './scenarios/tls.ts';
import { toolScenarios } from './scenarios/tool.ts';
import { watchScenarios } from './scenarios/watch.ts';

const all: readonly Scenario[] = [
  ...rangeScenarios,
  ...putScenarios,
  ...tlsScenarios,
  ...toolScenarios,
  ...watchScenarios,
  ...leaseScenarios,
  ...threeMemberScenarios,
  ...snapshotFileScenarios,
  ...growthScenarios,
  ...maintenanceScenarios,
  ...controlPlaneScenarios,
];

/** Without PAIRS, another pair starts only if it should end within this time of the first's start. */
const budgetSeconds = 630;

const listOf = (variable: string): string[] =>
  (process.env[variable] ?? '').split(',').filter((word) => word !== '');
const hasGoal = ({ goals = [] }: Scenario): boolean => goals.length > 0;

const isQuick = process.argv.includes('--quick');
const only = listOf('ONLY');
const against = listOf('AGAINST');
const scale: Scale = {
  isQuick,
  seconds: Number(process.env['SECONDS_EACH'] ?? (isQuick ? 0.2 : 2)),
};
const pairCount = Number(process.env['PAIRS'] ?? (isQuick ? 1 : 3));
const isBudgeted = process.env['PAIRS'] === undefined && only.length === 0;

/** Under the time budget, a scenario without a goal gets one pair of half the length. */
function shortened(scenario: Scenario): Scenario {
  if (!isBudgeted || hasGoal(scenario)) return scenario;
  const half = { ...scale, seconds: scale.seconds / 2 };
  return { ...scenario, pairsMax: 1, run: (target) => scenario.run(target, half) };
}

async function compare(
  scenarios: readonly Scenario[],
  ours: Contender,
  theirs: Contender,
): Promise<readonly Row[]> {
  const endMs = performance.now() + budgetSeconds * 1000;
  const rows = new Map<Scenario, Row>(
    scenarios.map((scenario) => [scenario, { scenario, pairs: [] }]),
  );
  const secondsOf = new Map<Scenario, number>();
  for (let pair = 0; pair < pairCount; pair += 1) {
    const due = [...rows.values()]
      .filter(
        ({ scenario, failure }) => failure === undefined && pair < (scenario.pairsMax ?? Infinity),
      )
      .map(({ scenario }) => scenario);
    const seconds = due.reduce((sum, scenario) => sum + (secondsOf.get(scenario) ?? 0), 0);
    if (isBudgeted && performance.now() + seconds * 1000 > endMs) break;
    for await (const [scenario, outcome] of runPair(due, { ours, theirs }, scale, pair)) {
      const { pairs } = rows.get(scenario) as Row;
      if (outcome.kind === 'failed') {
        rows.set(scenario, { scenario, pairs, failure: outcome.reason });
        process.exitCode = 1;
        continue;
      }
      rows.set(scenario, { scenario, pairs: [...pairs, outcome.pair] });
      secondsOf.set(scenario, outcome.seconds);
      console.log(
        formatRow({ scenario, pairs: [outcome.pair] }),
        `${outcome.seconds.toFixed(0)} s`,
      );
    }
  }
  return [...rows.values()];
}

function publish(rows: readonly Row[]): void {
  const pairs = Math.max(...rows.map((row) => row.pairs.length));
  const withoutGoal = isBudgeted ? '; rows without a goal have one pair of half the length' : '';
  const settings = isQuick
    ? ', one short pair; a million stands for 20,000'
    : `, pairs: ${pairs} (1 for long scenarios), ${scale.seconds} s a load${withoutGoal}`;
  const by = measuredBy(isQuick ? 'make bench-quick' : 'make bench').replace(/\.$/, `${settings}.`);
  const text = `${by}\n\n${formatReport(rows)}\n\n${formatGoals(rows)}\n`;
  console.log(`\n${text}`);
  if (isQuick || only.length > 0) return;
  writeMarkedSection('docs/benchmarks.md', 'bench', text);
  writeOverview(text);
}

const missing = missingPeers('etcd', 'etcdctl', 'etcdutl', 'benchmark') || (await missingH2load());
if (missing !== false) {
  console.error(`bench: ${missing}`);
  process.exit(1);
}
const chosen = all
  .filter((scenario) =>
    only.length === 0
      ? !isQuick || hasGoal(scenario)
      : only.some((start) => scenario.name.startsWith(start)),
  )
  .map(shortened);
if (chosen.length === 0) {
  console.error(`bench: ONLY must match one of\n${all.map(({ name }) => name).join('\n')}`);
  process.exit(1);
}
const ours = install('etcd-ts', repositoryRoot);
if (against.length === 0) publish(await compare(chosen, ours, goEtcd));
for (const theirs of against.map((path) => install(path, resolve(path)))) {
  const report = formatReport(await compare(chosen, ours, theirs));
  console.log(`\nThis checkout / ${theirs.name}\n\n${report}\n`);
}
