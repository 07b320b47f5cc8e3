import { percentile } from '../support/percentile.ts';
import { type FigureName, type Figures, type Goal, type Scenario, tables } from './scenario.ts';

export type Side = 'ours' | 'theirs';
/** What one pair measured: both servers, one right after the other. */
export type Pair = Readonly<Record<Side, Figures>>;
export type Row = {
  readonly scenario: Scenario;
  readonly pairs: readonly Pair[];
  /** Why a pair gave no figures; then the row has none at all. */
  readonly failure?: string | undefined;
};

export const columns: Readonly<Record<FigureName, string>> = {
  perSecond: 'per second',
  seconds: 'seconds',
  cpuSeconds: 'CPU seconds',
  millicores: 'millicores',
  wakeUps: 'wake-ups a second',
  databaseMib: 'MiB on disk',
  p50Ms: 'p50 ms',
  p99Ms: 'p99 ms',
  p999Ms: 'p99.9 ms',
  worstMs: 'worst ms',
  longestMs: 'longest ms',
  diskWrites: 'disk writes for each',
  diskKb: 'disk kB for each',
  cpuMicros: 'CPU µs',
  clientMicros: "client's CPU µs",
  workingSetMib: 'working set MiB',
  anonMib: 'anonymous MiB',
};

/** The figures that a run prints and the manual leaves out. */
const unpublished: readonly FigureName[] = ['p50Ms', 'worstMs', 'clientMicros', 'workingSetMib'];

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
const rounded = (value: number): string =>
  value.toLocaleString('en', { maximumSignificantDigits: 3 });

export function formatTable(head: readonly string[], rows: readonly string[][]): string {
  return rows.length === 0 ? '' : [head, head.map(() => '---'), ...rows].map(line).join('\n');
}

/** The tables of figures and the list of failures, as Markdown. */
export function formatReport(all: readonly Row[]): string {
  const parts = Object.entries(tables).map(([table, title]) => {
    const rows = all.filter(({ scenario, failure }) => scenario.table === table && !failure);
    const figures = figuresOf(rows);
    return formatTable(
      [title, ...figures.map((figure) => columns[figure])],
      rows.map(({ scenario, pairs }) => [
        scenario.title,
        ...figures.map((one) => cell(one, pairs)),
      ]),
    );
  });
  const failures = all.filter(({ failure }) => failure).map((row) => `- ${formatRow(row)}`);
  return [...parts, failures.join('\n')].filter((part) => part !== '').join('\n\n');
}

/** One row as the manual has it: fewer figures, and only the first with its spread. */
export function formatPublished(row: Row): string {
  const figures = figuresOf([row]).filter((figure) => !unpublished.includes(figure));
  const cells = figures
    .map((figure) => cell(figure, row.pairs))
    .map((text, at) => (at === 0 ? text : text.replace(/ \(.*/, '')));
  const head = [tables[row.scenario.table], ...figures.map((figure) => columns[figure])];
  return formatTable(head, row.failure ? [] : [[row.scenario.title, ...cells]]);
}

/** One scenario's first figure, for the terminal while the bench goes on. */
export function formatRow(row: Row): string {
  const [first] = figuresOf([row]);
  const result = first ? `${columns[first]} ${cell(first, row.pairs)}` : `failed: ${row.failure}`;
  return `${row.scenario.title}: ${result}`;
}

function figuresOf(rows: readonly Row[]): readonly FigureName[] {
  return (Object.keys(columns) as FigureName[]).filter((figure) =>
    rows.some(({ pairs }) => pairs[0]?.ours[figure] !== undefined),
  );
}

/** `ours / theirs: ratio (least–greatest)`. The ratio is the median of the pairs' ratios. */
function cell(figure: FigureName, pairs: readonly Pair[]): string {
  if (pairs[0]?.ours[figure] === undefined) return '';
  const of = (side: Side): string => rounded(median(pairs.map((one) => one[side][figure] ?? NaN)));
  const both = `${of('ours')} / ${of('theirs')}`;
  return figure === 'clientMicros' ? both : `${both}: ${withSpread(ratiosOf(figure, pairs))}`;
}

function ratiosOf(figure: FigureName, pairs: readonly Pair[]): number[] {
  return pairs.map(({ ours, theirs }) => (ours[figure] ?? NaN) / (theirs[figure] ?? NaN));
}

function withSpread(values: readonly number[]): string {
  const spread = [Math.min(...values), Math.max(...values)].map((one) => one.toFixed(2));
  return `**${median(values).toFixed(2)}** (${spread.join('–')})`;
}

/** The verdicts; the figures are in the other tables. */
export function formatGoals(rows: readonly Row[]): string {
  const lines = rows.flatMap(({ scenario: { title, goals = [] }, pairs }) =>
    goals.map((goal) => [title, describe(goal), isMet(goal, pairs) ? 'met' : '**missed**']),
  );
  return formatTable(['Goals', 'to Go etcd', ''], lines);
}

function describe({ figure, min, max, isAbsolute }: Goal): string {
  const bound = min === undefined ? `≤ ${max}` : `≥ ${min}`;
  return `${columns[figure]} ${bound}${isAbsolute ? '' : '×'}`;
}

function isMet({ figure, isAbsolute, min = 0, max = Infinity }: Goal, pairs: readonly Pair[]) {
  const value = median(
    isAbsolute ? pairs.map(({ ours }) => ours[figure] ?? NaN) : ratiosOf(figure, pairs),
  );
  return value >= min && value <= max;
}

export function median(values: readonly number[]): number {
  return percentile(values, 0.5, 'mean');
}
