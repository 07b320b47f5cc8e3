import type * as Ffi from 'node:ffi';

/**
 * Runs `use` with Node's foreign function interface. Returns undefined outside Linux, before
 * Node.js 26, and if `use` throws, as it does when the C library lacks a function.
 */
export function withCLibrary<T>(use: (ffi: typeof Ffi) => T): T | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    return withoutWarnings(() => {
      const ffi = process.getBuiltinModule('node:ffi') as typeof Ffi | undefined;
      return ffi === undefined ? undefined : use(ffi);
    });
  } catch {
    return undefined;
  }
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
