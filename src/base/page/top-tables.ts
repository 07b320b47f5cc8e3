/** Builds the tables of `top`, for both the terminal and the web page. */

import { humanBytes } from '../text/human-bytes.ts';
import { plural } from '../text/plural.ts';
import { countText, rateText } from './format.ts';
import type { Share } from './top-picture.ts';
import {
  type Holder,
  type Load,
  type Order,
  type Space,
  type SpaceUsage,
  type Traffic,
  weightOf,
} from './top-picture.ts';

export type TopTable = {
  /** The first one is the table's title. */
  readonly columns: readonly string[];
  readonly rows: readonly { readonly cells: readonly string[]; readonly isMarked: boolean }[];
};

type Columns<Row> = Readonly<Record<string, (row: Row) => string>>;

const rate = (value: number): string => (value > 0 && value < 0.1 ? '<0.1' : rateText(value));
const bytes = (value: number): string => humanBytes(Math.round(value));

const load = {
  'Req/s': ({ perSecond }) => rate(perSecond.requests),
  'Writes/s': ({ perSecond }) => rate(perSecond.writes),
  'Err/s': ({ perSecond }) => rate(perSecond.errors),
  'In/s': ({ perSecond }) => bytes(perSecond.bytesIn),
  'Out/s': ({ perSecond }) => bytes(perSecond.bytesOut),
  'ms/s': ({ perSecond }) => rate(perSecond.micros / 1_000),
} satisfies Columns<Load>;

const sizes = {
  Live: (row) => bytes(row.liveBytes),
  History: (row) => bytes(row.historyBytes),
  'Old versions': (row) => countText(row.historyVersions),
} satisfies Columns<SpaceUsage>;

const held = {
  Watchers: (row) => countText(row.watchers),
  Slow: (row) => countText(row.slowWatchers),
  Behind: (row) => countText(row.revisionsBehind),
  Leases: (row) => countText(row.heldLeases),
  Late: (row) => countText(row.lateLeases),
} satisfies Columns<Holder>;

const shared = {
  Queue: (row) => row.resource,
  'Used s': (row) => rate(row.usedMs / 1_000),
  'Waited s': (row) => rate(row.waitedMs / 1_000),
  'Worst ms': (row) => countText(row.longestWaitMs),
  Refused: (row) => countText(row.refused),
} satisfies Columns<Share>;

/** The most useful tables come first. */
export function topTables(traffic: Traffic, space: Space | undefined, order?: Order): TopTable[] {
  const { prefixes = [], keys = [] } = space?.report ?? {};
  const large = innermost(prefixes, (row) => row.liveBytes + row.historyBytes);
  const busy = innermost(traffic.prefixes, (row) => weightOf(row, order ?? 'requests'));
  const withClient = (...names: (keyof typeof load)[]): Columns<Load> => ({
    ...Object.fromEntries(names.map((name) => [name, load[name]])),
    'Last client': (row) => row.client,
  });
  const isSlow = (row: Holder): boolean => row.slowWatchers + row.lateLeases > 0;
  return [
    topTable('Clients', traffic.clients, load),
    topTable('Space by prefix', large, { Keys: (row) => countText(row.liveKeys), ...sizes }),
    topTable('Requests by prefix', busy, load),
    topTable('Watchers and leases', traffic.holders, held, isSlow),
    topTable('Most written keys', traffic.keys, withClient('Writes/s', 'In/s')),
    topTable('Costliest ranges', traffic.ranges, withClient('Req/s', 'Out/s', 'ms/s')),
    topTable('Largest keys', keys, sizes),
    topTable('Users', traffic.users, load),
    topTable('Connections', traffic.connections, withClient('Req/s', 'In/s', 'Out/s')),
    topTable('Waits, last hour', traffic.shares, shared, (row) => row.refused > 0),
  ];
}

/** One line on the traffic and one on the space. */
export function topSummary({ members, windowMs }: Traffic, space: Space | undefined): string[] {
  const each = members.map((one) => `${one.name} ${load['Req/s'](one)}`).sort();
  const seconds = Math.round(windowMs / 1_000);
  return [
    seconds === 0
      ? 'Requests: counting has just begun'
      : `Requests per second over the last ${seconds} s: ${each.join(', ')}`,
    `Space: ${space === undefined ? 'unknown' : spaceText(space)}`,
  ];
}

function spaceText({ report, scannedKeys }: Space): string {
  if (report?.total === undefined)
    return `scanning, ${plural(countText(scannedKeys), 'key')} so far`;
  const { liveKeys, liveBytes, historyBytes } = report.total;
  const sums = `${bytes(liveBytes)} live, ${bytes(historyBytes)} of history`;
  return `${plural(countText(liveKeys), 'key')}, ${sums}, at revision ${report.lastRevision}`;
}

export function topTable<Row extends { readonly name: string }>(
  title: string,
  rows: readonly Row[],
  columns: Columns<NoInfer<Row>>,
  isMarked: (row: Row) => boolean = () => false,
): TopTable {
  return {
    columns: [title, ...Object.keys(columns)],
    rows: rows.map((row) => ({
      cells: [
        isMarked(row) ? `! ${row.name}` : row.name,
        ...Object.values(columns).map((cell) => cell(row)),
      ],
      isMarked: isMarked(row),
    })),
  };
}

/**
 * Leaves out a prefix if a longer one accounts for nine tenths of its size. For example, `/app/` is
 * left out if nearly all of it is in `/app/logs/`.
 */
function innermost<Row extends { readonly name: string }>(
  rows: readonly Row[],
  size: (row: Row) => number,
): Row[] {
  const explains = (inner: Row, outer: Row): boolean =>
    inner !== outer && inner.name.startsWith(outer.name) && size(inner) >= 0.9 * size(outer);
  return rows.filter((outer) => !rows.some((inner) => explains(inner, outer)));
}
