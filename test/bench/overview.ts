/**
 * Derives the README's table and the chart of throughput from the figures in
 * docs/reference/benchmarks.md. `make bench`, `failover` and `ride` run this after measuring;
 * `node test/bench/overview.ts` uses the existing figures.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { writeMarkedSection } from '../support/text/marked-section.ts';
import { parseRows, readPublished } from './published.ts';
import { columns, formatTable } from './report.ts';
import { tables } from './scenario.ts';

/** `ratios` has the median and, for a row's first figure, the least and the greatest. */
type Cell = { readonly ours: string; readonly theirs: string; readonly ratios: readonly string[] };
type OverviewRow = {
  /** The title of the table that the row is in. */
  readonly table: string;
  readonly title: string;
  /** The heading of the figure's column. */
  readonly unit: string;
  readonly figure: Cell;
};

/** Every figure that compares the two servers. */
export function overviewRows(report: string): OverviewRow[] {
  return parseRows(report).flatMap(([[table, title] = ['', ''], ...cells]) => {
    if (!Object.values<string>(tables).includes(table)) return [];
    return cells.flatMap(([unit, text]) => {
      const figure = parseCell(text);
      return figure ? { table, title, unit, figure } : [];
    });
  });
}

function parseCell(text: string): Cell | undefined {
  const [, ours, theirs, ...ratios] =
    /^(\S+) \/ (\S+): \*\*(\S+)\*\*(?: \((\S+)–(\S+)\))?$/.exec(text) ?? [];
  return ours === undefined || theirs === undefined ? undefined : { ours, theirs, ratios };
}

/** A row of the README: its label, and the published row and column that it quotes. */
type Quote = readonly [label: string, title: string, column: string];

export const rideColumns = {
  event: 'event',
  trials: 'trials',
  wait: 'Go: wait, s',
  locks: 'locks lost',
};

/** What `make ride` prints for a wait that lasted until the client's timeout or the trial's end. */
export const rideWords = { timeout: 'timeout', never: 'never' };
const unmeasuredWaits = new Map([
  [rideWords.timeout, { seconds: 5, text: 'a write times out at 5 s' }],
  [rideWords.never, { seconds: Infinity, text: 'never resumes in the 15 s' }],
]);

/** The events of `make ride` that befall the leader. */
function rideRows(report: string) {
  return parseRows(report).filter((cells) => cells.get(rideColumns.event)?.startsWith('leader'));
}

function rideLine(cells: ReadonlyMap<string, string>): string[] {
  const label = `Failover: seconds an application waits, ${cells.get(rideColumns.event)}`;
  const [waits, locks] = [rideColumns.wait, rideColumns.locks].map((name) =>
    cells.get(name)?.split(' / '),
  );
  if (waits === undefined || locks === undefined) throw new Error(`no figure for "${label}"`);
  const figures = waits.map((text) => unmeasuredWaits.get(text) ?? { seconds: Number(text), text });
  const texts = figures.map(({ seconds, text }, side) => {
    const isBetter = figures.some((other) => seconds < other.seconds);
    const lost = `${locks[side]} ${locks[side] === '1' ? 'lock' : 'locks'} lost`;
    return `${isBetter ? `**${text}**` : text}; ${lost}`;
  });
  return [label, ...texts];
}

function rideTrials(report: string): string {
  const trials = Math.min(...rideRows(report).map((row) => Number(row.get(rideColumns.trials))));
  return `A failover row is ${trials === 1 ? 'a single trial' : `the median of ${trials} trials`}.`;
}

const steady = 'Three members: 50 updates and 50 gets a second';
const longList = 'List a million keys beside a writer: keys';
const quotes: readonly Quote[] = [
  ['Throughput: gets/s of 1 to 4 kB, 32 clients', '32 clients get', columns.perSecond],
  [
    'Throughput: puts/s, 32 clients, three members',
    'Three members: 32 clients put',
    columns.perSecond,
  ],
  ['Latency: p99 ms at 50 updates/s, three members', steady, columns.p99Ms],
  ['Memory: MiB of three idle members', 'Three idle members', columns.anonMib],
  ['Memory: MiB after listing a million keys', longList, columns.anonMib],
  ['Large store: seconds to restart, a million keys', '1,000,000 keys: restart', columns.seconds],
  ['Large store: seconds to restore, a million keys', '1,000,000 keys: restore', columns.seconds],
];

