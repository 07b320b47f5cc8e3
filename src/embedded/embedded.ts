/** Runs an etcd member inside a Node.js program, on a worker thread. api.ts documents the API. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { URL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { oldNodeMessage } from '../old-node.ts';
import type { startMember as Api, RunningMember } from './api.ts';
import type { ReadyMessage, WorkerMessage, WorkerOptions } from './embedded-member.ts';
import { type CheckedOptions, checkOptions } from './options.ts';
import { temporaryPrefix } from './temporary-folder.ts';

/** A member that hangs while stopping is terminated after this long. */
const STOP_MS_MAX = 10_000;

/** Another program, or another member of this one, can take a port between choosing and binding. */
const PORT_TRIES = 20;

export const startMember: typeof Api = async (given = {}) => {
  const refusal = oldNodeMessage();
  if (refusal !== undefined) throw new Error(refusal);
  const options = checkOptions(given);
  // Each try gets a new thread, because only the end of a thread releases the lock and the ports of
  // a half-started member.
  for (let tries = 1; ; tries += 1) {
    const start = await startThread(options);
    if (start.kind === 'serves') return start.member;
    if (!start.isPortLost || tries === PORT_TRIES) throw start.error;
  }
};

type Start =
  | { readonly kind: 'serves'; readonly member: RunningMember }
  | { readonly kind: 'failed'; readonly error: Error; readonly isPortLost: boolean };

async function startThread(options: CheckedOptions): Promise<Start> {
  const folder = options.dataDir === undefined ? temporaryFolder() : undefined;
  const order: WorkerOptions = {
    dataDir: options.dataDir ?? folder ?? '',
    isTemporary: folder !== undefined,
    port: options.port,
    flags: options.flags,
    isLogged: options.log !== undefined,
  };
  // The worker's file has this file's extension: .ts in a checkout, .js in the bundle.
  const kind = import.meta.url.endsWith('.ts') ? 'ts' : 'js';
  const worker = new Worker(new URL(`./embedded-member.${kind}`, import.meta.url), {
    workerData: order,
    execArgv: [],
    // Keep the worker's output out of the host program's.
    stdout: true,
    stderr: true,
  });
  // Discard the output, so that it does not accumulate.
  worker.stdout.resume();
  worker.stderr.resume();
  let failure: Error | undefined;
  const ended = new Promise<Error | undefined>((resolve) => {
    worker.on('error', (error) => {
      failure = ownError(error);
    });
    worker.once('exit', () => {
      if (folder !== undefined) removeTemporary(folder);
      resolve(failure);
    });
  });
  let isPortLost = false;
  const serves = new Promise<ReadyMessage>((resolve) => {
    worker.on('message', (word: WorkerMessage) => {
      if (word.kind === 'serves') resolve(word);
      else if (word.kind === 'port-lost') isPortLost = true;
      else options.log?.(word.line);
    });
  });
  const started = await Promise.race([serves, ended]);
  if (started === undefined || started instanceof Error) {
    const error = started ?? new Error('the member exited before it was ready');
    return { kind: 'failed', error, isPortLost };
  }
  const stop = async (): Promise<void> => {
    worker.postMessage('stop');
    const timer = setTimeout(() => void worker.terminate(), started.shutdownDelayMs + STOP_MS_MAX);
    await ended;
    clearTimeout(timer);
  };
  // Copy the list into an array of the caller's realm. Jest runs tests with their own globals, and
  // its strict comparisons reject an array from another realm.
  const endpoints = [...started.endpoints] as RunningMember['endpoints'];
  const member = { endpoints, ended, stop, [Symbol.asyncDispose]: stop };
  return { kind: 'serves', member };
}

/**
 * Returns the thread's error as an `Error` of the caller's realm, which in Jest is not Node's. It
 * gets the `code` of its cause, such as EADDRINUSE.
 */
function ownError(thrown: unknown): Error {
  const { name = 'Error', message = String(thrown), cause } = Object(thrown) as Partial<Error>;
  const error =
    thrown instanceof Error ? thrown : Object.assign(new Error(message, { cause }), { name });
  for (let at = thrown; typeof at === 'object' && at !== null; at = (at as Error).cause) {
    if ('code' in at) return Object.assign(error, { code: at.code });
  }
  return error;
}

/** The folders of running members. They share one exit listener, as Node warns above ten. */
const temporaryFolders = new Set<string>();

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), temporaryPrefix));
  if (temporaryFolders.size === 0) process.on('exit', removeAllTemporary);
  temporaryFolders.add(folder);
  return folder;
}

function removeTemporary(folder: string): void {
  try {
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  } catch {
    // Leave the folder to the system's cleanup; this is no reason to fail the program.
  }
  temporaryFolders.delete(folder);
  if (temporaryFolders.size === 0) process.off('exit', removeAllTemporary);
}

/** Runs when the program exits without stopping its members, which may still be writing. */
function removeAllTemporary(): void {
  for (const folder of temporaryFolders) removeTemporary(folder);
}
