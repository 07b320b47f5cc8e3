import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type {
  TrafficRequest,
  TrafficResponseInit,
  Usage,
} from '../../../proto/generated/etcdtspb.ts';
import type { Client } from '../../telemetry/calls/client.ts';
import { isWrite, type KeyOperation } from '../../telemetry/calls/key-operations.ts';
import { escapedKey, truncatedKey } from '../../telemetry/calls/names.ts';
import type { CallObserver, EndedCall } from '../../telemetry/calls/observer.ts';
import { HeavyHitters, largest } from './heavy-hitters.ts';
import type { Holders } from './holders.ts';
import { depthByDefault, prefixesOf, rangeName, shownPrefix } from './prefixes.ts';

/** Counting and scanning end this long after the last request from `etcd-ts top`. */
export const idleTimeoutMs = 60_000;
/**
 * Requests are counted in periods of 15 s, and five minutes of periods are kept. With six tables
 * per period, that is at most 32,256 rows.
 */
const periodMs = 15_000;
const periodsMax = 21;
const rowsMax = 256;

type Row = { -readonly [Field in keyof Usage]: Usage[Field] };

function newRow(name: string): Row {
  return {
    name,
    client: '',
    requests: 0,
    writes: 0,
    errors: 0,
    bytesIn: 0,
    bytesOut: 0,
    micros: 0,
  };
}

function add(row: Row, more: Usage): void {
  row.client = more.client;
  row.requests += more.requests;
  row.writes += more.writes;
  row.errors += more.errors;
  row.bytesIn += more.bytesIn;
  row.bytesOut += more.bytesOut;
  row.micros += more.micros;
}

/**
 * Adds usage to a row. A full table evicts the rows with the least weight, and one request weighs
 * as much as a kilobyte or a millisecond.
 */
function count(table: HeavyHitters<Row>, name: string, more: Usage): void {
  add(table.hit(name, more.requests + (more.bytesIn + more.bytesOut + more.micros) / 1_000), more);
}

class Period {
  readonly startMs: number;
  readonly total = newRow('');
  readonly users = new HeavyHitters(rowsMax, newRow);
  readonly clients = new HeavyHitters(rowsMax, newRow);
  readonly connections = new HeavyHitters(rowsMax, newRow);
  readonly prefixes = new HeavyHitters(rowsMax, newRow);
  readonly keys = new HeavyHitters(rowsMax, newRow);
  readonly ranges = new HeavyHitters(rowsMax, newRow);

  constructor(startMs: number) {
    this.startMs = startMs;
  }

  countClient(client: Client, usage: Row): void {
    usage.client = client.name;
    add(this.total, usage);
    count(this.users, client.user, usage);
    count(this.clients, client.name, usage);
    count(this.connections, client.address, usage);
  }

  countKey(operation: KeyOperation, usage: Usage): void {
    const { kind, key, rangeEnd } = operation;
    const prefixes = prefixesOf(key, depthByDefault);
    if (prefixes.length === 0) count(this.prefixes, '', usage);
    for (const prefix of prefixes) count(this.prefixes, prefix, usage);
    if (usage.writes > 0) add(this.keys.hit(rangeName(key, rangeEnd), 1), usage);
    else if (kind === 'range' && usage.bytesOut + usage.micros > 0) {
      count(this.ranges, rangeName(key, rangeEnd), usage);
    }
  }
}

type Table = 'users' | 'clients' | 'connections' | 'prefixes' | 'keys' | 'ranges';

/**
 * Counts a member's requests by sender and key, but only while `etcd-ts top` keeps asking for the
 * counts.
 */
export class Traffic implements CallObserver {
  isOn = false;
  readonly holders: Holders;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Newest first; empty while off. */
  #periods: Period[] = [];
  #askedMs = 0;

  constructor(holders: Holders, clock: Clock, log: Log) {
    this.holders = holders;
    this.#clock = clock;
    this.#log = log;
  }

