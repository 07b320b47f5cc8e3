/** The binding's methods for the read transaction that all reads without a pin share. */
export type SharedReader = { resetReadTxn(): void; ensureReadTxn(): void };

const noTimer = (() => true) as unknown as typeof setTimeout;

/**
 * Lets the next read see the latest commit, and keeps its transaction until the next call. The
 * binding would end it by a timer, in case another process writes the file. None does, and that
 * timer would wake the member a millisecond after every read.
 */
export function renewReader(root: SharedReader): void {
  root.resetReadTxn();
  const { setTimeout: realTimer } = globalThis;
  globalThis.setTimeout = noTimer;
  try {
    root.ensureReadTxn();
  } finally {
    globalThis.setTimeout = realTimer;
  }
}
