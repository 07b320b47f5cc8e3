import type { Flag } from '../../../etcd/config/flag.ts';
import { flagTable } from '../../../etcd/config/flag-table.ts';
import { currentName, readArguments } from '../../../etcd/config/flags.ts';
import { parseServerCommand } from '../../../etcd/config/server-command.ts';

/**
 * Flags that `spec.etcdOptions` must not contain. They are derived from the server's flag table, so
 * new flags and alternative spellings are covered. The CRD (crd.ts) and the parser share them.
 */
export type RefusedFlags = {
  readonly names: readonly string[];
  /** The message text that follows `--flag`. */
  readonly reason: string;
  /** Whether a value that turns the flag off is allowed, since it changes nothing. */
  readonly mayBeOff: boolean;
};

/** Flags of the server's group "Clustering" that users may still set. */
const freeClustering = ['pre-vote', 'auto-compaction-retention', 'auto-compaction-mode'];
const freeSecurity = [
  'cors',
  'host-whitelist',
  'cipher-suites',
  'tls-min-version',
  'tls-max-version',
];
/**
 * Flags that only the operator may set: they define a member's data and identity, or the operator
 * relies on their values.
 */
const owned = ['name', 'data-dir', 'wal-dir', 'max-learners'];
/** These flags are not in the flag table. `--config-file` is read before all other flags. */
const ownedFiles = ['config-file', 'prefix-quota-file'];

export const refusedFlags: readonly RefusedFlags[] = [
  {
    names: [...flagTable.filter(belongsToOperator).map(({ name }) => name), ...ownedFiles],
    reason: 'belongs to the operator',
    mayBeOff: false,
  },
  {
    names: flagTable.filter(isAboutTls).map(({ name }) => name),
    reason: 'has no effect here: spec.tls says what is secured',
    mayBeOff: true,
  },
];

/** Flags that need a value; without one they would consume the operator's next argument. */
export const flagsWithValue: readonly string[] = flagTable
  .filter(({ kind }) => kind !== 'bool')
  .map(({ name }) => name);

/** Many flags had this prefix up to etcd 3.6, and the server accepts it on any flag. */
export const experimentalPrefix = 'experimental-';

const form = /^--[a-z][a-z0-9-]*(=.*)?$/;
const off = /^[^=]*=(0|f|F|false|False|FALSE)?$/;

/** The start of the server's error for an unknown flag. */
const notDefined = 'flag provided but not defined';

export const optionPatterns = Object.freeze({ form, off });

/** Returns what is wrong with an option, as a clause; undefined if it is valid. */
export function optionError(option: string): string | undefined {
  if (!form.test(option)) return `${JSON.stringify(option)} is not of the form --flag=value`;
  const [given = ''] = option.slice(2).split('=', 1);
  const name = currentName(given);
  const refused = refusedFlags.find(({ names }) => names.includes(name));
  if (refused !== undefined && !(refused.mayBeOff && off.test(option))) {
    return `--${given} ${refused.reason}`;
  }
  const read = readArguments([option]);
  if (!('message' in read)) return undefined;
  if (read.message.startsWith(notDefined)) return `--${given} is not a flag of this version`;
  return `--${given}: ${read.message.split('\n', 1)[0]}`;
}

/** Returns why individually valid options conflict; undefined if they do not. */
export function optionConflict(options: readonly string[]): string | undefined {
  if (options.some((option) => optionError(option) !== undefined)) return undefined;
  return startupError(options, {});
}

/** Returns the error that the server would give for these arguments and variables. */
export function startupError(
  args: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const parsed = parseServerCommand(args, env, () => '');
  return parsed.kind === 'refused' ? parsed.message.split('\n', 1)[0] : undefined;
}

/**
 * Whether the option restarts a member as its own cluster. An EtcdCluster that still carries such
 * an option would split at the first pod restart.
 */
export function isDestructive(option: string): boolean {
  const [given = ''] = option.slice(2).split('=', 1);
  return currentName(given) === 'force-new-cluster';
}

/**
 * Returns the value of `--flag=value` among the options. As in etcd, the last occurrence counts.
 */
export function optionValue(options: readonly string[], flag: string): string | undefined {
  for (const option of options.toReversed()) {
    const equals = option.indexOf('=');
    if (equals > 0 && currentName(option.slice(2, equals)) === flag)
      return option.slice(equals + 1);
  }
  return undefined;
}

function belongsToOperator({ name, kind, group, isIgnored }: Flag): boolean {
  if (isIgnored === true) return false;
  if (kind === 'urls' || group === 'Unsafe feature' || owned.includes(name)) return true;
  return group === 'Clustering' && !freeClustering.includes(name);
}

function isAboutTls({ name, group }: Flag): boolean {
  return group === 'Security' && !freeSecurity.includes(name);
}
