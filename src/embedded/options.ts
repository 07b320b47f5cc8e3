/** Checks the options of `startMember`: no compiler does that for a JavaScript program. */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import type { MemberOptions } from './api.ts';

export type CheckedOptions = {
  /** Absolute, because the program may change its working directory. */
  readonly dataDir: string | undefined;
  /** Undefined: any free port. */
  readonly port: number | undefined;
  readonly flags: Readonly<Record<string, string>>;
  readonly log: MemberOptions['log'];
};

/** Throws errors with Node's classes and codes. `null` and `undefined` mean "not set". */
export function checkOptions(options: unknown): CheckedOptions {
  const { dataDir, port, flags = {}, log, ...others } = setFieldsOf('options', options);
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw invalid(`"${unknown}" is not an option: use dataDir, port, flags and log`);
  }
  if (log !== undefined && typeof log !== 'function') throw wrongType('log', 'a function', log);
  const { 'data-dir': dataDirFlag, ...otherFlags } = flagsOf(flags);
  const checked = {
    dataDir: pathOf(dataDir ?? dataDirFlag),
    port: portOf(port),
    flags: otherFlags,
    log: log as MemberOptions['log'],
  };
  if (dataDirFlag !== undefined && pathOf(dataDirFlag) !== checked.dataDir) {
    throw invalid('"dataDir" and the flag "data-dir" name different directories');
  }
  refuseOverridden(checked);
  return checked;
}

function refuseOverridden({ dataDir, port, flags }: CheckedOptions): void {
  const ports = flags['listen-client-urls']?.split(',').map((url) => url.split(':').at(-1));
  if (ports?.includes('0')) {
    throw invalid('the flag "listen-client-urls" has port 0: leave it out to get a free port');
  }
  if (port !== undefined && ports?.includes(String(port)) === false) {
    throw invalid('"port" and the flag "listen-client-urls" name different ports');
  }
  const hasMore = dataDir !== undefined || port !== undefined || Object.keys(flags).length > 1;
  if (flags['config-file'] && hasMore) {
    throw invalid('the flag "config-file" replaces dataDir, port and all other flags');
  }
}

function pathOf(dataDir: unknown): string | undefined {
  if (dataDir === undefined) return undefined;
  if (dataDir === '') throw invalid('"dataDir" is empty: leave it out to get a temporary one');
  if (typeof dataDir === 'string') return resolve(dataDir);
  if (classOf(dataDir) === 'URL') return fileURLToPath((dataDir as URL).href);
  throw wrongType('dataDir', 'a string or a file URL', dataDir);
}

/**
 * As with Node's `listen`, 0 means any free port, and a string of digits, as from an environment
 * variable, counts as a number.
 */
function portOf(port: unknown): number | undefined {
  if (port === undefined) return undefined;
  const text = typeof port === 'string' ? port : inspect(port);
  if (/^\d+$/.test(text) && Number(text) < 65_536) return Number(text) || undefined;
  const error = new RangeError(`"port" must be from 0 to 65535. Received ${inspect(port)}`);
  throw Object.assign(error, { code: 'ERR_SOCKET_BAD_PORT' });
}

function flagsOf(flags: unknown): Record<string, string> {
  const entries = Object.entries(setFieldsOf('flags', flags)).map(([name, value]) => {
    if (name.startsWith('-')) throw invalid(`write the flag "${name}" without leading dashes`);
    const items = [value].flat();
    if (items.every((item) => Object(item) !== item)) return [name, items.join(',')] as const;
    throw wrongType(`flags.${name}`, 'a string, a number, a boolean or a list of strings', value);
  });
  return Object.fromEntries(entries);
}

function setFieldsOf(name: string, value: unknown): Record<string, unknown> {
  if (classOf(value) !== 'Object') throw wrongType(name, 'an object', value);
  const fields = Object.entries(value as object);
  return Object.fromEntries(fields.filter(([, field]) => field !== undefined && field !== null));
}

/**
 * Returns a name such as `URL` or `Object`. `instanceof` would fail under test runners, which give
 * tests their own globals.
 */
function classOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

function wrongType(name: string, wanted: string, value: unknown): Error {
  const error = new TypeError(`"${name}" must be ${wanted}. Received ${inspect(value)}`);
  return Object.assign(error, { code: 'ERR_INVALID_ARG_TYPE' });
}

function invalid(message: string): Error {
  return Object.assign(new TypeError(message), { code: 'ERR_INVALID_ARG_VALUE' });
}
