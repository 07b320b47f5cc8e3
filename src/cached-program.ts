/**
 * Runs a short-lived program of the bundle, such as `ctl`, with the code that V8 compiled during
 * its first runs. Node's own compile cache is written before a module runs, so it lacks nearly all
 * functions, and compiling them again takes a quarter of the time of `ctl get`. tools/bundle.ts
 * makes the command line call this module.
 */
// An `import` would read every export of these modules, and so load whatever their getters load.
const fs = process.getBuiltinModule('node:fs');
const { createRequire } = process.getBuiltinModule('node:module');
const { fileURLToPath } = process.getBuiltinModule('node:url');
const { Script } = process.getBuiltinModule('node:vm');
const { crc32 } = process.getBuiltinModule('node:zlib');

/**
 * This many runs each add the functions that they compiled to the cache. One run is not enough,
 * because it may only have printed the help.
 */
export const savingRuns = 3;
/** The checksum is padded to this size, because V8 copies a cache that is not aligned. */
const checksumBytes = 8;

export type CachedProgram = {
  readonly exports: unknown;
  /** Call it after the program's work. It never throws. */
  readonly saveCache: () => void;
};

/**
 * Loads the program at `url`, which must be a CommonJS file in ASCII. V8 checks only that a source
 * has the length that the cache expects, so `cachePath` must change whenever the source does. The
 * last byte of the cache counts the runs that have added to it.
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
    replace(cachePath, () => withChecksum(script.createCachedData(), runs + 1));
  };
  return { exports: module.exports, saveCache };
}

/** V8 does not verify a cache, and crashes on a damaged one. So the file begins with a CRC-32. */
function withChecksum(code: Buffer, runs: number): Buffer {
  const file = Buffer.concat([Buffer.alloc(checksumBytes), code, Buffer.of(runs)]);
  file.writeUInt32LE(crc32(file.subarray(checksumBytes)));
  return file;
}

/** Undefined if the file is missing or damaged. */
function maybeRead(path: string): Buffer | undefined {
  try {
    const file = fs.readFileSync(path);
    const cache = file.subarray(checksumBytes);
    return cache.length > 0 && file.readUInt32LE() === crc32(cache) ? cache : undefined;
  } catch {
    return undefined;
  }
}

/** A file that a crash leaves incomplete fails its checksum, so it needs no sync. */
function replace(path: string, contents: () => Buffer): void {
  const temporary = `${path}.${process.pid}`;
  try {
    // In a read-only folder this fails before the cache is built. The file is created exclusively,
    // because containers that share the folder may have the same pid.
    fs.writeFileSync(temporary, '', { flag: 'wx' });
    try {
      fs.writeFileSync(temporary, contents());
      fs.renameSync(temporary, path);
    } finally {
      fs.rmSync(temporary, { force: true });
    }
  } catch {
    // Without a cache, the next run compiles what it needs.
  }
}
