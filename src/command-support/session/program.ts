import { spawn } from 'node:child_process';
import { quoted } from '../../base/text/go-text.ts';

export type ProgramEnd = { readonly code: number; readonly message: string };

/** Runs a program with inherited output. Returns Go's error message, or undefined on success. */
export function runProgram(
  command: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): Promise<ProgramEnd | undefined> {
  const [program = '', ...args] = command;
  const child = spawn(program, args, { stdio: ['ignore', 'inherit', 'inherit'], env });
  return new Promise((resolve) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      const isMissing = error.code === 'ENOENT' && !program.includes('/');
      const notFound = `exec: ${quoted(program)}: executable file not found in $PATH`;
      resolve({ code: 1, message: isMissing ? notFound : error.message });
    });
    child.once('close', (code, signal) => {
      if (signal !== null) resolve({ code: 1, message: `signal: ${signal}` });
      else resolve(code === 0 ? undefined : { code: code ?? 1, message: `exit status ${code}` });
    });
  });
}

/** Resolves on the first SIGINT or SIGTERM instead of letting it end the process. */
export function stopAsked(): Promise<'stop'> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM'] as const)
      process.once(signal, () => resolve('stop'));
  });
}
