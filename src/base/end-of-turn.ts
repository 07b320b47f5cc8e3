/*
 * A turn of the event loop reads all sockets that have something to say and then runs what was put
 * off until then. What that work puts off in its turn would wait for whatever the sockets bring
 * next.
 */
let isEnding = false;

/** Runs the work when all sockets of this turn were read; called at that time, in the next turn. */
export function atEndOfTurn(work: () => void): void {
  setImmediate(end, work);
}

/** As `atEndOfTurn`; called by such work, right behind it. */
export function beforeNextTurn(work: () => void): void {
  if (isEnding) process.nextTick(work);
  else setImmediate(work);
}

/**
 * Runs the work when all that has reached this process by now was read. This turn may have read its
 * sockets already, perhaps long ago: the process can have stood still since.
 */
export function whenAllIsRead(work: () => void): void {
  setImmediate(() => setImmediate(work));
}

/** Gives sockets and timers their turn in the middle of long work. */
export function yieldToLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

function end(work: () => void): void {
  isEnding = true;
  try {
    work();
  } finally {
    isEnding = false;
  }
}
