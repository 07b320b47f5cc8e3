/** Writes docs/reference/server-flags.md from the server's table of flags. `npm run gen`. */
import { writeFileSync } from 'node:fs';
import { availabilityFlags } from '../src/etcd/config/availability-flags.ts';
import type { Flag, FlagKind } from '../src/etcd/config/flag.ts';
import { flagsByName } from '../src/etcd/config/settings.ts';
import { flagGroups, shownDefault } from '../src/etcd/config/usage.ts';

export const flagsPagePath = 'docs/reference/server-flags.md';

const head = `# Server flags

<!-- Generated from src/etcd/config by tools/gen-flags.ts -->

These are the flags of \`etcd-ts server\`, which \`--help\` prints too.

- Each is also an environment variable: \`--data-dir\` is \`ETCD_DATA_DIR\`. As in etcd,
  setting both is an error.
- With \`--config-file\`, the settings come from that YAML file. Other flags and \`ETCD_\`
  variables are then ignored.
- An \`ETCDTS_\` variable, where one is listed, only changes the default. etcd and older
  releases ignore it.
- A duration has a unit, as in \`500ms\` or \`1h30m\`. Lists are separated by commas.
- Under the operator, flags go in \`spec.etcdOptions\`. It rejects those that it sets itself.

The [server reference](server.md) explains the behavior, and [Compatibility](compatibility.md) the
differences from etcd.
`;

const typeNames: Readonly<Record<FlagKind, string>> = {
  string: 'string',
  bool: 'boolean',
  uint: 'integer',
  uint32: 'integer',
  int: 'integer',
  duration: 'duration',
  urls: 'list of URLs',
  list: 'list',
  origins: 'list',
  gates: 'list',
  'cluster-state': 'string',
  fallback: 'string',
  'v2-stage': 'string',
};

export function flagsPage(): string {
  const sections = flagGroups.map((group) => {
    const flags = [...flagsByName.values()].filter((flag) => flag.group === group);
    return `\n## ${group}\n\n${flags.map(itemOf).join('')}`;
  });
  return head + sections.join('');
}

function itemOf(flag: Flag): string {
  const initial = shownDefault(flag);
  const variable = `ETCDTS_${flag.name.toUpperCase().replaceAll('-', '_')}`;
  const facts = [
    typeNames[flag.kind],
    ...(initial === '' ? [] : [`default \`${initial}\``]),
    ...(availabilityFlags.includes(flag) ? [`also \`${variable}\``] : []),
  ];
  const [usage = '', ...choices] = flag.usage.split(/\n */);
  const text = usage.replace(/(?<!\w)'([^' ]+)'/g, '`$1`').replaceAll('*', '`*`');
  const lines = [
    `- \`--${flag.name}\`: ${facts.join(', ')}.`,
    `  ${flag.isIgnored ? '**Accepted, but has no effect.** ' : ''}${text}`,
    ...choices.map((choice) => `  - \`${choice}\``),
  ];
  return `${lines.join('\n')}\n`;
}

if (import.meta.main) writeFileSync(flagsPagePath, flagsPage());
