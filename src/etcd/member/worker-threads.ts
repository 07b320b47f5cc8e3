import type { ThreadSource } from '../scheduling/threads.ts';

/** Node's worker threads. `cpuLimit` returns the container's limit in cores, and is asked once. */
export function workerThreads(cpuLimit: () => number): ThreadSource {
  let limit: number | undefined;
  return {
    cores: () => {
      limit ??= cpuLimit();
      return Math.min(limit, process.getBuiltinModule('node:os').availableParallelism());
    },
    start: (replied, ended) => {
      const { Worker } = process.getBuiltinModule('node:worker_threads');
      // The thread's file has this file's extension: .ts in a checkout, .js in the bundle.
      const file = `./read-thread.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`;
      // The thread loads nothing that the process preloads, and leaves the log's streams alone.
      const apart = { execArgv: [], env: {}, stdout: true, stderr: true };
      const worker = new Worker(new URL(file, import.meta.url), apart);
      worker.on('message', replied).on('messageerror', ended).on('error', ended);
      worker.on('exit', (code) => ended(new Error(`it exited with code ${code}`)));
      return {
        send: ({ value, moved }) => worker.postMessage(value, moved),
        stop: () => worker.terminate(),
      };
    },
  };
}
