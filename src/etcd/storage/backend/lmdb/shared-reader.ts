/**
 * The methods of the binding (the npm package `lmdb`) for the read transaction that most reads
 * share. Only a pin, which is a long-lived view, holds a transaction of its own.
 */
export type SharedReader = {
  resetReadTxn(): void;
  ensureReadTxn(): void;
  useReadTransaction(): { isDone?: boolean; done(): void };
};

const noTimer = (() => true) as unknown as typeof setTimeout;

/**
 * Lets the next read see the latest commit, and keeps that read transaction open until the next
 * call. The binding would end the transaction with a timer, in case another process writes the
 * file. No other process does, and the timer would wake the member a millisecond after every read.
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

/**
 * Like `renewReader`, for use after a read has met a damaged page. lmdb then refuses every other
 * read in that transaction. If a pin shares the transaction and no commit has followed, the binding
 * would hand the transaction out again. Setting `isDone` for a moment prevents that.
 */
export function replaceReader(root: SharedReader): void {
  const spoiled = root.useReadTransaction();
  root.resetReadTxn();
  spoiled.isDone = true;
  try {
    renewReader(root);
  } finally {
    spoiled.isDone = false;
    spoiled.done();
  }
}
