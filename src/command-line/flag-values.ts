import { quoted } from '../base/text/go-text.ts';
import {
  formatGoDuration,
  int64Range,
  parseGoBool,
  parseGoDurationMs,
  parseGoInteger,
  uint64Range,
} from '../base/text/go-values.ts';

type FlagType = 'bool' | 'text' | 'list' | 'integer' | 'unsigned' | 'duration';

export type Flag = {
  readonly name: string;
  readonly short?: string;
  /** A second long name. */
  readonly alias?: string;
  readonly type: FlagType;
  /** The default, as it would be typed. If omitted it is false, empty or 0. */
  readonly initial?: string;
  /**
   * Makes the value optional. This value is used when the flag is last or is followed by a long
   * flag.
   */
  readonly whenAlone?: string;
  /** The line in the help, unless the program's usage text is written by hand. */
  readonly about?: string;
};

type Value = boolean | string | number | readonly string[];
type Read = { readonly value: Value } | { readonly error: string };

/** The values of all flags that a command knows. */
export class FlagValues {
  readonly #flags: ReadonlyMap<string, Flag>;
  readonly #values = new Map<string, Value>();
  readonly #given = new Map<string, readonly string[]>();

  constructor(flags: Iterable<Flag>) {
    this.#flags = new Map(Array.from(flags, (flag) => [flag.name, flag]));
    for (const flag of this.#flags.values()) this.#values.set(flag.name, initialOf(flag));
  }

  get all(): Iterable<Flag> {
    return this.#flags.values();
  }

  /** Sets a flag and returns an error message, if any. A repeated list flag appends. */
  set(flag: Flag, text: string): string | undefined {
    const read = readValue(flag, text);
    if ('error' in read) return read.error;
    const before = this.#given.has(flag.name) && flag.type === 'list' ? this.list(flag.name) : [];
    const value = Array.isArray(read.value) ? [...before, ...(read.value as string[])] : read.value;
    this.#values.set(flag.name, value);
    this.#given.set(flag.name, [...this.typed(flag.name), text]);
    return undefined;
  }

  /** Replaces the default without marking the flag as given. */
  assume(flag: Flag, text: string): void {
    const read = readValue(flag, text);
    if ('value' in read) this.#values.set(flag.name, read.value);
  }

  isGiven(name: string): boolean {
    return this.#given.has(name);
  }

  /** Every value that the flag was given, as it was typed, empty ones too. */
  typed(name: string): readonly string[] {
    return this.#given.get(name) ?? [];
  }

  isOn(name: string): boolean {
    return this.#get(name) === true;
  }

  text(name: string): string {
    return String(this.#get(name));
  }

  /** Durations are in milliseconds. */
  number(name: string): number {
    return Number(this.#get(name));
  }

  list(name: string): readonly string[] {
    const value = this.#get(name);
    return Array.isArray(value) ? (value as readonly string[]) : [];
  }

  #get(name: string): Value {
    const value = this.#values.get(name);
    if (value === undefined) throw new Error(`no flag --${name}`);
    return value;
  }
}

function initialOf(flag: Flag): Value {
  const read = readValue(flag, flag.initial ?? (flag.type === 'bool' ? 'false' : ''));
  if ('value' in read) return read.value;
  return 0;
}

function readValue({ type }: Flag, text: string): Read {
  switch (type) {
    case 'text':
      return { value: text };
    case 'list':
      return text === '' ? { value: [] } : readList(text);
    case 'bool': {
      const read = parseGoBool(text);
      return read.ok ? read : { error: parsing('ParseBool', text, 'invalid syntax') };
    }
    case 'integer':
    case 'unsigned': {
      const read = parseGoInteger(text, type === 'integer' ? int64Range : uint64Range);
      if (read.ok) return read;
      const why = read.error === 'parse error' ? 'invalid syntax' : read.error;
      return { error: parsing(type === 'integer' ? 'ParseInt' : 'ParseUint', text, why) };
    }
    case 'duration': {
      const read = parseGoDurationMs(text);
      return read.ok ? read : { error: read.error };
    }
  }
}

/**
 * pflag reads a list as the first record of a CSV file, so items may be quoted and a line break
 * ends it. This also accepts white space, line breaks included, on both sides of a comma.
 */
function readList(text: string): Read {
  if (/^[\r\n]+$/.test(text)) return { error: 'EOF' };
  const item = /\s*(?:"((?:[^"]|"")*)"|([^",\n]*))(\s*,|\r?\n|\r?$)/y;
  const items: string[] = [];
  for (;;) {
    const [, inQuotes, bare = '', end] = item.exec(text) ?? [];
    if (end === undefined) return { error: 'parse error: a " is missing or misplaced' };
    items.push(inQuotes?.replaceAll('""', '"') ?? bare);
    if (!end.endsWith(',')) return { value: items };
  }
}

function parsing(name: string, text: string, why: string): string {
  return `strconv.${name}: parsing ${quoted(text)}: ${why}`;
}

/** The value as Go's flags print it. */
export function formatValue(flags: FlagValues, { name, type }: Flag): string {
  if (type === 'list') return `[${flags.list(name).join(',')}]`;
  return type === 'duration' ? formatGoDuration(flags.number(name)) : flags.text(name);
}

/** The default as shown in help; undefined if it should be omitted. */
export function formatDefault({ type, initial = '' }: Flag): string | undefined {
  if (initial === '' || initial === 'false' || initial === '0') return undefined;
  if (type === 'text') return quoted(initial);
  if (type === 'list') return `[${initial}]`;
  if (type !== 'duration') return initial;
  const read = parseGoDurationMs(initial);
  return read.ok ? formatGoDuration(read.value) : initial;
}
