/** The table of `make ride`: the writers' figures, as medians where a case has several trials. */

import { percentile } from '../../support/percentile.ts';
import { rideColumns, rideWords } from '../overview.ts';
import { formatTable } from '../report.ts';
import { callTimeoutMs, type Kind } from './applications.ts';
import { writers } from './expectations.ts';
import type { Outcome } from './outcome.ts';

export type Trial = { readonly outcomes: readonly Outcome[]; readonly failures: readonly string[] };
/** It has the trials of each server. */
export type Row = { readonly title: string; readonly byServer: readonly (readonly Trial[])[] };

/** A wait that exceeds a multiple of the call's timeout by less than this was ended by it. */
const afterTimeoutMs = 500;

const columns: Readonly<Record<string, (trials: readonly Trial[]) => string | number>> = {
  [rideColumns.wait]: (trials) => formatWait(medianOf(trials, ['go'], longestWaitMs)),
  'Python: wait, s': (trials) => formatWait(medianOf(trials, ['python'], longestWaitMs)),
  'failed calls': (trials) =>
    medianOf(trials, writers, (all) => all.flatMap(({ failedCalls }) => failedCalls).length),
  [rideColumns.locks]: (trials) =>
    medianOf(trials, writers, (all) => all.filter(({ locksLost }) => locksLost > 0).length),
  'all endpoints: rate kept, %': (trials) =>
    medianOf(trials, ['all-endpoints'], ([one]) => Math.round(100 * (one?.rateKept ?? 0))),
  expectations: (trials) => (trials.some(({ failures }) => failures.length > 0) ? 'fail' : 'hold'),
};

export function formatFigures(rows: readonly Row[]): string {
  return formatTable(
    [rideColumns.event, rideColumns.trials, ...Object.keys(columns)],
    rows.map(({ title, byServer }) => [
      title,
      String(byServer[0]?.length),
      ...Object.values(columns).map((cell) => byServer.map(cell).join(' / ')),
    ]),
  );
}

/** Of an even number it takes the upper one, because a mean with a timeout would look measured. */
function medianOf(
  trials: readonly Trial[],
  kinds: readonly Kind[],
  figureOf: (outcomes: readonly Outcome[]) => number,
): number {
  const figures = trials.map(({ outcomes }) =>
    figureOf(outcomes.filter(({ kind }) => kinds.includes(kind))),
  );
  return percentile(figures, 0.5, 'upper');
}

function longestWaitMs(outcomes: readonly Outcome[]): number {
  return Math.max(...outcomes.map(({ waitMs }) => waitMs));
}

/** A wait as long as the fault or the client's timeout measures the test, and not the server. */
function formatWait(ms: number): string {
  if (ms === Infinity) return rideWords.never;
  const isTimeout = ms >= callTimeoutMs && ms % callTimeoutMs < afterTimeoutMs;
  return isTimeout ? rideWords.timeout : (ms / 1_000).toFixed(2);
}
