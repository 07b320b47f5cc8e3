/**
 * The real operator, with two operator pods, and a fleet of clusters. It asserts what time does not
 * decide, and prints the figures of docs/reference/benchmarks.md.
 *
 *   make fleet
 *   FLEET_SIZES=0,100 FLEET_STEPS=rest FLEET_NODE_OPTIONS=--cpu-prof make fleet
 *
 * FLEET_SIZES         the numbers of clusters to measure at, rising; 0 gives the cost of each one
 * FLEET_STEPS         some of rest,zone,repairs; the last two run at the last size
 * FLEET_REST_SECONDS  how long each measurement at rest takes
 * FLEET_REAL          0 leaves the real cluster out, which `rest` does not need
 * FLEET_NODE_OPTIONS  NODE_OPTIONS of both operator pods
 *
 * Each size has new operators. Their logs and profiles are in .cache/fleet/fleet/SIZE-leader and
 * SIZE-passive; a profile covers the whole process, and the measurement is its last seconds.
 * Without make: `LAUNCHER=… test/fleet/own-machine.sh test/fleet/fleet.test.ts`.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { isPodReady } from '../../src/operator/kubernetes-client/read-objects.ts';
import { changesIn, nameOf, summaryOf, writesIn } from './control-plane.ts';
import { Fleet, realName, say, standInName } from './fleet.ts';
import { zoneOf } from './nodes.ts';
import { RealWriter } from './real-writer.ts';
import { measureRest, meterShares, perCluster, type Rest, sayCost } from './rest.ts';
import { loseZone, replaceZone } from './zone-loss.ts';

const sizes = (process.env['FLEET_SIZES'] ?? '0,100,200').split(',').map(Number);
const steps = (process.env['FLEET_STEPS'] ?? 'rest,zone,repairs').split(',');
const hasReal = process.env['FLEET_REAL'] !== '0';

/** The most clusters that the chart's default resources are meant for. */
const CHART_CLUSTERS_MAX = 200;
/** What the production guide advises for a thousand. */
const LARGE_LIMIT_MIB = 1_536;
const SECRET_READS_MAX = 6;
/** The clusters that have an unready pod when an operator starts. */
const UNREADY_CLUSTERS = 10;
/** The calls that only look at a member. */
const looks = /^(Check|Observe|Authenticate|(Auth)?Status|(Member|User|Role)(List|Get)|GET .*)$/;

test('a fleet', async (t) => {
  await using fleet = await Fleet.start('fleet');
  let empty: Rest | undefined;
  for (const size of sizes) {
    await fleet.stopOperator();
    await grow(fleet, size);
    await restart(t, fleet, size);
    if (!steps.includes('rest')) continue;
    const rest = await measureRest(fleet);
    if (size === 0) empty = rest;
    else if (empty !== undefined) say(`  each cluster: ${perCluster(rest, empty, size)}`);
    await t.test(`with ${size} idle clusters the operator writes nothing`, () => {
      assert.deepEqual(rest.needlessWrites, []);
    });
    await t.test(`and reads at most ${SECRET_READS_MAX} Secrets a minute for each`, () => {
      const reads = rest.requests.filter(({ resource }) => resource === 'secrets').length;
      // The measurement may begin or end in a pass.
      assert.ok(reads <= size * SECRET_READS_MAX * (rest.seconds / 60 + 1), `it read ${reads}`);
    });
  }
  if (steps.includes('zone')) await zone(t, fleet);
  assert.deepEqual([...fleet.standIns.unanswered], []);
});

async function grow(fleet: Fleet, size: number): Promise<void> {
  if (size === 0) return;
  if (fleet.all.length === 0) {
    await fleet.startOperator('forming', fleet.chartLimitMib);
    await fleet.form([standInName(0), ...(hasReal ? [realName(0)] : [])]);
    await fleet.stopOperator();
    say('the first clusters have formed');
  }
  await fleet.growTo(size);
}

