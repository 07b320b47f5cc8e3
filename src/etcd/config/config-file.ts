import { type Parsed, parsed, refused } from '../../base/text/go-values.ts';
import { mergeGates, parseGates } from './feature-gates.ts';
import { type FileKey, type FileKeys, fileKeyOfSetting, fileKeys, goStruct } from './file-keys.ts';
import { kindOf, mismatch, typeProblem, valueFor } from './file-types.ts';
import type { Flag } from './flag.ts';
import {
  currentName,
  experimentalGates,
  type FlagRefusal,
  oldPrefix,
  unsupportedSetting,
} from './flags.ts';
import { parseGoYaml } from './go-yaml.ts';
import { ignoredWarning } from './ignored-flags.ts';
import { parseSetting, type Settings, type SettingValue, settingsByName } from './settings.ts';
import { parseUrls } from './urls.ts';

type Given = { readonly flag: Flag; readonly value: unknown };

/**
 * etcd's YAML (or JSON) configuration file. Keys are flag names, with sections for sockets, TLS and
 * discovery; durations are whole nanoseconds. Unknown keys are ignored, as etcd ignores them, but
 * not silently.
 */
export function applyConfigFile(
  settings: Settings,
  text: string,
  path: string,
  warnings: string[],
): FlagRefusal | undefined {
  const fatal = (message: string): FlagRefusal => ({ exitCode: 1, message });
  const document = parseDocument(text, path, warnings);
  if (!document.ok) return fatal(document.error);
  if (Object.keys(document.value).length === 0) {
    warnings.push(`${path} has no settings, so every setting has its default`);
  }
  const reader = new FileReader(path, warnings);
  reader.read(fileKeys, document.value, [], 'configYAML');
  const refusal = reader.refusal;
  if (refusal !== undefined) return refusal;
  // etcd checks types first, then gates, then each URL list in turn.
  const gates = reader.given.filter(({ flag }) => flag.kind === 'gates');
  const problem = gates.map(({ value }) => gatesProblem(value as string)).find(Boolean);
  if (problem !== undefined) return fatal(problem);
  if (document.value['peer-transport-security'] === null) {
    return fatal('invalid peer-transport-security');
  }
  for (const { flag, value } of inOrderOfEtcd(reader.given)) {
    const setting = settingOf(flag, value, settings);
    if (!setting.ok) return { exitCode: flag.kind === 'origins' ? 2 : 1, message: setting.error };
    if (flag.isIgnored === true) warnings.push(ignoredWarning(flag, `${flag.name} in ${path}`));
    if (!isDefaultByEmptiness(flag, value)) settings.set(flag.name, setting.value);
  }
  return undefined;
}

/** Walks the file's keys, collecting the settings and the first error. */
class FileReader {
  readonly given: Given[] = [];
  refusal: FlagRefusal | undefined;
  readonly #path: string;
  readonly #warnings: string[];

  constructor(path: string, warnings: string[]) {
    this.#path = path;
    this.#warnings = warnings;
  }

  /** `outer` is the path of enclosing keys; `goType` is the section's type name in Go. */
  read(keys: FileKeys, values: object, outer: readonly string[], goType: string): void {
    for (const [written, value] of inOrderOfNames(values)) {
      // Keys are case-insensitive, as in Go's JSON decoder.
      const key = keys.has(written) ? written : written.toLowerCase();
      const place = [...outer, key];
      const known = keys.get(key);
      if (value === null) continue;
      if (known !== undefined) this.#readKnown(known, value, place, goType);
      else if (outer.length > 0 || !this.#readOld(key, value, goType)) {
        const right = fileKeyOfSetting(key);
        const hint = right === undefined ? '' : `; the setting is ${right}`;
        const ignored = `${place.join('.')} in ${this.#path} is not a setting and is ignored`;
        this.#warnings.push(`${ignored}${hint}`);
      }
    }
  }

  #readKnown(known: FileKey, value: unknown, place: readonly string[], goType: string): void {
    const goField = `${goType.replace(/^.*\./, '')}.${goStruct(place[0] ?? '')}.${place.join('.')}`;
    switch (known.kind) {
      case 'setting': {
        const flag = settingsByName.get(known.name);
        if (flag === undefined) return;
        const typed = valueFor(flag, value);
        const problem = typeProblem(flag, typed, goField);
        if (problem === undefined) this.given.push({ flag, value: typed });
        else this.#refuse({ exitCode: 1, message: problem });
        return;
      }
      case 'section':
        if (kindOf(value) === 'object') {
          this.read(known.keys, value as object, place, known.goType);
        } else this.#refuse({ exitCode: 1, message: mismatch(value, goField, known.goType) });
        return;
      case 'missing':
        if (asksForSomething(value))
          this.#refuse(unsupportedSetting(`${place.join('.')} in ${this.#path}`));
        return;
      case 'always':
        return;
    }
  }

  /** Reads a key by its etcd 3.6 name. Returns false if it is not such a name. */
  #readOld(key: string, value: unknown, goType: string): boolean {
    const gate = experimentalGates.get(key);
    const name = gate === undefined ? currentName(key) : 'feature-gates';
    const known = name === key ? undefined : fileKeys.get(name);
    if (known === undefined) return false;
    const setting = gate === undefined ? name : `${name}: ${gate}`;
    this.#warnings.push(`${key} in ${this.#path} is the old name of ${setting}`);
    if (gate === undefined) this.#readKnown(known, value, [key], goType);
    else if (typeof value === 'boolean') this.#readKnown(known, `${gate}=${value}`, [key], goType);
    else
      this.#refuse({ exitCode: 1, message: mismatch(value, `configYAML.Config.${key}`, 'bool') });
    return true;
  }

  #refuse(refusal: FlagRefusal): void {
    this.refusal ??= refusal;
  }
}

