/** The suites of the release check. A new suite of any tier is among them unless it is named here. */
import { availableParallelism } from 'node:os';
import { pasts } from '../../sim/operator/mistakes/earlier-events.ts';
import { firstPast } from '../../sim/operator/mistakes/production.ts';
import { stories } from '../../sim/operator/pairs.ts';
import { replicaStories } from '../../sim/operator/replica-pairs.ts';
import { takeoverStories } from '../../sim/operator/takeover-pairs.ts';
import type { Lanes, Suite } from '../suite.ts';
import { ciSuites, longSuites, testSuites } from '../tiers.ts';
import { hasProgram } from '../tools.ts';

/** Two judge no figure, `lab` tests no part of the product, and `rounds` repeats `make test`. */
const leftOut = ['bench', 'failover', 'lab', 'rounds'];
/** These limit, measure or fill the processors, so only the simulations run beside them. */
const alone = ['stable-leader', 'bystander', 'fleet', 'apiserver', 'e2e-install'];
/** These judge times too, but mostly wait, so two of them run at once. */
const waiting = ['ride', 'slow-links', 'fleet-stand-ins'];
/** These roll several clusters at once. Beside other labs, their API server times out. */
const crowded = ['e2e-security', 'e2e-applications'];

const laneForEachCore = (): Lanes =>
  Array.from({ length: Math.min(8, availableParallelism()) }, () => ({}));
const sharedLanes = laneForEachCore();
const backgroundLanes = laneForEachCore();
const waitingLanes: Lanes = [{}, {}];
/** Stories mostly wait, so several labs run side by side. On kind they would share one cluster. */
const labs: Lanes = hasProgram('kind') ? [{}] : [{ K8S_LAB_ID: '18' }, { K8S_LAB_ID: '19' }];
/** Several labs with workers overload two cores, until kube-proxy lags and writes are refused. */
const labWithWorkers: Lanes = hasProgram('kind') ? labs : [{ K8S_LAB_ID: '20' }];

/** The smaller fleets make the same assertions, and only add figures. */
const largestFleetOnly = { FLEET_SIZES: '200' };

/**
 * Seeds that have found a fault, each as the command that repeats it. The operator's are not kept:
 * one more call gives them other faults, so a fix gets a named test (docs/internals/testing.md).
 */
const onceFailed: Suite = {
  name: 'once-failed',
  turn: 'background',
  lanes: backgroundLanes,
  commands: [
    'SEED=137295391 node src/etcd/db/damage/damage.seeds.test.ts',
    'SEED=1057430526 node src/etcd/db/damage/surgery.seeds.test.ts',
    'npm run --silent sim -- 100788',
    'npm run --silent sim -- 517198552',
  ],
};

const sim = 'npm run --silent sim --';
const simOperator = 'npm run --silent sim:operator --';
const simPairs = 'npm run --silent sim:pairs';
const simMistakes = 'npm run --silent sim:mistakes';

/** Each case matches exactly one of these. Only the first past has pairs, which are half of all. */
const mistakePatterns = [
  `after ${firstPast}: delete the pair .* / running`,
  `after ${firstPast}: delete the pair .* / stopped`,
  `after ${firstPast}: (?!delete the pair )`,
  ...Object.keys(pasts).map((past) => `after ${past}:`),
];

/** Long commands, and the short jobs with fixed seeds that run in their place. */
const replacements: Readonly<Record<string, readonly string[]>> = {
  [`${sim} --minutes 10`]: seedJobs(`${sim} --from`, 1_000, 200),
  [`${sim} --backups --minutes 10`]: seedJobs(`${sim} --backups --from`, 300, 50),
  [`${sim} --replica --minutes 10`]: seedJobs(`${sim} --replica --from`, 200, 50),
  [`${simOperator} --minutes 10`]: [
    ...seedJobs(`${simOperator} --seed`, 600, 50),
    ...seedJobs(`${simOperator} --shuffled --seed`, 100, 50),
  ],
  [simMistakes]: mistakePatterns.map((pattern) => `${simMistakes} -- '${pattern}'`),
  [simPairs]: Object.keys({ ...stories, ...takeoverStories, ...replicaStories }).map(
    (story) => `${simPairs} -- "${story} /"`,
  ),
};

const shortSuites = [...testSuites, ...ciSuites];

/** The short suites leave the simulations no processor time, so they come last. */
export const releaseSuites: readonly Suite[] = [
  ...longSuites
    .filter(({ name }) => !leftOut.includes(name))
    .flatMap(partsOf)
    .map(fromLongTier),
  onceFailed,
  ...shortSuites.map(fromShortTier),
];

/** One of the fleet's tests fills the processors, and the other only waits. */
function partsOf(suite: Suite): readonly Suite[] {
  if (suite.name !== 'fleet') return [suite];
  const standIns = 'test/fleet/stand-ins.test.ts';
  return [
    { ...suite, files: [...(suite.files ?? []), `!${standIns}`] },
    { ...suite, name: 'fleet-stand-ins', files: [standIns] },
  ];
}

function fromShortTier(suite: Suite): Suite {
  const seeded = { ...suite, env: { DEFAULT_SEED: '20261123', ...suite.env } };
  // The generators rewrite sources, so a job that ended beside them would find its inputs changed.
  if (suite.name === 'check') return { ...seeded, atOnce: 1, turn: 'first' };
  return isStory(suite) ? { ...seeded, ...scheduleOf(suite) } : seeded;
}

function fromLongTier(suite: Suite): Suite {
  const { name, commands = [] } = suite;
  return {
    ...suite,
    name: shortSuites.some((short) => short.name === name) ? `long-${name}` : name,
    // With the seed of `.ci/run`, the first rounds would repeat that tier's.
    env: { DEFAULT_SEED: '20261230', ...suite.env, ...(name === 'fleet' && largestFleetOnly) },
    commands: commands.flatMap((command) => replacements[command] ?? command),
    ...scheduleOf(suite),
  };
}

function isStory({ through }: Suite): boolean {
  return through === 'test/e2e/run.sh';
}

function scheduleOf(suite: Suite): Pick<Suite, 'turn' | 'lanes'> {
  const { name, env = {} } = suite;
  // Even at the lowest priority, the simulations make Go etcd fail etcd's tests of watch latency.
  if (name === 'upstream') return { turn: 'first' };
  // The simulations have a clock of their own, so no wait for a processor can fail them.
  if (name.startsWith('sim')) return { turn: 'background', lanes: backgroundLanes };
  if (waiting.includes(name)) return { lanes: waitingLanes };
  if (crowded.includes(name)) return {};
  if (alone.includes(name)) return isStory(suite) ? { lanes: labs } : {};
  if (!isStory(suite)) return { turn: 'together', lanes: sharedLanes };
  return { turn: 'together', lanes: 'K8S_NODES' in env ? labWithWorkers : labs };
}

/** The seeds begin beyond those of `make seeds`. */
function seedJobs(command: string, count: number, perJob: number): readonly string[] {
  return Array.from(
    { length: count / perJob },
    (_, index) => `${command} ${100_000 + index * perJob} --seeds ${perJob}`,
  );
}
