/** The operator's RBAC rules, read without Helm from the chart's checked-in rendering. */
import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';

export type Rule = Readonly<Record<'apiGroups' | 'resources' | 'verbs', readonly string[]>> & {
  readonly resourceNames?: readonly string[];
};

export type Role = {
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly rules: readonly Rule[];
};

function read(path: string): string {
  return readFileSync(new URL(`../charts/etcd-operator/${path}`, import.meta.url), 'utf8');
}

/** The operator's roles in a rendering of the chart. The aggregated roles are for people. */
export function operatorRoles(rendered = read('testdata/defaults.yaml')): readonly Role[] {
  return parseAllDocuments(rendered)
    .filter((one) => one.has('rules') && !String(one).includes('aggregate-to-'))
    .map((one) => one.toJS() as Role);
}

/** What `rbac.takeover` adds. chart.test.ts compares it with Helm's rendering. */
export function takeoverRules(): readonly Rule[] {
  const block = /if \.Values\.rbac\.takeover }}(.*?){{- end/s.exec(read('templates/_names.tpl'));
  return parse(block?.[1] ?? '') as Rule[];
}

/** Each right as `group/resource verb`. */
export function permissionsOf(rules = operatorRoles().flatMap((role) => role.rules)): Set<string> {
  return new Set(
    rules.flatMap(({ apiGroups, resources, verbs }) =>
      apiGroups.flatMap((group) =>
        resources.flatMap((name) => verbs.map((verb) => `${group}/${name} ${verb}`)),
      ),
    ),
  );
}
