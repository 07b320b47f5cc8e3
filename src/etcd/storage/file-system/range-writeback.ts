/**
 * Sends a part of a file from the page cache to the disk. Node.js can only sync a whole file, and
 * calls into the C library block their thread, so `sync_file_range` runs on a worker thread.
 */
import type { Worker } from 'node:worker_threads';
import { cFunction, signatures } from '../../../base/system/c-library.ts';

export type FileRange = { readonly position: number; readonly bytes: number };

/** The thread takes about 9 MB, so it ends when it has had no work for this long. */
const idleMsMax = 60_000;

/** The thread starts all writes before it waits for any, so the disk can work on them together. */
const program = `
  const { parentPort, workerData } = require('node:worker_threads');
  process.emitWarning = () => {};
  const { sync_file_range } = require('node:ffi').dlopen(null, workerData).functions;
  const idle = setTimeout(() => parentPort.close(), ${idleMsMax});
  const [start, wait] = [2, 1];
  parentPort.on('message', ({ fd, ranges }) => {
    for (const flag of [start, wait]) {
      for (const { position, bytes } of ranges)
        sync_file_range(fd, BigInt(position), BigInt(bytes), flag);
    }
    idle.refresh();
    parentPort.postMessage(0);
  });
`;

let thread: Worker | undefined;
let hasThreadFailed = false;
/** The calls that the thread has not answered, oldest first. */
const waiting: (() => void)[] = [];

export function canWriteBack(): boolean {
  return !hasThreadFailed && cFunction('sync_file_range') !== undefined;
}

/**
 * Resolves when the disk has accepted the ranges, and never rejects. The ranges are not durable
 * yet, so a sync of the file must follow. That sync must not use `fd`: the kernel reports a failed
 * write only once to each open of a file, and this call may have consumed the report for `fd`.
 */
export function writeBack(fd: number, ranges: readonly FileRange[]): Promise<void> {
  return new Promise((resolve) => {
    try {
      thread ??= startThread();
    } catch {
      // The thread cannot start, for example because of a limit on threads. The caller's sync then
      // writes everything at once.
      hasThreadFailed = true;
      resolve();
      return;
    }
    waiting.push(resolve);
    thread.ref();
    thread.postMessage({ fd, ranges });
  });
}

function startThread(): Worker {
  const threads = process.getBuiltinModule('node:worker_threads');
  const workerData = { sync_file_range: signatures.sync_file_range };
  const resourceLimits = { maxYoungGenerationSizeMb: 1 };
  const started = new threads.Worker(program, { eval: true, workerData, resourceLimits });
  started.on('message', () => {
    waiting.shift()?.();
    if (waiting.length === 0) started.unref();
  });
  started.on('error', () => {
    hasThreadFailed = true;
  });
  started.on('exit', () => {
    thread = undefined;
    for (const resolve of waiting.splice(0)) resolve();
  });
  return started;
}