/**
 * Sorts the keys by name, as etcd's YAML-to-JSON step does. Keys with an outdated name come first,
 * so that a key with the current name overrides them.
 */
function inOrderOfNames(values: object): readonly (readonly [string, unknown])[] {
  const sortRank = (name: string): number => (name.startsWith(oldPrefix) ? 0 : 1);
  return Object.entries(values).sort(([a], [b]) => sortRank(a) - sortRank(b) || (a < b ? -1 : 1));
}

function parseDocument(
  text: string,
  path: string,
  warnings: string[],
): Parsed<Readonly<Record<string, unknown>>> {
  let document: unknown;
  try {
    const { value, hasMoreDocuments } = parseGoYaml(text);
    if (hasMoreDocuments) warnings.push(`only the first YAML document of ${path} is used`);
    document = value;
  } catch (error) {
    const reason = (error as Error).message.split('\n')[0] ?? '';
    return refused(`error converting YAML to JSON: yaml: ${reason}`);
  }
  if (document === null || document === undefined) return parsed({});
  if (typeof document !== 'object' || Array.isArray(document)) {
    return refused(mismatch(document, undefined, 'embed.configYAML'));
  }
  return parsed(document as Readonly<Record<string, unknown>>);
}

function gatesProblem(text: string): string | undefined {
  const gates = parseGates(text);
  return gates.ok ? undefined : gates.error;
}

const orderOfEtcd = [
  'listen-peer-urls',
  'listen-client-urls',
  'listen-client-http-urls',
  'initial-advertise-peer-urls',
  'advertise-client-urls',
  'listen-metrics-urls',
  'cors',
];

function inOrderOfEtcd(given: readonly Given[]): readonly Given[] {
  const rank = ({ flag }: Given): number => (orderOfEtcd.indexOf(flag.name) + 100) % 100;
  return given.toSorted((a, b) => rank(a) - rank(b));
}

const mayBeEmpty: ReadonlySet<string> = new Set(['urls', 'origins', 'cluster-state']);

/** Go leaves an empty URL list or cluster state alone, so the default stays. */
function isDefaultByEmptiness(flag: Flag, value: unknown): boolean {
  return value === '' && mayBeEmpty.has(flag.kind);
}

/** Converts a value whose type has already been checked. */
function settingOf(flag: Flag, value: unknown, settings: Settings): Parsed<SettingValue> {
  switch (flag.kind) {
    case 'bool':
      return parsed(typeof value === 'string' ? /^(y|yes|on)$/i.test(value) : (value as boolean));
    case 'duration':
      return parsed((value as number) / 1e6);
    case 'urls': {
      if (value === '') return parsed([]);
      const urls = parseUrls(value as string);
      return urls.ok
        ? urls
        : refused(`unexpected error setting up ${urlName(flag)}: ${urls.error}`);
    }
    case 'origins': {
      if (value === '') return parsed([]);
      const origins = parseSetting(flag.kind, value as string);
      return origins.ok ? origins : refused(`new UniqueURLs should never fail: ${origins.error}`);
    }
    case 'list':
      return typeof value === 'string'
        ? parseSetting(flag.kind, value)
        : parsed(value as readonly string[]);
    case 'gates':
      return parsed(mergeGates(settings.text(flag.name), value as string));
    case 'cluster-state': {
      if (value === '') return parsed('new');
      const state = parseSetting(flag.kind, value as string);
      return state.ok ? state : refused(`unexpected clusterState ${JSON.stringify(value)}`);
    }
    default:
      return parsed(value as SettingValue);
  }
}

/** etcd's error message uses the wrong name for one flag. */
function urlName({ name }: Flag): string {
  return name === 'advertise-client-urls' ? 'advertise-peer-urls' : name;
}

/** False for Go's zero values, which keep the default or disable a feature this server lacks. */
function asksForSomething(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  return value !== null && value !== false && value !== '' && value !== 0;
}
