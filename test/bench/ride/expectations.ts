/** The words of the table in cases.ts: which applications, where, and what they are to see. */
import { type Kind, ttlSeconds } from './applications.ts';
import type { Role } from './cluster.ts';
import { type Outcome, reactionMs } from './outcome.ts';

/** The TTL, and either an election that renews every lease or a few slow syncs. */
export const deadLeaseMsMax = 1_000 * ttlSeconds.usual + 8_000;
/** A client that starts over at once makes hundreds of rounds in this time. */
const spin = { withinMs: 4_000, roundsMax: 10 };

export const writers: readonly Kind[] = ['go', 'python', 'all-endpoints'];

const subjects = {
  writers,
  'writers behind the Service': ['go', 'python'],
  'Go writers behind the Service': ['go'],
  crowds: ['crowd'],
  'quiet watches': ['quiet-watch'],
  'quiet watches with progress_notify': ['progress-watch'],
  'watches that require a leader': ['leader-watch'],
  'waiting locks': ['standby'],
  'JSON clients': ['json', 'direct-json'],
  'JSON clients behind the Service': ['json'],
  'dead clients': ['dead'],
} as const satisfies Record<string, readonly Kind[]>;

const places = {
  everywhere: () => true,
  'on the victim': (home, victim) => home === victim,
  'on the others': (home, victim) => home !== victim,
} as const satisfies Record<string, (home: Role | undefined, victim: Role) => boolean>;

/** Each returns false, or what the application saw instead. */
const checks = {
  'wait less than 5 s': (outcome) => waitedFor(outcome, reactionMs),
  'wait less than 7 s': (outcome) => waitedFor(outcome, 7_000),
  'have no call fail': ({ failedCalls }) => failedCalls.length > 0 && tally(failedCalls),
  'keep their leases': ({ locksLost }) => locksLost > 0 && `lost ${locksLost}`,
  'lose their leases': ({ locksLost }) => locksLost === 0 && 'lost none',
  'do not log in again': ({ logins }) => logins > 0 && `logged in ${logins} times`,
  'keep their watch streams': ({ watchStreamsMs: { length } }) => length > 0 && `opened ${length}`,
  'skip and repeat no event': ({ watchEnds, eventsOutOfStep }) =>
    watchEnds.length > 0 ? tally(watchEnds) : eventsOutOfStep > 0 && `${eventsOutOfStep} times`,
  'get their event': ({ events, watchEnds }) => events === 0 && (watchEnds[0] ?? 'still waits'),
  'end as compacted': (outcome) => lacksEnd(outcome, 'required revision has been compacted'),
  'are told "no leader"': (outcome) => lacksEnd(outcome, 'no leader'),
  'get their lock': ({ hasLocked, watchEnds }) => !hasLocked && (watchEnds[0] ?? 'still waits'),
  'do not spin': ({ watchStreamsMs: times }) =>
    times.some((ms, at) => (times[at + spin.roundsMax] ?? Infinity) - ms < spin.withinMs) &&
    `made ${times.length} rounds`,
  'have their lease end in time': ({ deadLeaseMs }) =>
    deadLeaseMs > deadLeaseMsMax && `lasted over ${deadLeaseMsMax} ms`,
} as const satisfies Record<string, (outcome: Outcome) => string | false>;

export type Expectation = readonly [
  subject: keyof typeof subjects,
  place: keyof typeof places,
  ...checks: (keyof typeof checks)[],
];

/** One line for each expectation that does not hold, with the applications that break it. */
export function failuresOf(
  expectations: readonly Expectation[],
  victim: Role,
  outcomes: readonly Outcome[],
): readonly string[] {
  return expectations.flatMap(([subject, place, ...own]) => {
    const kinds: readonly Kind[] = subjects[subject];
    const meant = outcomes.filter(
      ({ kind, home }) => kinds.includes(kind) && places[place](home, victim),
    );
    if (meant.length === 0) throw new Error(`there are no ${subject} ${place}`);
    return own.flatMap((check) => failure(`${subject} ${place} ${check}`, meant, checks[check]));
  });
}

/**
 * The expectation of every case. The client that names all endpoints is left out, because chance
 * decides which member renews its lease.
 */
export function failuresBesideGo(
  ours: readonly Outcome[],
  theirs: readonly Outcome[],
): readonly string[] {
  const lostThere = new Map(theirs.map(({ name, locksLost }) => [name, locksLost]));
  return failure(
    'no lease or lock is lost that Go etcd keeps',
    ours.filter(({ home }) => home !== undefined),
    ({ name, locksLost }) =>
      locksLost > (lostThere.get(name) ?? 0) && `lost ${locksLost}, against ${lostThere.get(name)}`,
  );
}

function failure(
  expectation: string,
  outcomes: readonly Outcome[],
  check: (outcome: Outcome) => string | false,
): readonly string[] {
  const seen = outcomes.flatMap((outcome) => {
    const instead = check(outcome);
    return instead === false ? [] : `${outcome.name}: ${instead}`;
  });
  return seen.length === 0 ? [] : [`${expectation} (${seen.join('; ')})`];
}

function waitedFor({ waitMs }: Outcome, limitMs: number): string | false {
  return waitMs >= limitMs && (waitMs === Infinity ? 'never resumed' : `waited ${waitMs} ms`);
}

function lacksEnd({ watchEnds }: Outcome, words: string): string | false {
  return !watchEnds.some((error) => error.includes(words)) && (watchEnds[0] ?? 'did not end');
}

function tally(errors: readonly string[]): string {
  return [...Map.groupBy(errors, String)].map(([one, { length }]) => `${length} × ${one}`).join();
}
