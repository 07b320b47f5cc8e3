import type { Clock } from '../../../base/clock.ts';
import type { Log, LogFields } from '../../../base/log.ts';
import type { Share } from '../../../proto/generated/etcdtspb.ts';
import type { Job } from '../../scheduling/job.ts';
import { internalClient } from '../../scheduling/job.ts';
import type { Resource, SharingMeter } from '../../scheduling/meter.ts';
import { resources } from '../../scheduling/meter.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import { HeavyHitters, largest } from './heavy-hitters.ts';

/**
 * Usage is summed up in periods of five minutes. One hour of them is kept, in at most 3,072 rows.
 */
const periodMs = 300_000;
const periodsMax = 12;
const rowsMax = 64;
/** A longer wait than this is counted and logged. etcd warns of a request that takes as long. */
const longWaitMs = 100;
const logIntervalMs = 10_000;

type Row = { -readonly [Field in keyof Share]: Share[Field] };
type Period = { readonly startMs: number; readonly rows: Record<Resource, HeavyHitters<Row>> };

function perResource<T>(make: (resource: Resource) => T): Record<Resource, T> {
  return Object.fromEntries(resources.map((one) => [one, make(one)])) as Record<Resource, T>;
}

function newRow(name: string, resource: string): Row {
  return { name, resource, usedMs: 0, waitedMs: 0, longestWaitMs: 0, refused: 0 };
}

/**
 * Remembers which clients used the member's shared resources, such as event loop time and memory,
 * and which clients waited for them. Cheap calls are not recorded.
 */
export class Contention implements SharingMeter {
  /**
   * The totals for metrics. Metrics have no label for the client, because anyone who can connect
   * could then create any number of series.
   */
  readonly totals = perResource(() => ({ waitedMs: 0, longWaits: 0, refused: 0 }));
  longSlices = 0;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Newest first. */
  #periods: Period[] = [];
  readonly #loggedMs = new Map<string, number>();

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  used(resource: Resource, client: Client, ms: number): void {
    if (client !== internalClient) this.#table(resource).hit(client.name, ms).usedMs += ms;
  }

  waited(resource: Resource, client: Client, ms: number): void {
    const row = this.#table(resource).hit(client.name, ms);
    row.waitedMs += ms;
    row.longestWaitMs = Math.max(row.longestWaitMs, ms);
    this.totals[resource].waitedMs += ms;
    if (ms <= longWaitMs) return;
    this.totals[resource].longWaits += 1;
    this.#warn('a client waited for its turn', resource, client, { 'waited-ms': Math.round(ms) });
  }

  refused(resource: Resource, client: Client): void {
    this.#table(resource).hit(client.name, longWaitMs).refused += 1;
    this.totals[resource].refused += 1;
    this.#warn('refused the client that asks for most', resource, client, {});
  }

  ranLong({ client, describe }: Job, ms: number): void {
    const message = 'a slice of work held up the event loop';
    this.longSlices += 1;
    if (!this.#isDue(message, 1_000)) return;
    this.#log.warn(message, {
      request: describe(),
      client: client.name,
      'took-ms': Math.round(ms),
    });
  }

  report(): Share[] {
    const sinceMs = this.#clock.monotonicMs() - periodsMax * periodMs;
    const periods = this.#periods.filter(({ startMs }) => startMs > sinceMs);
    const rows = periods.flatMap((period) => resources.flatMap((one) => period.rows[one].rows));
    const groups = Map.groupBy(rows, ({ name, resource }) => `${resource} ${name}`);
    const sums = Array.from(groups.values(), (same): Share => {
      const sum = (of: (row: Row) => number) =>
        Math.round(same.reduce((all, row) => all + of(row), 0));
      return {
        ...(same[0] as Row),
        usedMs: sum((row) => row.usedMs),
        waitedMs: sum((row) => row.waitedMs),
        longestWaitMs: Math.round(Math.max(...same.map((row) => row.longestWaitMs))),
        refused: sum((row) => row.refused),
      };
    });
    return largest(
      sums,
      (row) => row.usedMs,
      (row) => row.longestWaitMs,
    );
  }

  #table(resource: Resource): HeavyHitters<Row> {
    const nowMs = this.#clock.monotonicMs();
    let [period] = this.#periods;
    if (period === undefined || nowMs - period.startMs >= periodMs) {
      const rows = perResource((one) => new HeavyHitters(rowsMax, (name) => newRow(name, one)));
      period = { startMs: nowMs, rows };
      this.#periods = [period, ...this.#periods].slice(0, periodsMax);
    }
    return period.rows[resource];
  }

  #warn(message: string, resource: Resource, client: Client, fields: LogFields): void {
    if (!this.#isDue(message + resource, logIntervalMs)) return;
    const [heaviest] = this.#table(resource).rows.sort((a, b) => b.usedMs - a.usedMs);
    const cause = heaviest !== undefined &&
      heaviest.usedMs > 0 && { 'heaviest-client': heaviest.name };
    this.#log.warn(message, {
      resource,
      client: client.name,
      remote: client.address,
      ...fields,
      ...cause,
    });
  }

  #isDue(line: string, intervalMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#loggedMs.get(line) ?? Number.NEGATIVE_INFINITY) < intervalMs) return false;
    this.#loggedMs.set(line, nowMs);
    return true;
  }
}
