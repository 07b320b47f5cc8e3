import type { Flag, FlagGroup } from './flag.ts';
import { flagsByName } from './settings.ts';

export const usageHead = `Usage:

  etcd-ts server [flags]
    Start a server. Every flag is an environment variable too: --data-dir is ETCD_DATA_DIR.

  etcd-ts server --version
    Show the version.

  etcd-ts server -h | --help
    Show all flags.

  etcd-ts server --config-file PATH
    Take all settings from a YAML or JSON file; other flags and variables are then ignored.
    Durations in the file are whole nanoseconds.
`;

/** The groups in etcd's order. */
export const flagGroups: readonly FlagGroup[] = [
  'Member',
  'Clustering',
  'Security',
  'Auth',
  'Profiling and Monitoring',
  'Logging',
  'Distributed tracing',
  'Features',
  'Unsafe feature',
];

/** The text of --help: every flag by group, with its default and what it does. */
export function flagUsage(): string {
  const sections = flagGroups.map((group) => {
    const flags = [...flagsByName.values()].filter((flag) => flag.group === group);
    return flags.length === 0 ? '' : `\n${group}:\n${flags.map(describe).join('')}`;
  });
  return `${usageHead}${sections.join('')}\n${unsafeWarning}\n`;
}

const unsafeWarning = 'Unsafe features break what a cluster promises to its clients.';

/** The default as users see it. The default of --data-dir depends on the member's name. */
export function shownDefault({ name, byDefault }: Flag): string {
  return name === 'data-dir' ? '${name}.etcd' : byDefault;
}

function describe(flag: Flag): string {
  const { name, usage, isIgnored } = flag;
  const mark = isIgnored === true ? ' (no effect)' : '';
  const text = usage.replaceAll('\n', '\n    ');
  return `  --${name} '${shownDefault(flag)}'${mark}\n    ${text}\n`;
}
