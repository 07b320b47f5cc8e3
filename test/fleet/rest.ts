/** Measures what the running operator costs while nothing happens. */
import { setTimeout as sleep } from 'node:timers/promises';
import { conditionIn } from '../../src/operator/api/conditions.ts';
import { type ApiRequest, nameOf, summaryOf, writesIn } from './control-plane.ts';
import { type Fleet, type StoredCluster, say } from './fleet.ts';
import { processorMsOf } from './operator-pod.ts';

/** By default the mean time between two passes over a cluster at rest. */
const restSeconds = Number(process.env['FLEET_REST_SECONDS'] ?? 90);

export type Rest = {
  readonly seconds: number;
  /** The leader's, then the passive pod's. */
  readonly millicores: readonly number[];
  /** The mean of one reading a second. */
  readonly mebibytes: readonly number[];
  readonly requests: readonly ApiRequest[];
  /** The writes, but for those to a cluster that had news meanwhile. */
  readonly needlessWrites: ReturnType<typeof writesIn>;
};

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/** On a busy machine, real members report a slow disk or hold an election, and that is written. */
function newsOf({ status }: StoredCluster): string {
  const terms = status?.members.map(({ raftTerm }) => raftTerm);
  return JSON.stringify([terms, conditionIn(status, 'StorageHealthy')]);
}

export async function measureRest(fleet: Fleet): Promise<Rest> {
  const { operators, plane, standIns } = fleet;
  const requests = plane.record();
  standIns.calls.clear();
  const before = new Map(fleet.all.map((one) => [nameOf(one).namespace, newsOf(one)]));
  const [startMs, usedMs] = [performance.now(), operators.map((one) => one.processorMs)];
  const readings: (readonly number[])[] = [];
  while (performance.now() - startMs < restSeconds * 1_000) {
    await sleep(1_000);
    fleet.checkReplicas();
    readings.push(operators.map((one) => one.workingSetMib));
  }
  const passed = (performance.now() - startMs) / 1_000;
  const changed = fleet.all.filter((one) => before.get(nameOf(one).namespace) !== newsOf(one));
  for (const one of changed) say(`${nameOf(one).namespace} was not idle: ${newsOf(one)}`);
  const made = requests();
  const rest = {
    seconds: passed,
    millicores: operators.map((one, at) => (one.processorMs - (usedMs[at] ?? 0)) / passed),
    mebibytes: operators.map((_, at) => sum(readings.map((one) => one[at] ?? 0)) / readings.length),
    requests: made,
    needlessWrites: writesIn(made).filter(({ namespace }) =>
      changed.every((one) => nameOf(one).namespace !== namespace),
    ),
  };
  say(`at rest for ${passed.toFixed(0)} s, leader + passive:`);
  say(`  ${both(rest.millicores)} millicores, ${both(rest.mebibytes)} MiB`);
  sayCost(fleet, rest.requests);
  return rest;
}

/** What each of `count` clusters adds to the cost of an operator without any. */
export function perCluster(rest: Rest, empty: Rest, count: number): string {
  const added = (of: 'millicores' | 'mebibytes') => (sum(rest[of]) - sum(empty[of])) / count;
  return `${added('millicores').toFixed(2)} millicores and ${added('mebibytes').toFixed(2)} MiB`;
}

/** Prints what the operator has used since its start, and what it has asked for. */
export function sayCost(fleet: Fleet, requests: readonly ApiRequest[]): void {
  const seconds = both(fleet.operators.map((one) => one.processorMs / 1_000));
  const peaks = both(fleet.operators.map((one) => one.peakMib));
  say(`  since its start: ${seconds} s of processor time, at most ${peaks} MiB`);
  say(`  requests to the API: ${summaryOf(requests)}`);
  say(`  calls to stand-ins: ${callsOf(fleet)}`);
}

/** Returns a function that says who has used the processor since now. */
export function meterShares(fleet: Fleet): () => string {
  const read = () => ({
    leader: fleet.operators[0]?.processorMs ?? 0,
    passive: fleet.operators[1]?.processorMs ?? 0,
    'stand-ins': processorMsOf(process.pid),
    // The fleet has process ids of its own, so /proc lists nothing else.
    'all, with the API server and its store': processorMsOf('[0-9]*'),
  });
  const before = Object.values(read());
  return () => {
    const shares = Object.entries(read()).map(
      ([who, ms], at) => `${((ms - Number(before[at])) / 1_000).toFixed(0)} ${who}`,
    );
    return `  processor seconds until then: ${shares.join(', ')}`;
  };
}

function both(figures: readonly number[]): string {
  return figures.map((one) => one.toFixed(1)).join(' + ');
}

function callsOf({ standIns }: Fleet): string {
  return [...standIns.calls].map(([name, count]) => `${count} ${name}`).join(', ') || 'none';
}
