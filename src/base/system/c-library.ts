/**
 * Every function of the C library that etcd-ts calls itself. Each is optional: its caller works
 * without it, more slowly or with more memory.
 */
import { execFile } from 'node:child_process';
import type * as Ffi from 'node:ffi';
import { readIfThere } from './read-if-there.ts';

export const signatures = {
  close: { arguments: ['int32'], return: 'int32' },
  getpagesize: { arguments: [], return: 'int32' },
  madvise: { arguments: ['uint64', 'uint64', 'int32'], return: 'int32' },
  malloc_trim: { arguments: ['uint64'], return: 'int32' },
  memcpy: { arguments: ['buffer', 'uint64', 'uint64'], return: 'void' },
  mincore: { arguments: ['uint64', 'uint64', 'buffer'], return: 'int32' },
  mmap: { arguments: ['int64', 'uint64', 'int32', 'int32', 'int32', 'int64'], return: 'int64' },
  munmap: { arguments: ['int64', 'uint64'], return: 'int32' },
  posix_fadvise: { arguments: ['int32', 'int64', 'int64', 'int32'], return: 'int32' },
  sendto: {
    arguments: ['int32', 'buffer', 'uint64', 'int32', 'buffer', 'uint32'],
    return: 'int64',
  },
  socket: { arguments: ['int32', 'int32', 'int32'], return: 'int32' },
  sync_file_range: { arguments: ['int32', 'int64', 'int64', 'uint32'], return: 'int32' },
} as const;

type Name = keyof typeof signatures;
type Functions = Ffi.DynamicLibraryResult<typeof signatures>['functions'];

/**
 * The functions whose system calls Node.js itself never makes. A seccomp filter that lets Node.js
 * run may still kill the process for one of them, as systemd's `@system-service` does for mincore.
 * Under a filter, a child process therefore calls them first, which is called their trial. Each
 * expression is true if the call reached the kernel. If a call kills the child, the calls after it
 * are not used either.
 */
const trials: Partial<Record<Name, string>> = {
  posix_fadvise: "c.posix_fadvise(fs.openSync('/dev/null'), 0n, 0n, 0) === 0",
  sync_file_range: "c.sync_file_range(fs.openSync('/'), 0n, 0n, 0) === 0",
  mincore: 'c.mincore(0n, 0n, new Uint8Array(1)) === 0',
};
/** A child that takes longer counts as killed. Only a starved machine comes near it. */
const TRIAL_MS_MAX = 30_000;

/** Each function that was asked for, or the reason why it is not used. */
const found = new Map<Name, Functions[Name] | string>();
let trial: Promise<void> | undefined;

/**
 * Returns undefined if the function cannot be used, and also while its trial is still running. So
 * do not cache the result: ask again for each call, which costs only a lookup.
 */
export function cFunction<N extends Name>(name: N): Functions[N] | undefined {
  if (!found.has(name)) find(name);
  const one = found.get(name);
  return typeof one === 'string' ? undefined : (one as Functions[N]);
}

export type NativeCalls = {
  readonly used: readonly string[];
  /** For each function that is not used, the reason. */
  readonly unused: Readonly<Record<string, string>>;
};

/** Looks for all functions, and waits for their trial. Never rejects. */
export async function findNativeCalls(): Promise<NativeCalls> {
  const names = Object.keys(signatures) as Name[];
  for (const name of names) cFunction(name);
  await trial;
  const unused: Record<string, string> = {};
  for (const [name, one] of found) if (typeof one === 'string') unused[name] = one;
  return { used: names.filter((name) => !(name in unused)), unused };
}

function find(name: Name): void {
  const bound = bind(name);
  if (typeof bound === 'string' || !(name in trials) || !mayBeFiltered()) {
    found.set(name, bound);
    return;
  }
  for (const tried of Object.keys(trials) as Name[]) found.set(tried, 'its trial has not ended');
  trial = tryInChild().then(({ passed, failure }) => {
    for (const tried of Object.keys(trials) as Name[])
      found.set(tried, passed.includes(tried) ? bind(tried) : failure);
  });
}

function bind(name: Name): Functions[Name] | string {
  if (process.platform !== 'linux') return 'only used on Linux';
  try {
    return withoutWarnings(() => {
      const ffi = process.getBuiltinModule('node:ffi') as typeof Ffi | undefined;
      if (ffi === undefined) return `Node.js ${process.version} does not offer node:ffi`;
      const { functions } = ffi.dlopen(null, { [name]: signatures[name] });
      return (functions as unknown as Functions)[name];
    });
  } catch (error) {
    return (error as Error).message;
  }
}

/** Without /proc, a filter cannot be ruled out. */
function mayBeFiltered(): boolean {
  const status = readIfThere('/proc/self/status');
  return status === undefined || /^Seccomp:\s+[^0\s]/m.test(status);
}

/**
 * The child inherits the filter. It first turns off PR_SET_DUMPABLE, to die without a core dump.
 */
function tryInChild(): Promise<{ readonly passed: readonly string[]; readonly failure: string }> {
  const wanted = {
    ...Object.fromEntries(Object.entries(signatures).filter(([name]) => name in trials)),
    prctl: { arguments: ['int32', 'uint64'], return: 'int32' },
  };
  const program = [
    "const fs = require('node:fs');",
    `const c = require('node:ffi').dlopen(null, ${JSON.stringify(wanted)}).functions;`,
    'c.prctl(4, 0n);',
    ...Object.entries(trials).map(([name, call]) => `if (${call}) fs.writeSync(1, '${name}\\n');`),
    'process.exit(0);',
  ].join('\n');
  const options = { timeout: TRIAL_MS_MAX, killSignal: 'SIGKILL' } as const;
  return new Promise((resolve) => {
    const ended = (error: { signal?: unknown; code?: unknown } | null, output = ''): void => {
      const isRefused = error === null || error.signal === 'SIGSYS';
      const failure = isRefused
        ? 'the seccomp filter forbids it'
        : `its trial under the seccomp filter failed: ${String(error.signal ?? error.code)}`;
      resolve({ passed: output.split('\n'), failure });
    };
    try {
      execFile(process.execPath, ['--eval', program], options, ended);
    } catch (error) {
      // Node.js throws some failures to start a program, such as EPERM and ENOMEM.
      ended(error as NodeJS.ErrnoException);
    }
  });
}

/** Node would warn on standard error, amid the log, that an interface is experimental. */
export function withoutWarnings<T>(use: () => T): T {
  // oxlint-disable-next-line typescript/unbound-method -- It is only saved, to be restored.
  const emit = process.emitWarning;
  process.emitWarning = () => {};
  try {
    return use();
  } finally {
    process.emitWarning = emit;
  }
}
