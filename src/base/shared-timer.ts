import type { Clock } from './clock.ts';

/** What a shared timer needs of a clock. */
export type TimerClock = Pick<Clock, 'monotonicMs' | 'every'>;

type Task = {
  readonly everyMs: number;
  readonly run: () => void;
  readonly isExact: boolean;
  dueMs: number;
  timer: Timer;
};
type Timer = { readonly stepMs: number; readonly tasks: Set<Task>; readonly stop: () => void };

const timersByClock = new WeakMap<TimerClock, Set<Timer>>();

/**
 * Like `clock.every`, for the few checks that run as long as a member does. Two checks share a
 * timer if one period is a multiple of the other, so that an idle member wakes once for all of
 * them.
 *
 * A run may be early or late by half of the shared timer's period, and the first run by a whole
 * period, so do not use this for a timeout. A task with `isExact` shares a timer only if the
 * periods are equal.
 */
export function everyShared(
  clock: TimerClock,
  everyMs: number,
  run: () => void,
  { isExact = false } = {},
): () => void {
  const timers = timersByClock.get(clock) ?? new Set();
  timersByClock.set(clock, timers);
  const fits = ({ stepMs }: Timer) => (isExact ? everyMs === stepMs : everyMs % stepMs === 0);
  const timer = [...timers].find(fits) ?? start(clock, everyMs);
  const task: Task = { everyMs, run, isExact, dueMs: clock.monotonicMs() + everyMs, timer };
  timers.add(timer);
  timer.tasks.add(task);
  const leave = (one: Task): void => {
    if (!one.timer.tasks.delete(one) || one.timer.tasks.size > 0) return;
    one.timer.stop();
    timers.delete(one.timer);
  };
  for (const slower of timers) {
    if (slower === timer || slower.stepMs % timer.stepMs !== 0) continue;
    for (const moved of slower.tasks) {
      if (moved.isExact) continue;
      leave(moved);
      moved.timer = timer;
      timer.tasks.add(moved);
    }
  }
  return () => leave(task);
}

function start(clock: TimerClock, stepMs: number): Timer {
  const tasks = new Set<Task>();
  const stop = clock.every(stepMs, () => {
    const nowMs = clock.monotonicMs();
    // The set is copied, so that a task that is added during this loop waits for the timer's next
    // tick.
    for (const task of Array.from(tasks)) {
      const isDue = task.everyMs === stepMs || task.dueMs - nowMs < stepMs / 2;
      if (!isDue || !tasks.has(task)) continue;
      task.dueMs = nowMs + task.everyMs;
      task.run();
    }
  });
  return { stepMs, tasks, stop };
}
