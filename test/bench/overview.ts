/**
 * Derives the README's chart, and its sentence on what Go etcd does better, from the figures in
 * docs/reference/benchmarks.md. `make bench` runs this after measuring;
 * `node test/bench/overview.ts` uses the existing figures.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../support/processes/peers.ts';
import { writeMarkedSection } from '../support/text/marked-section.ts';
import { parseRows, readPublished } from './published.ts';
import { columns } from './report.ts';
import { tables } from './scenario.ts';

/** `ratios` has the median, the least and the greatest. */
type Cell = { readonly ours: string; readonly theirs: string; readonly ratios: readonly string[] };
type OverviewRow = {
  /** The title of the table that the row is in. */
  readonly table: string;
  readonly title: string;
  /** The heading of the figure's column. */
  readonly unit: string;
  readonly figure: Cell;
};

/** The columns that count besides a row's first, by table. */
const further: Readonly<Record<string, readonly string[]>> = {
  [tables.steady]: [columns.p99Ms],
  [tables.kubernetes]: [columns.cpuSeconds, columns.p99Ms, columns.cpuMicros],
};

/** The first figure of every row, its memory, and the `further` ones. */
export function overviewRows(report: string): OverviewRow[] {
  return parseRows(report).flatMap(([[table, title] = ['', ''], ...cells]) => {
    if (!Object.values<string>(tables).includes(table)) return [];
    return cells
      .flatMap(([unit, text]) => {
        const figure = parseCell(text);
        return figure ? { table, title, unit, figure } : [];
      })
      .filter(
        ({ unit }, at) => at === 0 || unit === columns.anonMib || further[table]?.includes(unit),
      );
  });
}

function parseCell(text: string): Cell | undefined {
  const [, ours, theirs, ...ratios] =
    /^(\S+) \/ (\S+): \*\*(\S+)\*\* \((\S+)–(\S+)\)$/.exec(text) ?? [];
  return ours === undefined || theirs === undefined ? undefined : { ours, theirs, ratios };
}

/** What the README calls a row, by its title. Any other row goes by the title itself. */
const subjects: readonly (readonly [RegExp, string])[] = [
  [/^JSON.* get/, 'JSON reads'],
  [/^JSON.* put/, 'JSON writes'],
  [/^List a million/, 'lists of a million keys'],
  [/^Delete/, 'large deletions'],
  [/^Snapshot/, 'snapshots'],
  [/^Compact/, 'compaction'],
  [/restore$/, 'restores'],
  [/one client puts|1×1/, "a single client's puts"],
  [/^Store with/, 'size on disk'],
  [/idle/, 'idle CPU'],
];

function subjectOf(
  { table, title, unit, figure: { ours, theirs } }: OverviewRow,
  rows: readonly OverviewRow[],
): string {
  if (unit === columns.anonMib && table === tables.starts) return 'memory after a restart';
  if (unit === columns.anonMib && table !== tables.rest) return memoryUnderLoad(rows);
  if (unit === columns.anonMib)
    return `idle memory (three members together: ${theirs} MiB, ours ${ours})`;
  if (table === tables.steady)
    return `${unit === columns.p99Ms ? 'p99' : 'CPU'} at an ordinary rate`;
  if (table !== tables.kubernetes) return subjects.find(([is]) => is.test(title))?.[1] ?? title;
  if (unit === columns.seconds) return "kube-apiserver's start";
  return `${unit === columns.p99Ms ? 'p99' : 'CPU'} under kube-apiserver`;
}

function memoryUnderLoad(rows: readonly OverviewRow[]): string {
  const loads = rows.filter(
    ({ table, unit }) =>
      unit === columns.anonMib && table !== tables.rest && table !== tables.starts,
  );
  return `memory under ${loads.filter(isBehind).length} of ${loads.length} loads`;
}

/** One sentence, in lines of up to 100 columns. */
export function formatOverview(rows: readonly OverviewRow[]): string {
  const named = new Set(rows.filter(isBehind).map((row) => subjectOf(row, rows)));
  const behind = new Intl.ListFormat('en').format(named);
  return `Go etcd is ahead in ${behind || 'no row'}. `.replace(/(.{1,100}) /g, '$1\n');
}

function isBehind({ unit, figure }: OverviewRow): boolean {
  const median = Number(figure.ratios[0]);
  return unit === columns.perSecond ? median < 1 : median > 1;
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
  const rows = overviewRows(readPublished());
  writeFileSync(join(repositoryRoot, 'docs/images/throughput.svg'), drawOverview(rows));
  writeMarkedSection('README.md', 'bench', formatOverview(rows));
}

if (import.meta.main) writeOverview();
