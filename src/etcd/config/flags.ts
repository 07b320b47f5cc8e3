import { parseGoBool } from '../../base/text/go-values.ts';
import { availabilityFlags } from './availability-flags.ts';
import { type GateName, mergeGates } from './feature-gates.ts';
import { ignoredWarning, legacyFlags } from './ignored-flags.ts';
import { flagsByName, parseSetting, type Settings } from './settings.ts';
import { usageHead } from './usage.ts';

/**
 * etcd's command line and environment. A flag either sets something, is known to change nothing, or
 * is refused by name. A manifest written for etcd therefore never loses a setting silently.
 */
export type FlagRefusal = { readonly exitCode: 1 | 2; readonly message: string };

export type ArgumentsRead = {
  readonly wantsHelp: boolean;
  readonly wantsVersion: boolean;
  readonly configFile: string;
  /** The first argument that is neither a flag nor a flag's value. */
  readonly positional: string | undefined;
  /** The given flags in order, with their values already validated. */
  readonly given: readonly GivenFlag[];
};
export type GivenFlag = { readonly name: string; readonly text: string };

const booleanExtras: ReadonlySet<string> = new Set(['version', 'help', 'h']);

function isOn(text: string): boolean {
  const on = parseGoBool(text);
  return on.ok && on.value;
}

/** Reads the arguments in order and stops, like Go, at the first one that is not a flag. */
export function readArguments(argv: readonly string[]): ArgumentsRead | FlagRefusal {
  const given: GivenFlag[] = [];
  let wantsVersion = false;
  let configFile = '';
  const done = (positional: string | undefined, wantsHelp = false): ArgumentsRead => ({
    wantsHelp,
    wantsVersion,
    configFile,
    positional,
    given,
  });
  for (let at = 0; at < argv.length; at++) {
    const argument = argv[at] as string;
    if (argument === '--') return done(argv[at + 1]);
    if (!/^--?[^-]/s.test(argument) && !argument.startsWith('---')) return done(argument);
    const parts = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(argument);
    if (parts === null) return usageError(`bad flag syntax: ${argument}`);
    const name = parts[1] as string;
    const isBool = takesNoValue(name);
    if (isBool === undefined) return usageError(`flag provided but not defined: -${name}`);
    let text = parts[2];
    if (name === 'help' || name === 'h') return done(undefined, true);
    if (text === undefined && isBool) text = 'true';
    if (text === undefined) {
      at += 1;
      text = argv[at];
      if (text === undefined) return usageError(`flag needs an argument: -${name}`);
    }
    const problem = textProblem(name, text);
    if (problem !== undefined) return usageError(problem);
    if (name === 'version') wantsVersion = isOn(text);
    else if (name === 'config-file') configFile = text;
    else given.push({ name, text });
  }
  return done(undefined);
}

