/** A thread for heavy reads. It must never load lmdb's binding. Any error ends it. */
import { parentPort } from 'node:worker_threads';
import { listTask } from '../mvcc/thread-list.ts';
import { checksumTask } from '../service/snapshot-checksum.ts';
import { serveTasks } from '../sharing/thread-task.ts';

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
