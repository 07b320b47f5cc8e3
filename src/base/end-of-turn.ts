/**
 * A turn is one iteration of the event loop: it reads all ready sockets, and then runs the work
 * that was deferred with `setImmediate`. This is true while work of `atEndOfTurn` runs. Anything
 * that is deferred at that point has to wait for the next turn's socket reads.
 */
let isEnding = false;

/**
 * Runs the work after this turn's socket reads. If this turn has already finished its reads, the
 * work runs after those of the next turn.
 */
export function atEndOfTurn(work: () => void): void {
  setImmediate(end, work);
}

/** Like `atEndOfTurn`, but when called from deferred work it runs right after that work. */
export function beforeNextTurn(work: () => void): void {
  if (isEnding) process.nextTick(work);
  else setImmediate(work);
}

/**
 * Runs the work once all input that has arrived so far has been read. This turn's reads are not
 * enough: the process may have been paused since.
 */
export function whenAllIsRead(work: () => void): void {
  setImmediate(() => setImmediate(work));
}

/** Runs the work in this turn, after the pending promise callbacks and those that they queue. */
export function afterPromises(work: () => void): void {
  queueMicrotask(() => process.nextTick(work));
}

/** Lets sockets and timers run in the middle of long work. */
export function yieldToLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

let turnEnd: Promise<void> | undefined;

/**
 * Resolves after this turn's socket reads, for all callers at once. Awaiting it twice in a row
 * ensures that all input which had arrived before the first wait has been read.
 */
export function sharedEndOfTurn(): Promise<void> {
  turnEnd ??= new Promise((resolve) => {
    setImmediate(() => {
      turnEnd = undefined;
      resolve();
    });
  });
  return turnEnd;
}

/** The event loop as an argument, so that a simulation can decide when deferred work runs. */
export type Turns = {
  readonly atEndOfTurn: typeof atEndOfTurn;
  readonly yieldToLoop: typeof yieldToLoop;
};

export const systemTurns: Turns = { atEndOfTurn, yieldToLoop };

function end(work: () => void): void {
  isEnding = true;
  try {
    work();
  } finally {
    isEnding = false;
  }
}
