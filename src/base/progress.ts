import type { Clock } from './clock.ts';
import { humanBytes } from './text/human-bytes.ts';
import { plural } from './text/plural.ts';

/** Progress reporting for long tasks. A task need not know whether its progress is displayed. */
export interface Progress {
  /** When false, the task can skip work that only computes progress figures. */
  readonly isShown: boolean;
  /** Starts a phase and ends the previous one. `total` is undefined if unknown. */
  begin(what: string, total: number | undefined, unit: ProgressUnit): void;
  /** Records completed work. Cheap enough to call for every record. */
  advance(amount: number): void;
  /** Clears the display for other output; the next update redraws it. */
  hide(): void;
}

export type ProgressUnit = 'bytes' | 'pages' | 'entries';

export type ProgressState = {
  readonly what: string;
  readonly done: number;
  readonly total: number | undefined;
  readonly unit: ProgressUnit;
  /** An estimate from the rate so far; undefined if there is too little data. */
  readonly leftSeconds: number | undefined;
};

/** A progress display and its update rate. */
export type ProgressView = {
  /** Tasks that finish within this time show no progress. */
  readonly firstMs: number;
  readonly everyMs: number;
  show(state: ProgressState): void;
  hide(): void;
};

export const noProgress: Progress = {
  isShown: false,
  begin: () => {},
  advance: () => {},
  hide: () => {},
};

/** A phase must run this long before its rate is used for an estimate. */
const PACE_MS_MIN = 2_000;

export function shownProgress(clock: Clock, view: ProgressView): Progress {
  let [what, unit]: [string, ProgressUnit] = ['', 'entries'];
  let total: number | undefined;
  let done = 0;
  let startMs = 0;
  let dueMs = Infinity;
  const leftSeconds = (nowMs: number): number | undefined => {
    const passedMs = nowMs - startMs;
    if (total === undefined || done === 0 || passedMs < PACE_MS_MIN) return undefined;
    return Math.ceil((passedMs * Math.max(total - done, 0)) / done / 1_000);
  };
  return {
    isShown: true,
    begin: (...part) => {
      view.hide();
      [what, total, unit] = part;
      done = 0;
      startMs = clock.monotonicMs();
      dueMs = startMs + view.firstMs;
    },
    advance: (amount) => {
      done += amount;
      const nowMs = clock.monotonicMs();
      if (nowMs < dueMs) return;
      dueMs = nowMs + view.everyMs;
      view.show({ what, done, total, unit, leftSeconds: leftSeconds(nowMs) });
    },
    hide: () => view.hide(),
  };
}

type Output = { write(text: string): unknown };

/** A terminal line that is redrawn in place and erased at the end. */
export function barView(out: Output & { readonly columns?: number | undefined }): ProgressView {
  let isDrawn = false;
  return {
    firstMs: 500,
    everyMs: 100,
    show: (state) => {
      // A line that fills the last column may wrap and then could not be overwritten.
      const width = (out.columns || 80) - 1;
      out.write(`\r${barText(state, width)}\u001b[K`);
      isDrawn = true;
    },
    hide: () => {
      if (isDrawn) out.write('\r\u001b[K');
      isDrawn = false;
    },
  };
}

/** Periodic progress lines for a log. */
export function linesView(out: Output): ProgressView {
  return {
    firstMs: 5_000,
    everyMs: 15_000,
    show: (state) => void out.write(`${state.what}: ${figures(state)}\n`),
    hide: () => {},
  };
}

const BAR_WIDTH = 24;

function barText(state: ProgressState, width: number): string {
  const { what, done, total } = state;
  const text = figures(state);
  const filled = Math.round(BAR_WIDTH * shareOf(done, total));
  const bar = `[${'#'.repeat(filled).padEnd(BAR_WIDTH, '.')}]`;
  const whole = total === undefined ? `${what}  ${text}` : `${what}  ${bar}  ${text}`;
  return (whole.length <= width ? whole : `${what}  ${text}`).slice(0, width);
}

function figures({ done, total, unit, leftSeconds }: ProgressState): string {
  if (total === undefined) return amountText(done, unit);
  const percent = `${Math.floor(100 * shareOf(done, total))}%`;
  const left = leftSeconds === undefined ? '' : `, ${timeText(leftSeconds)} left`;
  const part = unit === 'bytes' ? amountText(done, unit) : numberText(done);
  return `${percent}, ${part} of ${amountText(total, unit)}${left}`;
}

/** The completed fraction, capped because damaged data may exceed its declared total. */
function shareOf(done: number, total: number | undefined): number {
  return total === undefined || total <= 0 ? 0 : Math.min(done / total, 1);
}

function amountText(amount: number, unit: ProgressUnit): string {
  if (unit === 'bytes') return humanBytes(amount);
  return plural(numberText(amount), { pages: 'page', entries: 'entry' }[unit], unit);
}

function numberText(amount: number): string {
  return amount.toLocaleString('en-US');
}

function timeText(seconds: number): string {
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.ceil(seconds / 60);
  return minutes < 60 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
