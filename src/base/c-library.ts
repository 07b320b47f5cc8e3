import type * as Ffi from 'node:ffi';

/**
 * Runs `use` with Node's foreign function interface. Returns undefined outside Linux, before
 * Node.js 26, and if `use` throws, as it does when the C library lacks a function.
 */
export function withCLibrary<T>(use: (ffi: typeof Ffi) => T): T | undefined {
  if (process.platform !== 'linux') return undefined;
  // Node would warn on standard error, amid the log, that the interface is experimental.
  const emit = process.emitWarning.bind(process);
  process.emitWarning = () => {};
  try {
    const ffi = process.getBuiltinModule('node:ffi') as typeof Ffi | undefined;
    return ffi === undefined ? undefined : use(ffi);
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emit;
  }
}
