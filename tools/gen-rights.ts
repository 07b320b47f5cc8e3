/** Writes the operator's rights into docs/reference/permissions.md from the chart. `npm run gen`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { operatorRoles, type Rule, takeoverRules } from './chart-rights.ts';

/** Where each role of the chart applies, by `namespace/name` in testdata/defaults.yaml. */
const scopes: Readonly<Record<string, string>> = {
  '/etcd-operator.etcd-system': 'watched namespaces',
  '/etcd-operator.etcd-system.nodes': 'cluster-wide, with `rbac.readNodes`',
  'etcd-system/etcd-operator-lease': 'its own namespace',
  'default/etcd-operator.etcd-system': '`sharedLeaseNamespace`, if it watches all',
};

function rowsOf(scope: string, rules: readonly Rule[]): string[][] {
  const verbsByName = new Map<string, readonly string[]>();
  for (const { resources, resourceNames, verbs } of rules) {
    for (const resource of resources) {
      const name = resourceNames ? `${resource} (only its own)` : resource;
      verbsByName.set(name, [...(verbsByName.get(name) ?? []), ...verbs]);
    }
  }
  return Array.from(verbsByName, ([name, verbs], at) => [at ? '' : scope, name, verbs.join(', ')]);
}

const rows = [
  ['where', 'resource', 'verbs'],
  ...operatorRoles().flatMap(({ metadata: { namespace = '', name }, rules }) => {
    const scope = scopes[`${namespace}/${name}`];
    if (scope === undefined) throw new Error(`the role ${namespace}/${name} has no scope here`);
    return rowsOf(scope, rules);
  }),
  ...rowsOf('watched namespaces, with `rbac.takeover`', takeoverRules()),
];
const widths = [0, 1, 2].map((at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
const table = rows
  .toSpliced(
    1,
    0,
    widths.map((width) => '-'.repeat(width)),
  )
  .map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(' | ')} |\n`);

const path = 'docs/reference/permissions.md';
const place = /(?<=gen-rights\.ts -->\n\n)(\|.*\n)+/;
const page = readFileSync(path, 'utf8');
if (!place.test(page)) throw new Error(`${path} has no table at ${place}`);
writeFileSync(path, page.replace(place, table.join('')));
