/** The tables and the plot of `make age`. A cell reads "etcd-ts / Go etcd: ratio". */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../support/processes/peers.ts';
import { measuredBy } from '../../support/text/marked-section.ts';
import { publishRows } from '../published.ts';
import { formatTable } from '../report.ts';
import { type Age, type Plan, periods } from './ageing-store.ts';

type Run = { readonly plan: Plan; readonly ours: readonly Age[]; readonly theirs: readonly Age[] };
type Figure = (ages: readonly Age[]) => number;
type Size = 'fileBytes' | 'inUseBytes' | 'pagesBytes';

/** The manual shows the plot of the last run with so many objects. */
const shownObjects = 5_000;
const lastThird = (2 * periods) / 3;

const mib = (age: Age | undefined, size: Size): number => (age?.[size] ?? Number.NaN) / 2 ** 20;

function meanMib(ages: readonly Age[], size: Size): number {
  return ages.reduce((sum, age) => sum + mib(age, size), 0) / ages.length;
}

/** For each change after the period `from`, to the end of `ages`. */
function cpuMicros(ages: readonly Age[], from: number): number {
  const [first, last] = [ages[from], ages.at(-1) as Age];
  const seconds = last.cpuSeconds - (first?.cpuSeconds ?? 0);
  return (1e6 * seconds) / (last.changes - (first?.changes ?? 0));
}

function cell({ ours, theirs }: Run, figure: Figure): string {
  const [own, other] = [figure(ours), figure(theirs)];
  return `${own.toFixed(0)} / ${other.toFixed(0)}: **${(own / other).toFixed(2)}**`;
}

/** A row for each period, with the sizes at its end. */
export function formatAges(run: Run): string {
  const rows = Array.from({ length: periods }, (_, row) => {
    const end = row + 1;
    const sizes = (['fileBytes', 'inUseBytes', 'pagesBytes'] as const).map((size) =>
      cell(run, (ages) => mib(ages[end - 1], size)),
    );
    const cpu = cell(run, (ages) => cpuMicros(ages.slice(0, end), row - 1));
    return [((run.plan.changesEach * end) / periods).toFixed(0), ...sizes, cpu];
  });
  const head = ['changes for each object', 'file MiB', 'in use MiB', 'in pages MiB', 'CPU µs'];
  return formatTable(head, rows);
}

export function formatSummary(run: Run): string {
  const { objects, changesEach } = run.plan;
  const growth = (ages: readonly Age[]): string => {
    const ratio = mib(ages.at(-1), 'fileBytes') / mib(ages[lastThird - 1], 'fileBytes');
    return `${(100 * (ratio - 1)).toFixed(1)} %`;
  };
  const cells = {
    objects: objects.toLocaleString('en'),
    'changes for each': String(changesEach),
    'file MiB': cell(run, (ages) => mib(ages.at(-1), 'fileBytes')),
    'its growth in the last third': `${growth(run.ours)} / ${growth(run.theirs)}`,
    'in use MiB': cell(run, (ages) => meanMib(ages.slice(lastThird), 'inUseBytes')),
    'in pages MiB': cell(run, (ages) => meanMib(ages.slice(lastThird), 'pagesBytes')),
    'CPU µs': cell(run, (ages) => cpuMicros(ages, -1)),
  };
  return formatTable(Object.keys(cells), [Object.values(cells)]);
}

export function publishAges(run: Run): void {
  const { objects, changesEach, seed } = run.plan;
  const command = `OBJECTS=${objects} CHANGES=${changesEach} SEED=${seed} make age`;
  publishRows('age', formatSummary(run), measuredBy(command));
  if (objects !== shownObjects) return;
  writeFileSync(join(repositoryRoot, 'docs/images/ageing.svg'), drawSizes(run));
}

const plot = { width: 760, height: 320, left: 50, right: 620, top: 36, bottom: 276 };

function drawSizes({ plan, ours, theirs }: Run): string {
  const { width, height, left, right, top, bottom } = plot;
  const objects = plan.objects.toLocaleString('en');
  const mostMib = Math.max(...[...ours, ...theirs].map((age) => mib(age, 'fileBytes')));
  const stepMib = 25 * Math.ceil(mostMib / 6 / 25);
  const steps = Math.ceil(mostMib / stepMib);
  const x = (period: number): string => (left + ((right - left) * period) / periods).toFixed(1);
  const y = (size: number): number => bottom - ((bottom - top) * size) / (steps * stepMib);
  const grid = Array.from({ length: steps + 1 }, (_, i) => {
    const at = y(i * stepMib).toFixed(1);
    return `  <line class="grid" x1="${left}" y1="${at}" x2="${right}" y2="${at}"/>
  <text class="mark" x="${left - 8}" y="${at}" dy="4" text-anchor="end">${i * stepMib}</text>`;
  });
  const marks = Array.from({ length: 7 }, (_, i) => {
    const [at, changes] = [x((i * periods) / 6), Math.round((i * plan.changesEach) / 6)];
    return `  <text class="mark below" x="${at}" y="${bottom + 18}">${changes}</text>`;
  });
  const lines = (
    [
      ['etcd-ts: file', 'ours', ours, 'fileBytes'],
      ['Go etcd: file', 'theirs', theirs, 'fileBytes'],
      ['etcd-ts: in use', 'ours used', ours, 'inUseBytes'],
      ['Go etcd: in use', 'theirs used', theirs, 'inUseBytes'],
    ] as const
  ).map(([name, kind, ages, size], i) => {
    const points = ages.map((age, period) => `${x(period + 1)},${y(mib(age, size)).toFixed(1)}`);
    const at = top + 10 + 22 * i;
    return `  <polyline class="${kind}" points="${points.join(' ')}"/>
  <polyline class="${kind}" points="${right + 12},${at} ${right + 34},${at}"/>
  <text x="${right + 40}" y="${at + 4}">${name}</text>`;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img">
  <title>The size of an ageing store in etcd-ts and Go etcd</title>
  <style>
    text { font: 13px system-ui, sans-serif; fill: #1f2328 }
    polyline { fill: none; stroke-width: 2 }
    .head { font-weight: 600 }
    .mark { fill: #59636e }
    .below { text-anchor: middle }
    .grid { stroke: #d1d9e0 }
    .ours { stroke: #2da44e }
    .theirs { stroke: #0969da }
    .used { stroke-dasharray: 4 3 }
    @media (prefers-color-scheme: dark) {
      text { fill: #f0f6fc }
      .mark { fill: #9198a1 }
      .grid { stroke: #3d444d }
      .theirs { stroke: #58a6ff }
    }
  </style>
  <text class="head" x="8" y="18">MiB for ${objects} objects, never defragmented</text>
${[...grid, ...marks, ...lines].join('\n')}
  <text class="mark below" x="${x(periods / 2)}" y="${height - 6}">changes for each object</text>
</svg>
`;
}