/** Applies the flags; a later flag of the same name wins. */
export function applyFlags(
  settings: Settings,
  given: readonly GivenFlag[],
  warnings: string[],
): FlagRefusal | undefined {
  for (const { name, text } of given) {
    const refusal = applyText(settings, name, text, `--${name}`, warnings);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/**
 * Applies the settings that come from ETCD_ variables. A setting that is also given as a flag stops
 * the start, because etcd does not guess which of the two was meant.
 */
export function applyEnvironment(
  settings: Settings,
  given: readonly GivenFlag[],
  env: Readonly<Record<string, string | undefined>>,
  warnings: string[],
): FlagRefusal | undefined {
  const shadowed = new Set(given.map((flag) => environmentName(flag.name)));
  const variables = Object.entries(env).filter(([name]) => name.startsWith('ETCD_'));
  const conflicts = variables.map(([name]) => name).filter((name) => shadowed.has(name));
  for (const variable of conflicts.sort()) {
    const message =
      'conflicting environment variable is shadowed by corresponding command-line flag ' +
      `(either unset environment variable or disable flag)): ${variable}`;
    return { exitCode: 1, message };
  }
  const left = new Map(variables);
  const version = left.get(versionVariable) ?? '';
  left.delete(versionVariable);
  if (version !== '') warnings.push(`cannot set special environment variable: ${versionVariable}`);
  let refusal: FlagRefusal | undefined;
  // Follow etcd's order, which continues after a bad value and reports the last one. Old names come
  // first so that current names win, as with flags.
  for (const name of variableNames()) {
    const variable = environmentName(name);
    const text = left.get(variable) ?? '';
    if (text === '') continue;
    left.delete(variable);
    const current = currentName(name);
    if (current !== name && settings.isExplicit(current)) {
      warnings.push(`${variable} is ignored beside --${current}`);
      continue;
    }
    refusal = applyVariable(settings, name, text, warnings) ?? refusal;
  }
  for (const [variable, text] of left) {
    // These variables are for backups and restores. They may hold a private key or a password, so
    // they must not be logged.
    if (variable.startsWith('ETCD_TS_')) continue;
    warnings.push(`unrecognized environment variable: ${variable}=${text ?? ''}`);
  }
  return refusal;
}

/**
 * Applies the `ETCDTS_` variables. They replace only defaults, so they never conflict with a flag.
 */
export function applyOwnVariables(
  settings: Settings,
  env: Readonly<Record<string, string | undefined>>,
): FlagRefusal | undefined {
  for (const { name } of availabilityFlags) {
    const variable = environmentName(name).replace('ETCD_', 'ETCDTS_');
    const text = env[variable] ?? '';
    if (text === '' || settings.isExplicit(name)) continue;
    const refusal = applyVariable(settings, name, text, [], variable);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/** Lists the given flags and non-empty variables, as the user spelled them. */
export function settingsGiven(
  given: readonly GivenFlag[],
  env: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  const variables = variableNames()
    .map(environmentName)
    .filter((variable) => (env[variable] ?? '') !== '');
  return [...new Set([...given.map(({ name }) => `--${name}`), ...variables])];
}

const versionVariable = 'ETCD_VERSION';

function applyVariable(
  settings: Settings,
  name: string,
  text: string,
  warnings: string[],
  variable = environmentName(name),
): FlagRefusal | undefined {
  const problem = valueError(name, text);
  if (problem === undefined) return applyText(settings, name, text, variable, warnings);
  const message = `invalid value ${JSON.stringify(text)} for ${variable}: ${problem}`;
  return { exitCode: 1, message };
}

export function environmentName(flagName: string): string {
  return `ETCD_${flagName.toUpperCase().replaceAll('-', '_')}`;
}

/** A setting that etcd has and we do not. `from` is how the user spelled it. */
export function unsupportedSetting(from: string): FlagRefusal {
  return {
    exitCode: 2,
    message: `${from} is a setting of etcd that this server does not have yet`,
  };
}

export const oldPrefix = 'experimental-';

/**
 * The name a flag has today. Up to 3.6 many flags carried the prefix `experimental-`, and manifests
 * written for those versions still do.
 */
export function currentName(name: string): string {
  if (!name.startsWith(oldPrefix)) return name;
  const bare = name.slice(oldPrefix.length);
  return flagsByName.has(bare) ? bare : name;
}

function applyText(
  settings: Settings,
  givenName: string,
  text: string,
  from: string,
  warnings: string[],
): FlagRefusal | undefined {
  const name = currentName(givenName);
  if (name !== givenName) warnings.push(`${from} is the old name of --${name}`);
  const flag = flagsByName.get(name);
  if (flag !== undefined) {
    const value = parseSetting(flag.kind, text);
    if (flag.kind === 'urls' && text === '') settings.touch(name);
    else if (flag.kind === 'gates') setGates(settings, text);
    else if (value.ok) settings.set(name, value.value);
    if (flag.isIgnored === true) warnings.push(ignoredWarning(flag, from));
    return undefined;
  }
  const gate = experimentalGates.get(name);
  if (gate !== undefined) {
    warnings.push(`${from} is the old name of --feature-gates=${gate}`);
    setGates(settings, `${gate}=${text}`);
    return undefined;
  }
  return undefined;
}

/** Flags of 3.6 that became feature gates in 3.7. */
export const experimentalGates: ReadonlyMap<string, GateName> = new Map([
  ['experimental-compact-hash-check-enabled', 'CompactHashCheck'],
  ['experimental-enable-lease-checkpoint', 'LeaseCheckpoint'],
  ['experimental-enable-lease-checkpoint-persist', 'LeaseCheckpointPersist'],
  ['experimental-initial-corrupt-check', 'InitialCorruptCheck'],
  ['experimental-stop-grpc-service-on-defrag', 'StopGRPCServiceOnDefrag'],
  ['experimental-txn-mode-write-with-shared-buffer', 'TxnModeWriteWithSharedBuffer'],
]);

/** Repeated gate settings accumulate. */
function setGates(settings: Settings, text: string): void {
  settings.set('feature-gates', mergeGates(settings.text('feature-gates'), text));
}

/** Whether the flag may appear without a value; undefined for an unknown flag. */
function takesNoValue(givenName: string): boolean | undefined {
  const name = currentName(givenName);
  if (booleanExtras.has(name) || legacyFlags.has(name) || experimentalGates.has(name)) return true;
  if (name === 'config-file') return false;
  const flag = flagsByName.get(name);
  return flag && flag.kind === 'bool';
}

function textProblem(name: string, text: string): string | undefined {
  const problem = valueError(name, text);
  if (problem === undefined) return undefined;
  const quoted = JSON.stringify(text);
  if (takesNoValue(name) === true)
    return `invalid boolean value ${quoted} for -${name}: ${problem}`;
  return `invalid value ${quoted} for flag -${name}: ${problem}`;
}

function valueError(givenName: string, text: string): string | undefined {
  const name = currentName(givenName);
  const flag = flagsByName.get(name);
  if (flag !== undefined) {
    const value = parseSetting(flag.kind, text);
    return value.ok ? undefined : value.error;
  }
  if (legacyFlags.has(name) || takesNoValue(name) !== true) return undefined;
  const bool = parseGoBool(text);
  return bool.ok ? undefined : bool.error;
}

/** The flag names accepted as variables: all that the command line accepts. */
function variableNames(): readonly string[] {
  const names = [...flagsByName.keys()];
  const old = names.map((name) => `${oldPrefix}${name}`);
  return [...old.sort(), ...[...names, ...legacyFlags, ...experimentalGates.keys()].sort()];
}

function usageError(message: string): FlagRefusal {
  return { exitCode: 2, message: `${message}\n${usageHead}` };
}
