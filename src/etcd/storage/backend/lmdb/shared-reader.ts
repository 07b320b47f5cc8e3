/** The binding's methods for the read transaction that all reads without a pin share. */
export type SharedReader = {
  resetReadTxn(): void;
  ensureReadTxn(): void;
  useReadTransaction(): { isDone?: boolean; done(): void };
};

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

/**
 * Like `renewReader`, after a read has met a damaged page. lmdb then refuses every other read in
 * that transaction. If a pin shares it and no commit has followed, the binding would hand it out
 * again, unless it counts as done.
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
