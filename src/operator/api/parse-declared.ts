import { type EtcdRole, etcdRoleCrd, readEtcdRole, roleKind } from './etcd-role.ts';
import { type EtcdUser, etcdUserCrd, readEtcdUser, userKind } from './etcd-user.ts';
import type { Schema } from './status-schema.ts';

export type ParsedDeclared =
  | { readonly kind: 'declared'; readonly declared: EtcdRole | EtcdUser }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

const kinds = new Map([
  [roleKind, { crd: etcdRoleCrd, read: readEtcdRole }],
  [userKind, { crd: etcdUserCrd, read: readEtcdUser }],
] as const);

/**
 * Parses an EtcdRole or EtcdUser from a file; returns undefined for other kinds. No API server has
 * checked it, so this applies the CRD's schema and reimplements its cross-field rules.
 */
export function parseDeclared(object: unknown): ParsedDeclared | undefined {
  const { kind, metadata, spec } = (object ?? {}) as Readonly<Record<string, unknown>>;
  const known = kinds.get(kind as typeof roleKind);
  if (known === undefined) return undefined;
  const { name } = (metadata ?? {}) as { readonly name?: unknown };
  const title = `${String(kind)} ${typeof name === 'string' ? name : ''}`.trim();
  const problems = [
    ...(typeof name === 'string' && name !== '' ? [] : ['metadata.name is missing']),
    ...schemaProblems(spec ?? {}, specSchema(known.crd()), 'spec'),
  ];
  if (problems.length === 0) {
    const declared = known.read(object as Parameters<typeof readEtcdUser>[0]);
    problems.push(...ruleProblems(declared));
    if (problems.length === 0) return { kind: 'declared', declared };
  }
  return { kind: 'refused', problems: problems.map((problem) => `${title}: ${problem}`) };
}

function specSchema({ spec }: ReturnType<typeof etcdRoleCrd>): Schema {
  type Versions = { readonly versions: readonly [{ readonly schema: Record<string, Schema> }] };
  const { schema } = (spec as Versions).versions[0];
  const { properties } = schema['openAPIV3Schema'] as { readonly properties: { spec: Schema } };
  return properties.spec;
}

type Facets = {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly enum?: readonly string[];
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
};

/** Validates against the subset of OpenAPI that these two resources use. */
function schemaProblems(value: unknown, schema: Schema, at: string): readonly string[] {
  const facets = schema as Facets;
  switch (facets.type) {
    case 'object': {
      if (typeof value !== 'object' || value === null || Array.isArray(value)) {
        return [`${at} must be a map`];
      }
      const { properties = {}, required = [] } = facets;
      const fields = Object.entries(value).filter(([, one]) => one !== null && one !== undefined);
      const missing = required.filter((name) => !fields.some(([field]) => field === name));
      return [
        ...missing.map((name) => `${at}.${name} is missing`),
        ...fields.flatMap(([name, one]) => {
          const inner = Object.hasOwn(properties, name) ? properties[name] : undefined;
          if (inner !== undefined) return schemaProblems(one, inner, `${at}.${name}`);
          return [`${at}.${name} is not a field: there are ${Object.keys(properties).join(', ')}`];
        }),
      ];
    }
    case 'array': {
      const { items = {}, maxItems = Infinity } = facets;
      if (!Array.isArray(value)) return [`${at} must be a list`];
      if (value.length > maxItems) return [`${at} has more than ${maxItems} items`];
      return value.flatMap((one, i) => schemaProblems(one, items, `${at}[${i}]`));
    }
    default:
      return textProblems(value, facets, at);
  }
}

function textProblems(value: unknown, facets: Facets, at: string): readonly string[] {
  const { minLength = 0, maxLength = Infinity, enum: choices } = facets;
  if (typeof value !== 'string') return [`${at} must be text: put it in quotes`];
  if (choices !== undefined && !choices.includes(value)) {
    return [`${at} must be one of ${choices.join(', ')}`];
  }
  const length = [...value].length;
  if (length < minLength) return [`${at} must not be empty`];
  return length > maxLength ? [`${at} is longer than ${maxLength} characters`] : [];
}

/** Mirrors the CEL rules. Reserved names are reported in the status instead. */
function ruleProblems(declared: EtcdRole | EtcdUser): readonly string[] {
  if (declared.kind === userKind) return [];
  return declared.permissions.flatMap(({ prefix, key, rangeEnd }, i) => {
    const at = `spec.permissions[${i}]`;
    const isEither = prefix === undefined ? key !== undefined : (key ?? rangeEnd) === undefined;
    if (!isEither) return [`${at} has either prefix, or key with or without rangeEnd`];
    if (key === '') return [`${at}.key has at least one byte`];
    const isEmpty = key !== undefined && rangeEnd !== undefined && key >= rangeEnd;
    return isEmpty ? [`${at}.rangeEnd must come after key`] : [];
  });
}
