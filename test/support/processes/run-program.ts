import { type ExecFileOptions, execFile } from 'node:child_process';
import { promisify } from 'node:util';

export type CommandResult = {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
};

/** Only a program that hangs, or prints without end, reaches these. */
const bounds = { timeout: 600_000, maxBuffer: 64 * 1024 * 1024 };

/** Rejects unless the exit code is 0. The promise's `child` is the process. */
export function runProgram(program: string, args: readonly string[], options?: ExecFileOptions) {
  return promisify(execFile)(program, args, { ...bounds, ...options, encoding: 'utf8' });
}

/** Resolves for any exit code. That is -1 if the program did not start, or was killed. */
export function tryProgram(...call: Parameters<typeof runProgram>): Promise<CommandResult> {
  return runProgram(...call).then(
    (output) => ({ code: 0, ...output }),
    ({ code, stdout, stderr }: CommandResult) => ({
      code: Number.isInteger(code) ? code : -1,
      stdout,
      stderr,
    }),
  );
}
