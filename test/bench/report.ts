import type { FigureName, Figures, Goal, Scenario } from './scenario.ts';

export type Side = 'ours' | 'theirs';
/** What one pair measured: both servers, one right after the other. */
export type Pair = Readonly<Record<Side, Figures>>;
export type Row = {
  readonly scenario: Scenario;
  readonly pairs: readonly Pair[];
  /** Why a pair gave no figures; then the row has none at all. */
  readonly failure?: string | undefined;
};

type Column = { readonly figure: FigureName; readonly title: string; readonly digits: number };

const loadColumns: readonly Column[] = [
  { figure: 'perSecond', title: 'per second', digits: 0 },
  { figure: 'p50Ms', title: 'p50 ms', digits: 2 },
  { figure: 'p99Ms', title: 'p99 ms', digits: 1 },
  { figure: 'worstMs', title: 'worst ms', digits: 0 },
  { figure: 'cpuMicros', title: 'CPU µs', digits: 1 },
  { figure: 'rssMib', title: 'resident MiB', digits: 0 },
];

const sizeColumns: readonly Column[] = [
  { figure: 'restartMs', title: 'first answer ms', digits: 0 },
  { figure: 'seconds', title: 'seconds', digits: 2 },
  { figure: 'anonMib', title: 'anonymous MiB', digits: 0 },
  { figure: 'rssMib', title: 'resident MiB', digits: 0 },
  { figure: 'databaseMib', title: 'database MiB', digits: 1 },
];

/** After a load, a member may hold this much memory, or as much as Go etcd if that is more. */
const residentMibMax = 120;

const isLoad = ({ pairs }: Row): boolean => pairs[0]?.theirs.perSecond !== undefined;

/** The tables of figures and the list of failures, as Markdown. */
export function formatReport(all: readonly Row[]): string {
  const rows = all.filter(({ failure }) => failure === undefined);
  const parts = [
    formatTable('', loadColumns, rows.filter(isLoad)),
    formatTable(
      'Starts and files',
      sizeColumns,
      rows.filter((row) => !isLoad(row)),
    ),
    formatFailures(all),
  ];
  return parts.filter((part) => part !== '').join('\n\n');
}

/** One scenario's line, for the terminal while the bench goes on. */
export function formatRow(row: Row): string {
  return rowCells(isLoad(row) ? loadColumns : sizeColumns, row);
}

function formatTable(title: string, columns: readonly Column[], rows: readonly Row[]): string {
  if (rows.length === 0) return '';
  const shown = columns.filter(({ figure }) =>
    rows.some(({ pairs }) => pairs.some((pair) => pair.theirs[figure] !== undefined)),
  );
  return [
    `| ${title} | ${shown.map((column) => column.title).join(' | ')} |`,
    `|---|${shown.map(() => '---|').join('')}`,
    ...rows.map((row) => rowCells(shown, row)),
  ].join('\n');
}

function rowCells(columns: readonly Column[], row: Row): string {
  const cells = columns.map((column) => cell(column, pairsFor(column.figure, row)));
  return `| ${row.scenario.title} | ${cells.join(' | ')} |`;
}

/** Memory after a load counts from the first pair: later pairs skip some of the loads before it. */
function pairsFor(figure: FigureName, row: Row): readonly Pair[] {
  return figure === 'rssMib' && isLoad(row) ? row.pairs.slice(0, 1) : row.pairs;
}

/** `ours / theirs (ratio)`, medians of the pairs; the ratio is the median of the pairs' ratios. */
function cell({ figure, digits }: Column, pairs: readonly Pair[]): string {
  if (pairs.every((pair) => pair.theirs[figure] === undefined)) return '';
  const of = (side: Side): string => {
    const value = median(pairs.map((pair) => pair[side][figure] ?? NaN));
    return value.toLocaleString('en', {
      minimumFractionDigits: digits,
      maximumFractionDigits: digits,
    });
  };
  return `${of('ours')} / ${of('theirs')} (**${ratioOf(figure, pairs).toFixed(2)}**)`;
}

function ratioOf(figure: FigureName, pairs: readonly Pair[]): number {
  return median(pairs.map((pair) => (pair.ours[figure] ?? NaN) / (pair.theirs[figure] ?? NaN)));
}

function formatFailures(rows: readonly Row[]): string {
  return rows
    .filter(({ failure }) => failure !== undefined)
    .map(({ scenario, failure }) => `- Failed: ${scenario.title}: ${failure}`)
    .join('\n');
}

export function formatGoals(rows: readonly Row[]): string {
  const lines = rows.flatMap(({ scenario, pairs, failure }) =>
    (scenario.goals ?? []).map((goal) =>
      goalLine(scenario.title, goal, failure === undefined ? pairs : []),
    ),
  );
  lines.push(...memoryGoalLines(rows));
  if (lines.length === 0) return '';
  return ['| goal, as ratio to Go etcd | goal | measured | |', '|---|---|---|---|', ...lines].join(
    '\n',
  );
}

function memoryGoalLines(rows: readonly Row[]): string[] {
  const shares = rows.filter(isLoad).map(({ scenario, pairs: [first] }) => {
    const allowed = Math.max(first?.theirs.rssMib ?? NaN, residentMibMax * scenario.server.members);
    return (first?.ours.rssMib ?? NaN) / allowed;
  });
  if (shares.length === 0) return [];
  const met = shares.filter((share) => share <= 1).length;
  const cells = [
    `Resident memory after each load, to Go etcd's or ${residentMibMax} MiB a member if more`,
    '≤ 1',
    `worst ${Math.max(...shares).toFixed(2)}; met in ${met} of ${shares.length}`,
    met === shares.length ? 'met' : '**missed**',
  ];
  return [`| ${cells.join(' | ')} |`];
}

function goalLine(title: string, goal: Goal, pairs: readonly Pair[]): string {
  const column = [...loadColumns, ...sizeColumns].find(({ figure }) => figure === goal.figure);
  const isAbsolute = goal.isAbsolute === true;
  const spread = pairs
    .map((pair) => (isAbsolute ? (pair.ours[goal.figure] ?? NaN) : ratioOf(goal.figure, [pair])))
    .sort((a, b) => a - b);
  const value = median(spread);
  const digits = isAbsolute ? column?.digits : 2;
  const isMet = value >= (goal.min ?? 0) && value <= (goal.max ?? Infinity);
  const bound = goal.min !== undefined ? `≥ ${goal.min}` : `≤ ${goal.max}`;
  const [least, most] = [spread[0] ?? NaN, spread.at(-1) ?? NaN];
  const range = pairs.length > 1 ? ` (${least.toFixed(digits)} to ${most.toFixed(digits)})` : '';
  const name = `${title}: ${column?.title}${isAbsolute ? ' (absolute)' : ''}`;
  const cells = [name, bound, `${value.toFixed(digits)}${range}`];
  return `| ${cells.join(' | ')} | ${isMet ? 'met' : '**missed**'} |`;
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length / 2;
  if (sorted.length % 2 === 1) return sorted[Math.floor(middle)] ?? NaN;
  return ((sorted[middle - 1] ?? NaN) + (sorted[middle] ?? NaN)) / 2;
}
