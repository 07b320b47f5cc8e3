/**
 * A thread for heavy reads. It must never load the npm package `lmdb`. Any error ends the thread.
 */
import { parentPort } from 'node:worker_threads';
import { checksumTask } from '../api/service/snapshot-checksum.ts';
import { serveTasks } from '../scheduling/thread-task.ts';
import { listTask } from '../state/mvcc/thread-list.ts';

parentPort?.on(
  'message',
  serveTasks([listTask, checksumTask], ({ value, moved }) => {
    parentPort?.postMessage(value, [...moved]);
  }),
);
// Replies are matched by their order, so no message may be skipped.
parentPort?.on('messageerror', (error) => {
  throw error;
});