/** A new operator knows only what the API server and the members tell it. */
async function restart(t: TestContext, fleet: Fleet, size: number): Promise<void> {
  const { standIns, kubelets, plane } = fleet;
  const limitMib = size <= CHART_CLUSTERS_MAX ? fleet.chartLimitMib : LARGE_LIMIT_MIB;
  say(`${size} clusters, and ${limitMib} MiB for each operator pod`);
  // The API server lists these last.
  const names = [...standIns.clusters.keys()].slice(1).slice(-UNREADY_CLUSTERS);
  const unready = () => kubelets.podsIn(1).filter((pod) => names.includes(nameOf(pod).namespace));
  kubelets.failProbes(unready());
  await fleet.until('the pods are unready', () => !unready().some(isPodReady));
  const containers = () => ({ ...kubelets.counts, restarts: kubelets.restarts });
  const [startMs, before, requests] = [performance.now(), containers(), plane.record()];
  standIns.calls.clear();
  const shares = meterShares(fleet);
  await fleet.startOperator(String(size), limitMib);
  const untilSeen = async (what: string, addresses: readonly string[]): Promise<void> => {
    await fleet.until(`the operator has seen ${what}`, () => {
      const members = addresses.flatMap((address) => standIns.members.get(address) ?? []);
      const unseen = members.filter(({ askedMs, streams }) => askedMs < startMs || streams === 0);
      return unseen.length === 0 || `${unseen.length} are left`;
    });
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
    say(`the operator has seen ${what} ${seconds} s after its start`);
  };
  await untilSeen(
    `${names.length} unready members`,
    unready().map(({ status }) => status?.podIP ?? ''),
  );
  kubelets.failProbes([]);
  await untilSeen('all', [...standIns.members.keys()]);
  say(shares());
  await fleet.untilCalm();
  sayCost(fleet, requests());
  await t.test(`an operator that starts beside ${size} clusters disturbs no member`, () => {
    assert.deepEqual(changesIn(requests()), []);
    assert.deepEqual(
      [...standIns.calls.keys()].filter((name) => !looks.test(name)),
      [],
    );
    assert.deepEqual(containers(), before);
  });
  await t.test('and rewrites no status that has not changed', () => {
    const isUnchanged = (name: string) => standIns.clusters.has(name) && !names.includes(name);
    assert.equal(
      summaryOf(writesIn(requests()).filter(({ namespace }) => isUnchanged(namespace))),
      'none',
    );
  });
}

/** The zone of the real cluster's leader fails. */
async function zone(t: TestContext, fleet: Fleet): Promise<void> {
  const { standIns } = fleet;
  await using writer = await RealWriter.start(fleet, realName(0));
  await fleet.until('the real cluster takes writes', () => writer.ledger.acknowledgedCount > 5);
  const { members = [] } = fleet.clusters.get(realName(0), 'main')?.status ?? {};
  const lost = zoneOf(members.find(({ isLeader }) => isLeader)?.node ?? '');
  await loseZone(fleet, lost);
  await t.test('no member is replaced while a third of the nodes are silent', () => {
    assert.deepEqual(
      [...standIns.calls.keys()].filter((name) => /^Member(?!List)/.test(name)),
      [],
    );
  });
  if (steps.includes('repairs')) {
    const variable = fleet.chart.container.env?.find(({ name }) => name.endsWith('_COPIES'));
    const limit = Number(variable?.value);
    // Twice the limit shows that places are passed on.
    await replaceZone(fleet, lost, Math.min(2 * limit, standIns.clusters.size));
    await t.test(`at most ${limit} repairs copy data at once`, () => {
      assert.ok(standIns.learnersMax <= limit, `${standIns.learnersMax} did`);
    });
  }
  await t.test('the real cluster has lost no write', async () => {
    assert.deepEqual(await writer.complaints(), []);
    say(`the real cluster has all ${writer.ledger.acknowledgedCount} acknowledged writes`);
  });
}
