/**
 * `make bench`: measures etcd-ts beside Go etcd in alternating pairs and checks the project's
 * goals. A whole run of three pairs or more writes each row to docs/reference/benchmarks.md as soon
 * as it is measured, and updates the chart and the README's table.
 *
 *   --quick                 one short pair of the scenarios that have a goal
 *   ONLY=name[,name…]       the scenarios whose names start this way, long ones too
 *   ONLY=bystander[-name]   instead, a modest client beside careless ones; a load lasts 5 s
 *   PUBLISH=1               writes the rows of ONLY too
 *   AGAINST=path[,path…]    other checkouts as opponents instead of Go etcd
 *   AGAINST=none            with ONLY=bystander, no opponent
 *   PAIRS=3                 the pairs of all but the long scenarios
 *   SECONDS_EACH=2          the length of a load; some rows, such as `steady`, take many
 *   SEED=n                  the sizes and counts of an earlier run
 *   K8S_APISERVER=path      another kube-apiserver than the lab's, for the row `apiserver`
 *   BENCH_HUGE=1            adds the long scenarios, ten million keys and 20 GB of history
 */

import { resolve } from 'node:path';
import { systemRandom } from '../../src/base/random.ts';
import { MemoryGroup } from '../support/processes/memory-group.ts';
import { missingPeers, repositoryRoot } from '../support/processes/peers.ts';
import { missingSmallVolumes } from '../support/storage/small-volume.ts';
import { measuredBy } from '../support/text/marked-section.ts';
import { chosenLoads, compareBystanders } from './bystander/table.ts';
import { type Contender, goEtcd, install } from './contender.ts';
import { missingH2load } from './load/h2load.ts';
import { kubeApiserverVersion, missingKubeApiserver } from './load/kube-apiserver.ts';
import { writeOverview } from './overview.ts';
import { compare } from './pairs.ts';
import { publishRows } from './published.ts';
import { formatGoals, formatPublished, formatReport, type Row } from './report.ts';
import { isHuge, type Scenario } from './scenario.ts';
import { apiserverScenario } from './scenarios/apiserver.ts';
import { controlPlaneScenarios } from './scenarios/control-plane.ts';
import { everydayScenarios } from './scenarios/everyday.ts';
import { growthScenarios } from './scenarios/growth.ts';
import { leaseScenarios } from './scenarios/lease.ts';
import { maintenanceScenarios } from './scenarios/maintenance.ts';
import { podScenarios } from './scenarios/pod.ts';
import { putScenarios } from './scenarios/put.ts';
import { rangeScenarios } from './scenarios/range.ts';
import { smallDiskScenarios } from './scenarios/small-disks.ts';
import { steadyScenario } from './scenarios/steady.ts';
import { waitScenarios } from './scenarios/waits.ts';
import { watchScenarios } from './scenarios/watch.ts';

const all: readonly Scenario[] = [
  ...everydayScenarios,
  ...rangeScenarios,
  ...putScenarios,
  ...watchScenarios,
  ...leaseScenarios,
  ...maintenanceScenarios,
  ...growthScenarios,
  ...waitScenarios,
  ...controlPlaneScenarios,
  steadyScenario,
  ...smallDiskScenarios,
  ...podScenarios,
  apiserverScenario,
];

const publishedPairsMin = 3;

function refuse(why: string): never {
  console.error(`bench: ${why}`);
  process.exit(1);
}

const listOf = (variable: string): string[] =>
  (process.env[variable] ?? '').split(',').filter((word) => word !== '');

function numberOf(variable: string, otherwise: number): number {
  const value = Number(process.env[variable] || otherwise);
  return value > 0 ? value : refuse(`${variable} must be a number above 0`);
}

const isQuick = process.argv.includes('--quick');
const only = listOf('ONLY');
const against = listOf('AGAINST');
const plan = {
  isQuick,
  seconds: numberOf('SECONDS_EACH', isQuick ? 0.2 : 2),
  pairs: numberOf('PAIRS', isQuick ? 1 : publishedPairsMin),
  seed: Math.ceil(numberOf('SEED', 1 + systemRandom.below(1_000_000))),
};