  ended(call: EndedCall): void {
    const period = this.#periods[0];
    if (period === undefined || call.method === 'Traffic' || call.method === 'Space') return;
    const usage = newRow('');
    usage.requests = 1;
    usage.errors = call.error === undefined ? 0 : 1;
    usage.bytesIn = call.bytesIn;
    usage.bytesOut = call.bytesOut;
    usage.micros = Math.round(call.tookMs * 1_000);
    const operations = countedOperations(call.operations);
    for (const operation of operations) if (isWrite(operation)) usage.writes += 1;
    period.countClient(call.client, usage);
    if (operations.length === 0) return this.holders.ended(call);
    // The operations of a transaction share its time and its response evenly.
    usage.bytesOut = Math.round(usage.bytesOut / operations.length);
    usage.micros = Math.round(usage.micros / operations.length);
    for (const operation of operations) {
      usage.writes = isWrite(operation) ? 1 : 0;
      usage.bytesIn = operation.bytes;
      period.countKey(operation, usage);
    }
  }

  /** Counts what a stream sends, such as the events of watches. */
  sent(client: Client, bytes: number): void {
    const usage = newRow('');
    usage.bytesOut = bytes;
    this.#periods[0]?.countClient(client, usage);
  }

  /** Starts counting, or keeps it going. */
  async report(request: TrafficRequest): Promise<TrafficResponseInit> {
    const nowMs = this.#clock.monotonicMs();
    this.#askedMs = nowMs;
    if (!this.isOn) this.#start();
    const sinceMs = nowMs - (request.windowSeconds || 60) * 1_000;
    const oldest = this.#periods.findIndex(({ startMs }) => startMs <= sinceMs);
    const periods = this.#periods.slice(0, oldest < 0 ? undefined : oldest + 1).reverse();
    const prefix = truncatedKey(request.prefix);
    const depth = request.depth || depthByDefault;
    const isBelow = (name: string): boolean => name.startsWith(prefix);
    const isShallow = (name: string): boolean =>
      isBelow(name) && prefixesOf(name, depth + 1, prefix.length).length <= depth;
    const total = newRow('');
    for (const period of periods) add(total, period.total);
    return {
      windowMs: Math.round(nowMs - (periods[0]?.startMs ?? nowMs)),
      total,
      users: summed(periods, 'users', (name) => name || '(no user)'),
      clients: summed(periods, 'clients', String),
      connections: summed(periods, 'connections', String),
      prefixes: summed(periods, 'prefixes', shownPrefix, isShallow),
      keys: summed(periods, 'keys', escapedKey, isBelow),
      ranges: summed(periods, 'ranges', escapedKey, isBelow),
      holders: await this.holders.report(),
    };
  }

  #start(): void {
    this.isOn = true;
    this.#periods = [new Period(this.#askedMs)];
    this.#log.info('started counting requests for top');
    const stop = this.#clock.every(periodMs, () => {
      const nowMs = this.#clock.monotonicMs();
      this.#periods = [new Period(nowMs), ...this.#periods].slice(0, periodsMax);
      if (nowMs - this.#askedMs < idleTimeoutMs) return;
      stop();
      this.isOn = false;
      this.#periods = [];
      this.holders.forgetLeases();
      this.#log.info('stopped counting requests for top: no client is polling');
    });
  }
}

/** A transaction's compares are counted only if the transaction ran no other operation. */
function countedOperations(all: readonly KeyOperation[]): readonly KeyOperation[] {
  if (all.length < 2) return all;
  const ran = all.filter(({ kind }) => kind !== 'compare');
  return ran.length > 0 ? ran : all;
}

function summed(
  periods: readonly Period[],
  table: Table,
  shown: (name: string) => string,
  isWanted: (name: string) => boolean = () => true,
): Usage[] {
  const sums = new Map<string, Row>();
  for (const row of periods.flatMap((period) => period[table].rows)) {
    if (!isWanted(row.name)) continue;
    const sum = sums.get(row.name) ?? newRow(row.name);
    sums.set(row.name, sum);
    add(sum, row);
  }
  return largest(
    [...sums.values()],
    (row) => row.requests,
    (row) => row.bytesIn + row.bytesOut,
    (row) => row.micros,
  ).map((row) => ({ ...row, name: shown(row.name) }));
}