/** The README's table. Throws if the report lacks a figure, so that no row vanishes unnoticed. */
export function formatOverview(report: string): string {
  const killed = parseRows(report).find((cells) => cells.get('the leader is') === 'killed');
  const [, ours, theirs] = Array.from(killed?.values() ?? [], (text) => text.split(' ')[0]);
  const rows = overviewRows(report);
  const lines = [
    ...rideRows(report).map(rideLine),
    comparison('Election: ms until any member writes, leader killed', ours, theirs, 'less'),
    ...quotes.map(([label, title, column]) => {
      const figure = rows.find((row) => row.title === title && row.unit === column)?.figure;
      const better = column === columns.perSecond ? 'more' : 'less';
      return comparison(label, figure?.ours, figure?.theirs, better);
    }),
  ];
  const loads = rows.filter(
    ({ table, unit }) =>
      unit === columns.anonMib && table !== tables.rest && table !== tables.starts,
  );
  const behind = loads.filter(({ figure }) => Number(figure.ratios[0]) > 1).length;
  const memory = `Go etcd uses less memory under ${behind} of the ${loads.length} measured loads.`;
  const table = formatTable(['measurement', 'etcd-ts', 'Go etcd'], lines);
  return `${table}\n\n${rideTrials(report)} ${memory}\n`;
}

function comparison(
  label: string,
  ours: string | undefined,
  theirs: string | undefined,
  better: 'less' | 'more',
): string[] {
  if (ours === undefined || theirs === undefined) throw new Error(`no figure for "${label}"`);
  const numberOf = (text: string): number => Number(text.replaceAll(',', ''));
  const cell = (own: string, other: string): string => {
    const lead = (numberOf(own) - numberOf(other)) * (better === 'more' ? 1 : -1);
    const text = numberOf(own).toLocaleString('en');
    return lead > 0 ? `**${text}**` : text;
  };
  return [label, cell(ours, theirs), cell(theirs, ours)];
}

/** All rates that etcd's Go client has measured, whether they look good or not. */
function charted(rows: readonly OverviewRow[]): readonly OverviewRow[] {
  const list = rows.find(({ table }) => table === tables.writing);
  return rows.filter(
    (row) => (row.table === tables.everyday && row.unit === columns.perSecond) || row === list,
  );
}

const width = 760;
const labelWidth = 320;
const barsWidth = 380;
const rowHeight = 26;
const top = 46;

/** A bar per rate, with a line from the worst pair to the best. Go etcd is the line at 1. */
export function drawOverview(all: readonly OverviewRow[]): string {
  const rows = charted(all);
  const most = Math.max(2, ...rows.map(({ figure }) => Math.ceil(Number(figure.ratios[2]))));
  const at = (ratio: number): number => labelWidth + (ratio / most) * barsWidth;
  const height = top + rows.length * rowHeight + 12;
  const lines = rows.map(({ title, figure: { ours, theirs, ratios } }, i) => {
    const y = top + i * rowHeight;
    const [ratio = 0, worst = 0, best = 0] = ratios.map(Number);
    const kind = ratio < 1 ? 'less' : 'more';
    const length = (at(ratio) - labelWidth).toFixed(1);
    return [
      `  <g><title>${ours} / ${theirs} per second</title>`,
      `    <text x="${labelWidth - 10}" y="${y + 13}" text-anchor="end">${title}</text>`,
      `    <rect class="${kind}" x="${labelWidth}" y="${y}" width="${length}" height="18" rx="2"/>`,
      `    <path class="spread" d="M${at(worst).toFixed(1)} ${y + 9}H${at(best).toFixed(1)}"/>`,
      `    <text x="${(at(best) + 6).toFixed(1)}" y="${y + 13}">${ratio.toFixed(2)}</text></g>`,
    ].join('\n');
  });
  const marks = Array.from({ length: most + 1 }, (_, ratio) => {
    const x = at(ratio).toFixed(1);
    const kind = ratio === 1 ? 'etcd' : 'grid';
    return [
      `  <line class="${kind}" x1="${x}" y1="${top - 8}" x2="${x}" y2="${height - 8}"/>`,
      `  <text class="mark" x="${x}" y="${top - 12}" text-anchor="middle">${ratio}×</text>`,
    ].join('\n');
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img">
  <title>Throughput of etcd-ts as a multiple of Go etcd's</title>
  <style>
    text { font: 13px system-ui, sans-serif; fill: #1f2328 }
    .head { font-weight: 600 }
    .mark { fill: #59636e }
    .grid { stroke: #d1d9e0 }
    .etcd { stroke: #1f2328; stroke-width: 2 }
    .spread { stroke: #1f2328 }
    .more { fill: #2da44e }
    .less { fill: #bc4c00 }
    @media (prefers-color-scheme: dark) {
      text { fill: #f0f6fc }
      .mark { fill: #9198a1 }
      .grid { stroke: #3d444d }
      .etcd, .spread { stroke: #f0f6fc }
      .more { fill: #3fb950 }
      .less { fill: #db6d28 }
    }
  </style>
  <text class="head" x="8" y="18">Rates with a real client, Go etcd = 1</text>
${marks.join('\n')}
${lines.join('\n')}
</svg>
`;
}

export function writeOverview(): void {
  const report = readPublished();
  const rows = overviewRows(report);
  writeFileSync(join(repositoryRoot, 'docs/images/throughput.svg'), drawOverview(rows));
  writeMarkedSection('README.md', 'bench', formatOverview(report));
}

if (import.meta.main) writeOverview();
