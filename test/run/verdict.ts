/** Decides from the results of the suites whether a run is green, and says why it is not. */
import type { JobResult } from './job.ts';
import type { Outcome } from './reporter.ts';

export type SuiteResult = {
  readonly name: string;
  readonly jobs: readonly JobResult[];
  readonly wallSeconds: number;
};

/** A skip that continuous integration accepts. */
export type AllowedSkip = {
  readonly file: string;
  /** The test's own words for the skip. */
  readonly why: string;
  /** Why that is no gap in the proof. */
  readonly because: string;
};

export type Rules = {
  /** Under CI=true every skip that is not allowed fails, and so does a suite that ran nothing. */
  readonly isStrict: boolean;
  /** A suite that was asked for by its name must run something, strict or not. */
  readonly isAskedByName: boolean;
  readonly allowedSkips: readonly AllowedSkip[];
};

export type Finding = Outcome & { readonly suite: string; readonly file: string };

const slowestCount = 10;
/** Often only the end of a run's output is kept, so all causes together stay short. */
const causeLinesMax = 150;

export function judge(suite: SuiteResult, rules: Rules): readonly Finding[] {
  const findings = suite.jobs.flatMap(({ name, outcomes }) =>
    outcomes.map((outcome): Finding => {
      const { file = name } = outcome;
      const finding = { ...outcome, suite: suite.name, file };
      if (outcome.kind !== 'skipped' || !rules.isStrict) return finding;
      const isAllowed = rules.allowedSkips.some(
        (one) => one.file === file && one.why === outcome.why,
      );
      return isAllowed ? finding : { ...finding, kind: 'failed', why: `skipped: ${outcome.why}` };
    }),
  );
  const ranNothing = findings.every(({ kind }) => kind === 'skipped');
  if (!ranNothing || !(rules.isStrict || rules.isAskedByName)) return findings;
  const { name } = suite;
  const why = 'the suite ran nothing';
  return [...findings, { kind: 'failed', name, why, seconds: 0, suite: name, file: name }];
}

export function counts(outcomes: readonly Outcome[]): string {
  const kinds = ['passed', 'failed', 'skipped'];
  return kinds
    .map((kind) => `${outcomes.filter((o) => o.kind === kind).length} ${kind}`)
    .join(', ');
}

/** The end of a run's output. Its last line is the counts alone. */
export function closingLines(
  suites: readonly SuiteResult[],
  findings: readonly Finding[],
  wallSeconds: number,
): readonly string[] {
  const of = (kind: Outcome['kind']): readonly Finding[] => findings.filter((f) => f.kind === kind);
  const failed = [...new Set(of('failed').map(({ suite }) => suite))];
  const times = suites.map((suite) => `, ${suite.name} ${suite.wallSeconds.toFixed(0)}`);
  return [
    ...slowest(suites.flatMap(({ jobs }) => jobs)),
    ...section('skipped', of('skipped')),
    ...section('failed', of('failed')),
    `seconds: all ${wallSeconds.toFixed(0)}${times.join('')}`,
    ...(failed.length > 0 ? [`failed suites: ${failed.join(' ')}`] : []),
    counts(findings),
  ];
}

function slowest(jobs: readonly JobResult[]): readonly string[] {
  const cost = (job: JobResult): number => Math.max(job.processorSeconds, job.wallSeconds);
  const column = (seconds: number): string => seconds.toFixed(1).padStart(9);
  const rows = jobs
    .toSorted((a, b) => cost(b) - cost(a))
    .slice(0, slowestCount)
    .map((job) => `${column(job.processorSeconds)}${column(job.wallSeconds)}  ${job.name}`);
  return ['=== the slowest, in seconds', 'processor     wall', ...rows];
}

/** Tests of one file with the same cause are told once. */
function section(title: string, findings: readonly Finding[]): readonly string[] {
  const groups = [...Map.groupBy(findings, ({ file, why }) => `${file}\n${why}`).values()];
  const linesEach = Math.max(1, Math.floor(causeLinesMax / groups.length) - 1);
  const lines = groups.flatMap(([first, ...alike]) => {
    const more = alike.length > 0 ? ` (and ${alike.length} more)` : '';
    const why = first?.why.split('\n').filter((line) => line.trim() !== '') ?? [];
    const indented = why.slice(0, linesEach).map((line) => `    ${line.slice(0, 400)}`);
    return [`${first?.file}: ${first?.name}${more}`, ...indented];
  });
  return lines.length === 0 ? [] : [`=== ${title}`, ...lines];
}
