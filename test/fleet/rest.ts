/** Measures what the running operator costs while nothing happens. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ApiRequest, summaryOf } from './control-plane.ts';
import { type Fleet, say } from './fleet.ts';

/** By default the mean time between two passes over a cluster at rest. */
const restSeconds = Number(process.env['FLEET_REST_SECONDS'] ?? 90);

export type Rest = {
  readonly seconds: number;
  /** The leader's, then the standby's. */
  readonly millicores: readonly number[];
  /** The mean of one reading a second. */
  readonly mebibytes: readonly number[];
  readonly requests: readonly ApiRequest[];
};

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

export async function measureRest(fleet: Fleet): Promise<Rest> {
  const { replicas, plane, standIns } = fleet;
  const requests = plane.record();
  standIns.calls.clear();
  const [startMs, usedMs] = [performance.now(), replicas.map((one) => one.processorMs)];
  const readings: (readonly number[])[] = [];
  while (performance.now() - startMs < restSeconds * 1_000) {
    await sleep(1_000);
    fleet.checkReplicas();
    readings.push(replicas.map((one) => one.workingSetMib));
  }
  const passed = (performance.now() - startMs) / 1_000;
  const rest = {
    seconds: passed,
    millicores: replicas.map((one, at) => (one.processorMs - (usedMs[at] ?? 0)) / passed),
    mebibytes: replicas.map((_, at) => sum(readings.map((one) => one[at] ?? 0)) / readings.length),
    requests: requests(),
  };
  say(`at rest for ${passed.toFixed(0)} s, leader + standby:`);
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
  const seconds = both(fleet.replicas.map((one) => one.processorMs / 1_000));
  const peaks = both(fleet.replicas.map((one) => one.peakMib));
  say(`  since its start: ${seconds} s of processor time, at most ${peaks} MiB`);
  say(`  requests to the API: ${summaryOf(requests)}`);
  say(`  calls to stand-ins: ${callsOf(fleet)}`);
}

function both(figures: readonly number[]): string {
  return figures.map((one) => one.toFixed(1)).join(' + ');
}

function callsOf({ standIns }: Fleet): string {
  return [...standIns.calls].map(([name, count]) => `${count} ${name}`).join(', ') || 'none';
}
