/** Judges what a trial has observed, and sums the trials up in a table. */
import { status } from '@grpc/grpc-js';
import { formatTable } from '../../bench/report.ts';
import type { Answers, Refusal } from './answers.ts';
import { damages } from './damages.ts';
import type { Observed, Plan } from './trial.ts';

/** A trial counts as the first of these that applies. */
const outcomes = [
  'wrong',
  'wrong only in a snapshot',
  'other exit or signal',
  'exit DamagedData',
  'refused and stayed up',
  'harmless',
] as const;

export type Verdict = {
  readonly outcome: (typeof outcomes)[number];
  /** A running member with a damaged tree has answered wrongly before its walk. */
  readonly wasWrongBeforeWalk: boolean;
  readonly hasDamagedSnapshot: boolean;
  /** The promises that the trial has broken. */
  readonly faults: readonly string[];
};

export type Result = Verdict & Pick<Observed, 'isFoundOffline'> & Pick<Plan, 'kind'>;

/** With these codes etcd says something about the data, such as that a user does not exist. */
const claimingCodes: readonly status[] = [
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.PERMISSION_DENIED,
  status.FAILED_PRECONDITION,
  status.OUT_OF_RANGE,
  status.UNAUTHENTICATED,
];

/** A server that never walks its store has no time in which wrong answers are excused. */
export function judge(plan: Plan, observed: Observed, hasWalks: boolean): Verdict {
  const { beforeWalk, afterWalk, exits, finding } = observed;
  const all = [...beforeWalk, ...afterWalk];
  const isExcused = hasWalks && plan.kind?.hits === 'tree';
  const judged = isExcused ? afterWalk : all;
  const wrong = judged.flatMap((answers) => answers.wrong);
  const snapshots = all.flatMap((answers) => answers.wrongSnapshots);
  const applies = [
    wrong.length > 0,
    snapshots.length > 0,
    exits.some(({ reason }) => reason !== 'DamagedData'),
    exits.length > 0,
    finding !== undefined || refusalsOf(all).length > 0,
    true,
  ];
  const hasMissed = plan.kind?.hits !== 'log' && !plan.isRunning && !exits[0] && !finding;
  // As in etcd, a record of the log has bits outside its checksum that no reader needs.
  const isUnusedBit = plan.kind?.hits === 'log' && exits.length === 0;
  const faults = [
    ...first('wrong answers', wrong),
    ...first('damaged snapshots', snapshots),
    ...first('faults of the other members', observed.spread),
    ...refused('errors that deny what was written', judged, (one) =>
      claimingCodes.includes(one.code),
    ),
    ...refused('calls without an answer', all, ({ code }) => code === status.DEADLINE_EXCEEDED),
    ...(observed.isFoundOffline === false && !isUnusedBit ? ['db check finds no damage'] : []),
    ...(hasMissed ? ['the walk of the start finds no damage'] : []),
    ...(plan.kind?.hits === 'record' ? recordFaults(plan, observed, all) : []),
  ];
  return {
    outcome: outcomes[applies.indexOf(true)] ?? 'harmless',
    wasWrongBeforeWalk: isExcused && beforeWalk.some((answers) => answers.wrong.length > 0),
    hasDamagedSnapshot: snapshots.length > 0,
    faults,
  };
}

/** A damaged record fails only the calls that need it, and crashes no member. */
function recordFaults({ role }: Plan, observed: Observed, all: readonly Answers[]): string[] {
  const { table = '', keys = [] } = observed.damage;
  const isAlone = role === 'only member';
  // A start loads the leases and users. One of three may meet an entry that it cannot apply.
  const isLoaded = /^(lease|auth)/.test(table);
  const exits = observed.exits.filter(
    ({ reason, wasServing }) => reason !== 'DamagedData' || (isAlone && (wasServing || !isLoaded)),
  );
  const lines = exits.map(({ reason, lastLine }) => `${reason}: ${lastLine}`);
  // Every call may need the caller's user and role.
  if (exits.length > 0 || !isAlone || table.startsWith('auth')) return first('exits', lines);
  const needsRecord = (one: Refusal): boolean => one.keys.some((key) => keys.includes(key));
  const namesKey = ({ code, message, keys: asked }: Refusal): boolean =>
    code === status.DATA_LOSS && asked.some((key) => message.includes(key));
  return [
    ...refused('refusals of intact keys', all, (one) => one.keys.length > 0 && !needsRecord(one)),
    ...refused(
      'errors without DataLoss or the key',
      all,
      (one) => needsRecord(one) && !namesKey(one),
    ),
  ];
}

function refusalsOf(all: readonly Answers[]): Refusal[] {
  return all.flatMap(({ refusals }) => refusals);
}

function refused(what: string, all: readonly Answers[], isFault: (one: Refusal) => boolean) {
  const faulty = refusalsOf(all).filter(isFault);
  const lines = faulty.map(
    ({ question, code, message }) => `${question}: ${status[code]} ${message}`,
  );
  return first(what, lines);
}

function first(what: string, lines: readonly string[]): string[] {
  return lines.length === 0
    ? []
    : [[`${what}: ${lines.length}`, ...lines.slice(0, 3)].join('\n  ')];
}

/** One column for each server. */
export function tableOf(results: ReadonlyMap<string, readonly Result[]>): string {
  const row = (title: string, cell: (all: readonly Result[]) => string): string[] => [
    title,
    ...Array.from(results.values(), cell),
  ];
  const share = (all: readonly Result[], counts: (one: Result) => boolean): string =>
    all.length === 0 ? '-' : `${all.filter(counts).length} of ${all.length}`;
  const kinds = damages.map((kind) =>
    row(kind.name, (all) => {
      const own = all.filter((one) => one.kind === kind).map(({ outcome }) => outcome);
      const counts = outcomes.map((name) => `${own.filter((one) => one === name).length} ${name}`);
      return counts.filter((count) => !count.startsWith('0')).join(', ') || '-';
    }),
  );
  const checked = (all: readonly Result[]) => all.filter((one) => one.isFoundOffline !== undefined);
  return formatTable(
    ['damage', ...results.keys()],
    [
      ...kinds,
      row('trials with wrong answers', (all) => share(all, ({ outcome }) => outcome === 'wrong')),
      row('trials with a damaged snapshot', (all) => share(all, (one) => one.hasDamagedSnapshot)),
      row('trials with wrong answers before the next walk', (all) =>
        share(checked(all), (one) => one.wasWrongBeforeWalk),
      ),
      row('found by `db check`', (all) =>
        share(checked(all), (one) => one.isFoundOffline === true),
      ),
    ],
  );
}
