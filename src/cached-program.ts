/**
 * Runs a short program of the bundle with the code that its first runs have compiled. Node's
 * compile cache is written before a module runs, so it lacks nearly all functions, and compiling
 * those again takes a quarter of `ctl get`. tools/bundle.ts has the command line call this.
 */
// An import would read every export of these modules, and load what their getters load.
const fs = process.getBuiltinModule('node:fs');
const { createRequire } = process.getBuiltinModule('node:module');
const { fileURLToPath } = process.getBuiltinModule('node:url');
const { Script } = process.getBuiltinModule('node:vm');

/** Each of these runs adds its functions, because the first may only have printed the help. */
export const savingRuns = 3;

export type CachedProgram = {
  readonly exports: unknown;
  /** Call it after the program's work. It never throws. */
  readonly saveCache: () => void;
};

/**
 * `url` is a CommonJS file in ASCII. V8 compares only the length of a source with its cache's, so
 * `cachePath` must differ for each content. The cache's last byte counts the runs that it has.
 */
export function loadProgram(url: string, cachePath: string | undefined): CachedProgram {
  const filename = fileURLToPath(url);
  const saved = cachePath === undefined ? undefined : maybeRead(cachePath);
  const source = `(function (module, require, urlOfBundle) {${fs.readFileSync(filename, 'latin1')}\n})`;
  const script = new Script(source, { filename, cachedData: saved?.subarray(0, -1) });
  const runs = script.cachedDataRejected === false ? (saved?.at(-1) ?? 0) : 0;
  const module = { exports: {} };
  const run = script.runInThisContext() as (...given: readonly unknown[]) => void;
  run(module, createRequire(url), url);
  const saveCache = (): void => {
    if (cachePath === undefined || runs >= savingRuns) return;
    replace(cachePath, () => Buffer.concat([script.createCachedData(), Buffer.of(runs + 1)]));
  };
  return { exports: module.exports, saveCache };
}

function maybeRead(path: string): Buffer | undefined {
  try {
    return fs.readFileSync(path);
  } catch {
    return undefined;
  }
}

/** V8 trusts a cache's bytes, so the file gets its name only once it is whole and durable. */
function replace(path: string, contents: () => Buffer): void {
  const temporary = `${path}.${process.pid}`;
  try {
    // This fails first in a folder that is read-only. Containers that share one may share a pid.
    fs.writeFileSync(temporary, '', { flag: 'wx' });
    try {
      fs.writeFileSync(temporary, contents(), { flush: true });
      fs.renameSync(temporary, path);
    } finally {
      fs.rmSync(temporary, { force: true });
    }
  } catch {
    // The next run compiles what it needs.
  }
}
