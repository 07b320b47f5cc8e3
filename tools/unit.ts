/**
 * `npm run unit`: runs the tests beside the code, one process per file.
 *
 * Most files spend longer compiling their imports than testing, so the compile cache is shared
 * between processes and runs. Concurrency is higher than Node's default because some files wait for
 * the disk.
 */
import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';

const child = spawn(
  process.execPath,
  [
    '--test',
    `--test-concurrency=${availableParallelism() + 1}`,
    ...process.argv.slice(2),
    '{src,tools,test/support}/**/*.test.ts',
  ],
  {
    env: { NODE_COMPILE_CACHE: resolve('.cache/compiled'), ...process.env },
    stdio: 'inherit',
  },
);
child.on('exit', (code) => {
  process.exitCode = code ?? 1;
});