const noApiserver = missingKubeApiserver();
const noVolumes = missingSmallVolumes();

function isChosen({ name, table, isLong, needsVolumes, goals = [] }: Scenario): boolean {
  if (only.length > 0) return only.some((start) => name.startsWith(start));
  if (table === 'kubernetes') return !isQuick && noApiserver === false;
  if (needsVolumes === true) return !isQuick && noVolumes === false;
  return isQuick ? goals.length > 0 : isHuge || !isLong;
}

const isPublished =
  !isQuick &&
  against.length === 0 &&
  (process.env['PUBLISH'] === '1' || ['', 'bystander'].includes(only.join()));

function describeRun(settings: string): string {
  const choice = only.length > 0 ? ` ONLY=${only.join()}` : '';
  const command = `SEED=${plan.seed} make ${isQuick ? 'bench-quick' : 'bench'}${choice}`;
  return measuredBy(command).replace(/\.$/, `, ${settings}.`);
}

const run = describeRun(
  isQuick
    ? 'one short pair; a million stands for 20,000'
    : `${plan.pairs} pairs, ${plan.seconds} s a load`,
);

function publish(row: Row): void {
  const pairs = row.scenario.onePairOf && row.pairs.length > 0 ? plan.pairs : row.pairs.length;
  if (!isPublished || pairs < publishedPairsMin) return;
  const tables = formatPublished(row);
  if (row.scenario !== apiserverScenario) publishRows('bench', tables, run);
  else publishRows('apiserver', tables, run.replace(/\.$/, `, ${kubeApiserverVersion()}.`));
  writeOverview();
}

async function rowsAgainst(theirs: Contender): Promise<readonly Row[]> {
  const rows = await compare(chosen, { ours, theirs }, plan, publish);
  if (rows.some(({ failure }) => failure !== undefined)) process.exitCode = 1;
  return rows;
}

const careless = chosenLoads(only);
if (careless.length > 0) {
  const lack = missingPeers('etcd') || (!MemoryGroup.isPossible() && 'memory limits need root');
  if (lack !== false) refuse(lack);
  const [path] = against;
  const opponent = (): Contender => (path === undefined ? goEtcd : install(path, resolve(path)));
  const theirs = path === 'none' ? undefined : opponent();
  const seconds = numberOf('SECONDS_EACH', 5);
  const scale = { ...plan, seconds, isPublished, run: describeRun(`${seconds} s a load`) };
  await compareBystanders(careless, install('etcd-ts', repositoryRoot), theirs, scale);
  process.exit();
}
const missing =
  missingPeers('etcd', 'etcdctl', 'etcdutl', 'client-load') || (await missingH2load());
if (missing !== false) refuse(missing);
const chosen = all.filter(isChosen);
if (chosen.length === 0)
  refuse(`ONLY must match one of\n${all.map(({ name }) => name).join('\n')}`);
if (noApiserver !== false && chosen.includes(apiserverScenario)) refuse(noApiserver);
if (noVolumes !== false && chosen.some(({ needsVolumes }) => needsVolumes === true))
  refuse(`a small disk ${noVolumes}`);
console.log(`SEED=${plan.seed}`);
if (noVolumes !== false && !isQuick && only.length === 0)
  console.log(`The rows of small disks are left out: such a disk ${noVolumes}.`);
if (noApiserver !== false && !isQuick && only.length === 0)
  console.log(`One row is left out, which ${noApiserver}.`);
if (!MemoryGroup.isPossible())
  console.log('The working set is left out: control groups need root.');
const ours = install('etcd-ts', repositoryRoot);
if (against.length === 0) {
  const rows = await rowsAgainst(goEtcd);
  // The goals are the project's own, so they are printed and not published.
  console.log(`\n${run}\n\n${formatReport(rows)}\n\n${formatGoals(rows)}\n`);
}
for (const theirs of against.map((path) => install(path, resolve(path)))) {
  console.log(`\nThis checkout / ${theirs.name}\n\n${formatReport(await rowsAgainst(theirs))}\n`);
}
