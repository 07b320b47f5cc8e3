/**
 * Reads a value by its schema as an API server would: prune, default, validate, apply the rules.
 */
import * as z from 'zod';
import { oversizeReason } from './oversize.ts';
import { type Checks, checksOf, type Parsed, type Report, type Severity } from './schema.ts';
import { isMap, unknownFields } from './unknown-fields.ts';

export type Finding = {
  readonly severity: Severity;
  readonly text: string;
};

export type Validated<T> = {
  /** Undefined if the value does not fit the schema; `findings` then has a problem. */
  readonly value: T | undefined;
  readonly findings: readonly Finding[];
};

/** `at` is the path of the value, with which every finding begins. */
export function validate<S extends z.ZodType>(
  schema: S,
  written: unknown,
  at: string,
): Validated<Parsed<S>> {
  const why = oversizeReason(written);
  if (why) return { value: undefined, findings: [{ severity: 'problem', text: `${at} ${why}` }] };
  const findings: Finding[] = [];
  const pruned = prune(schema, written, at, { findings, pathsOf: pathFinder(schema, at) });
  const { data, error } = schema.safeParse(pruned, { error: complaint, jitless: true });
  // One complaint about each field is enough.
  const issues = Map.groupBy(error?.issues ?? [], ({ path }) => path.join());
  for (const [issue] of issues.values()) {
    const path = issue?.path.map((key) =>
      typeof key === 'number' ? `[${key}]` : `.${String(key)}`,
    );
    findings.push({ severity: 'problem', text: `${at}${path?.join('')} ${issue?.message}` });
  }
  return { value: data as Parsed<S> | undefined, findings };
}

/**
 * Finds the unknown fields, and skips all other checks, because no API server has bounded the lists
 * and texts of this value.
 */
export function unknownFieldsIn(schema: z.ZodType, written: unknown, at: string): string[] {
  const walk: Walk = { findings: [], pathsOf: pathFinder(schema, at), skipsChecks: true };
  if (oversizeReason(written) === undefined) prune(schema, written, at, walk);
  return textsOf(walk.findings, 'doubt');
}

/** Limits on the validation messages, because each may become a line of the status and an event. */
const told = { countMax: 64, lengthMax: 1_024 };

export function textsOf(
  findings: readonly Finding[],
  ...severities: readonly Severity[]
): string[] {
  const all = findings.filter(({ severity }) => severities.includes(severity));
  const texts = all.slice(0, told.countMax).map(({ text }) => text.slice(0, told.lengthMax));
  return all.length > texts.length ? [...texts, `and ${all.length - texts.length} more`] : texts;
}

/**
 * Reads the spec of a stored object. The API server has checked the spec, so it fits the schema
 * unless a different CRD is installed. A spec that does not fit is replaced by `placeholder`, with
 * a `clusterRef` that matches no cluster.
 */
export function readSpec<S extends z.ZodType>(schema: S, stored: object, placeholder: object = {}) {
  const { value, findings } = validate(schema, (stored as { spec?: unknown }).spec ?? {}, 'spec');
  const spec = value ?? (schema.parse({ clusterRef: '(invalid)', ...placeholder }) as Parsed<S>);
  return { spec, problems: textsOf(findings, 'problem') as readonly string[] };
}

type Walk = {
  readonly findings: Finding[];
  readonly skipsChecks?: true;
  readonly pathsOf: (field: string) => readonly string[];
};

/** Drops null and unknown fields, and applies the checks that schema.ts attaches. */
function prune(schema: z.ZodType, written: unknown, at: string, walk: Walk): unknown {
  const core = coreOf(schema);
  const checks: Checks<unknown> = checksOf.get(core)?.checks ?? {};
  const coerced = checks.coerce ? checks.coerce(written) : written;
  const value = pruneWithin(core, coerced, at, walk);
  if (walk.skipsChecks || (checks.rules ?? checks.review) === undefined) return value;
  const { success, data } = core.safeParse(value, { jitless: true });
  if (!success) return value;
  const tell = (severity: Severity) => (text: string) => {
    walk.findings.push({ severity, text: `${at}${text}` });
  };
  const report: Report = { problem: tell('problem'), doubt: tell('doubt'), note: tell('note') };
  for (const { holds, message } of checks.rules ?? []) {
    if (holds?.(data) === false) report.problem(`: ${message}`);
  }
  checks.review?.(data, report);
  return value;
}

function pruneWithin(core: z.ZodType, value: unknown, at: string, walk: Walk): unknown {
  if (core instanceof z.ZodArray && Array.isArray(value)) {
    return value.map((item, i) => prune(core.element as z.ZodType, item, `${at}[${i}]`, walk));
  }
  if (!isMap(value)) return value;
  if (core instanceof z.ZodRecord) {
    const pruneEntry = ([key, item]: [string, unknown]) =>
      [key, prune(core.valueType as z.ZodType, item ?? '', `${at}.${key}`, walk)] as const;
    return Object.fromEntries(Object.entries(value).map(pruneEntry));
  }
  if (!(core instanceof z.ZodObject) || core.def.catchall !== undefined) return value;
  for (const text of unknownFields(value, at, Object.keys(core.shape), walk.pathsOf)) {
    walk.findings.push({ severity: 'doubt', text });
  }
  const fields: Record<string, unknown> = {};
  for (const [name, field] of Object.entries<z.ZodType>(core.shape)) {
    // A null field, such as a bare `tls:`, counts as absent.
    const inner =
      value[name] == null ? undefined : prune(field, value[name], `${at}.${name}`, walk);
    if (inner !== undefined) fields[name] = inner;
  }
  return fields;
}

/** The schema without its default, its optionality and its transformation. */
function coreOf(schema: z.ZodType): z.ZodType {
  const def = schema.def as { readonly innerType?: z.ZodType; readonly in?: z.ZodType };
  const inner = def.innerType ?? def.in;
  return inner === undefined ? schema : coreOf(inner);
}

function pathFinder(schema: z.ZodType, at: string): Walk['pathsOf'] {
  let paths: readonly string[] | undefined;
  return (field) => (paths ??= fieldPaths(schema, at)).filter((one) => one.endsWith(field));
}

function fieldPaths(schema: z.ZodType, at: string): readonly string[] {
  const core = coreOf(schema);
  const fields = core instanceof z.ZodObject ? Object.entries<z.ZodType>(core.shape) : [];
  return [at, ...fields.flatMap(([name, field]) => fieldPaths(field, `${at}.${name}`))];
}

const typeNames: Readonly<Record<string, string>> = {
  object: 'a map',
  record: 'a map',
  array: 'a list',
  boolean: 'true or false',
};

/** The message for a field whose schema has none of its own. */
function complaint(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.input === undefined) return 'is required';
  if (issue.code === 'too_big') return `has more than ${issue.maximum} items`;
  if (issue.code === 'invalid_value') {
    return `must be ${issue.values.map((one) => (one === '' ? "''" : String(one))).join(' or ')}`;
  }
  if (issue.code !== 'invalid_type') return undefined;
  const advice = typeof issue.input === 'object' ? '' : ': put it in quotes';
  return `must be ${typeNames[issue.expected] ?? `a string${advice}`}`;
}
