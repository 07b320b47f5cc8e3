/** Whether the figures of a soak level off: its last third is compared with the middle one. */
import { formatTable } from '../../bench/report.ts';
import { percentile } from '../../support/percentile.ts';

/** What the member that is never killed has at one moment, and what happened since the last. */
export type Sample = {
  readonly minute: number;
  readonly changes: number;
  readonly memoryMib: number;
  readonly descriptors: number;
  /** These two are the largest of any member. */
  readonly storeMib: number;
  readonly directoryMib: number;
  /** Of all members. */
  readonly cpuMs: number;
  readonly latenciesMs: readonly number[];
  /** Synced writes of the soak's own, which show how slow the machine was. */
  readonly probesMs: readonly number[];
};

type Period = readonly Sample[];

type Level = {
  readonly name: string;
  readonly of: (period: Period) => number;
  /** The most that the last third may have. */
  readonly bound: (before: number, slowdown: number) => number;
};

const sum = (values: readonly number[]): number => values.reduce((all, one) => all + one, 0);

const figure =
  (name: 'memoryMib' | 'descriptors' | 'storeMib' | 'directoryMib', share: number) =>
  (period: Period): number =>
    percentile(
      period.map((sample) => sample[name]),
      share,
    );

const latency =
  (share: number) =>
  (period: Period): number =>
    percentile(
      period.flatMap(({ latenciesMs }) => latenciesMs),
      share,
    );

function meanProbeMs(period: Period): number {
  const probes = period.flatMap(({ probesMs }) => probesMs);
  return sum(probes) / probes.length;
}

const levels: readonly Level[] = [
  { name: 'memory MiB', of: figure('memoryMib', 0.5), bound: (before) => 1.1 * before + 10 },
  { name: 'descriptors', of: figure('descriptors', 0.5), bound: (before) => before + 5 },
  { name: 'store MiB', of: figure('storeMib', 1), bound: (before) => 1.15 * before },
  // The log is cut every few minutes, so its peak depends on the seasons in between.
  { name: 'directory MiB', of: figure('directoryMib', 1), bound: (before) => 1.1 * before + 64 },
  // The quickest writes waited least for other programs. The probes allow for the rest.
  { name: 'p10 ms', of: latency(0.1), bound: (before, slowdown) => 2 * slowdown * before + 5 },
];

const text = (value: number): string => value.toFixed(value < 100 ? 1 : 0);

/** A row for each level. `rising` names those that exceed their bound. */
export function judgeLevels(samples: Period): { table: string; rising: readonly string[] } {
  const [, middle = [], last = []] = inPeriods(samples, 3);
  const slowdown = Math.max(1, meanProbeMs(last) / meanProbeMs(middle));
  const rows = levels.map(({ name, of, bound }) => ({
    name,
    figures: [of(middle), of(last), bound(of(middle), slowdown)] as const,
  }));
  return {
    table: formatTable(
      ['level', 'middle third', 'last third', 'at most'],
      rows.map(({ name, figures }) => [name, ...figures.map(text)]),
    ),
    rising: rows.filter(({ figures: [, now, most] }) => !(now <= most)).map(({ name }) => name),
  };
}

export function formatPeriods(samples: Period, count: number): string {
  const columns: readonly Pick<Level, 'name' | 'of'>[] = [
    { name: 'minute', of: (period) => period.at(-1)?.minute ?? 0 },
    { name: 'changes', of: (period) => sum(period.map(({ changes }) => changes)) },
    ...levels,
    { name: 'p50 ms', of: latency(0.5) },
    { name: 'p99 ms', of: latency(0.99) },
    { name: 'worst ms', of: latency(1) },
    { name: 'probe ms', of: meanProbeMs },
    { name: "members' CPU s", of: (period) => sum(period.map(({ cpuMs }) => cpuMs)) / 1_000 },
  ];
  return formatTable(
    columns.map(({ name }) => name),
    inPeriods(samples, count).map((period) => columns.map(({ of }) => text(of(period)))),
  );
}

function inPeriods(samples: Period, count: number): Period[] {
  const periodOf = (_: Sample, at: number): number => Math.floor((at * count) / samples.length);
  return [...Map.groupBy(samples, periodOf).values()];
}
