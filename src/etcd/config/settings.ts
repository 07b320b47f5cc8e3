import { assert } from '../../base/assert.ts';
import {
  int64Range,
  type Parsed,
  parsed,
  parseGoBool,
  parseGoDurationMs,
  parseGoInteger,
  refused,
  uint32Range,
  uint64Range,
} from '../../base/text/go-values.ts';
import { auditFlags } from './audit-settings.ts';
import { availabilityFlags } from './availability-flags.ts';
import { parseGates } from './feature-gates.ts';
import type { Flag, FlagKind } from './flag.ts';
import { flagTable } from './flag-table.ts';
import { type MemberUrl, parseUrls, uniqueUrls } from './urls.ts';

export type SettingValue = string | boolean | number | readonly string[] | readonly MemberUrl[];

/** One value per flag, initially its default. Durations are in milliseconds. */
export class Settings {
  readonly #values = new Map<string, SettingValue>();
  readonly #explicit = new Set<string>();

  constructor() {
    for (const flag of settingsByName.values()) {
      const value = parseSetting(flag.kind, flag.byDefault);
      assert(value.ok, `default of --${flag.name} does not parse`);
      this.#values.set(flag.name, value.value);
    }
  }

  set(name: string, value: SettingValue): void {
    this.#values.set(name, value);
    this.#explicit.add(name);
  }

  /** Marks a flag as given without changing its value. */
  touch(name: string): void {
    this.#explicit.add(name);
  }

  /** Whether the flag was given, even with its default value. */
  isExplicit(name: string): boolean {
    return this.#explicit.has(name);
  }

  text(name: string): string {
    return this.#get(name) as string;
  }

  flag(name: string): boolean {
    return this.#get(name) as boolean;
  }

  number(name: string): number {
    return this.#get(name) as number;
  }

  list(name: string): readonly string[] {
    return this.#get(name) as readonly string[];
  }

  urls(name: string): readonly MemberUrl[] {
    return this.#get(name) as readonly MemberUrl[];
  }

  #get(name: string): SettingValue {
    const value = this.#values.get(name);
    assert(value !== undefined, `no flag --${name}`);
    return value;
  }
}

export const flagsByName: ReadonlyMap<string, Flag> = new Map(
  [...flagTable, ...availabilityFlags, ...auditFlags].map((flag) => [flag.name, flag]),
);

/** etcd accepts this setting only in the configuration file. */
export const clientCommonNames: Flag = {
  name: 'client-cert-allowed-cn',
  kind: 'list',
  group: 'Security',
  byDefault: '',
  usage: 'Common names allowed in client certificates.',
};

export const settingsByName: ReadonlyMap<string, Flag> = new Map([
  ...flagsByName,
  [clientCommonNames.name, clientCommonNames],
]);

/** Parses the value of a flag or variable. The error is the text after "invalid value". */
export function parseSetting(kind: FlagKind, text: string): Parsed<SettingValue> {
  switch (kind) {
    case 'string':
      return parsed(text);
    case 'bool':
      return parseGoBool(text);
    case 'uint':
      return parseGoInteger(text, uint64Range);
    case 'int':
      return parseGoInteger(text, int64Range);
    case 'uint32':
      return parseUint32(text);
    case 'duration': {
      const ms = parseGoDurationMs(text);
      return ms.ok ? ms : refused('parse error');
    }
    case 'urls': {
      // etcd treats an empty list as "keep the current value"; the caller checks for that.
      if (text === '') return parsed([]);
      const urls = parseUrls(text);
      return urls.ok ? parsed(uniqueUrls(urls.value)) : urls;
    }
    case 'list':
      return parsed([...new Set(text.split(','))].sort());
    case 'origins': {
      if (text === '*') return parsed(['*']);
      const urls = parseUrls(text);
      return urls.ok ? parsed(uniqueUrls(urls.value).map((url) => url.text)) : urls;
    }
    case 'gates': {
      const gates = parseGates(text);
      return gates.ok ? parsed(text) : gates;
    }
    case 'v2-stage':
      return v2Stages.has(text) ? parsed(text) : refused(`invalid value ${JSON.stringify(text)}`);
    case 'fallback':
      return text === 'exit' || text === 'proxy' ? parsed(text) : refused('invalid value');
    case 'cluster-state':
      return text === 'new' || text === 'existing' ? parsed(text) : refused('invalid value');
    default:
      return refused(`unknown kind ${String(kind)}`);
  }
}

const v2Stages: ReadonlySet<string> = new Set([
  'write-only',
  'write-only-skip-check',
  'write-only-drop-data',
  'gone',
]);

/** etcd's uint32 flag reports the error of Go's number parser unchanged. */
function parseUint32(text: string): Parsed<number> {
  const value = parseGoInteger(text, uint32Range);
  if (value.ok) return value;
  const reason = value.error === 'parse error' ? 'invalid syntax' : value.error;
  return refused(`strconv.ParseUint: parsing ${JSON.stringify(text)}: ${reason}`);
}
