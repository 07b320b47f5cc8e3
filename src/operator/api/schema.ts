/**
 * The building blocks of the custom resources' Zod schemas. A schema's input is the manifest and
 * becomes the CRD (crd.ts); its output is the type that the operator works with (validate.ts).
 */
import * as z from 'zod';
import { durationMs, durationPattern } from '../../base/text/duration.ts';
import {
  isFileName,
  nameAdvice,
  nameLengthMax,
  namePattern,
  secretKeyPattern,
} from './name-rules.ts';

/** What a schema yields, with every default filled in. */
export type Parsed<S> = DeepReadonly<z.output<S>>;
type DeepReadonly<T> = { readonly [K in keyof T]: DeepReadonly<T[K]> };

/**
 * A `problem` makes a manifest unusable. A `doubt` causes a file to be refused, but is only a
 * warning for a stored object, which may predate the rule. A `note` is always a warning.
 */
export type Severity = 'problem' | 'doubt' | 'note';

/** Each text is appended to the path of the value, as in `.max is too large` or `: give a or b`. */
export type Report = Readonly<Record<Severity, (text: string) => void>>;

/**
 * A CEL rule for the API server. `holds` makes the same check for a file. A transition rule, which
 * compares with the old value, has no `holds`.
 */
export type Rule<T> = {
  readonly rule: string;
  readonly message: string;
  /** The rule also runs without a stored value, and `oldSelf` is then empty. */
  readonly optionalOldSelf?: true;
  readonly holds?: (value: T) => boolean;
};

export type Checks<T> = {
  readonly rules?: readonly Rule<T>[];
  /** Checks that CEL cannot make, or for which it cannot give a good message. */
  readonly review?: (value: T, report: Report) => void;
  /** Rewrites a spelling that `etcd-ts up` accepts although the API server does not. */
  readonly coerce?: (written: unknown) => unknown;
};

export const checksOf = z.registry<{ readonly checks: object }>();

export function checked<S extends z.ZodType>(schema: S, checks: Checks<Parsed<S>>): S {
  const rules = checks.rules?.map(({ holds: _holds, ...forApiServer }) => forApiServer);
  const copy = schema.meta(rules ? { 'x-kubernetes-validations': rules } : {});
  const before: Checks<Parsed<S>> = checksOf.get(schema)?.checks ?? {};
  const review = (value: Parsed<S>, report: Report): void => {
    before.review?.(value, report);
    checks.review?.(value, report);
  };
  checksOf.add(copy, { checks: { ...before, ...checks, ...(checks.review && { review }) } });
  return copy;
}

export function withRules<S extends z.ZodType>(schema: S, ...rules: readonly Rule<Parsed<S>>[]): S {
  return checked(schema, { rules });
}

/** A pattern as a CEL string: CEL reads backslash escapes, so they are doubled. */
export function celText(pattern: string): string {
  return `'${pattern.replace(/\\\//g, '/').replace(/\\/g, '\\\\')}'`;
}

export function object<T extends z.ZodRawShape>(description: string, shape: T) {
  return z.object(shape).describe(description);
}

/** A Kubernetes type that is passed on unchanged, and validated where it is used. */
export function anyObject<T extends object = object>(description: string) {
  const meta = { description, 'x-kubernetes-preserve-unknown-fields': true };
  return z.looseObject({}).meta(meta) as unknown as z.ZodType<T, T>;
}

type TextBounds = {
  readonly minLength?: 1;
  readonly maxLength?: number;
  readonly pattern?: RegExp | string;
  /** Describes the pattern in words. The error message puts this after "must be". */
  readonly expected?: string;
};

/** Lengths count code points, as the API server does. */
export function text(description: string, { expected, pattern, ...lengths }: TextBounds = {}) {
  const { minLength = 0, maxLength = Infinity } = lengths;
  const form = pattern === undefined ? undefined : new RegExp(pattern);
  const error = expected && `must be ${expected}`;
  return z
    .string(error)
    .refine((value) => value.length >= minLength, 'must not be empty')
    .refine((value) => [...value].length <= maxLength, `is longer than ${maxLength} characters`)
    .refine((value) => form?.test(value) ?? true, error)
    .meta({
      description,
      ...lengths,
      pattern: typeof pattern === 'string' ? pattern : form?.source,
    });
}

/** The name of another object. Every reference has this type, which crd.test.ts checks. */
export function name(description: string, maxLength = nameLengthMax) {
  const schema = text(description, { minLength: 1, maxLength });
  return identifier(schema, namePattern, `is not a valid name: ${nameAdvice}`);
}

function secretKey(description: string) {
  const complaint = "is not a valid key: write letters, digits, '-', '_' and '.'";
  return identifier(shortText(description), secretKeyPattern, complaint);
}

/**
 * A name or key that must match a pattern. The API server refuses a new value that does not match.
 * A stored value only gets a warning, so that the rest of its object keeps working, and the
 * operator makes no request with it. For `etcd-ts up` a Secret is a folder, so a manifest file is
 * refused only if the value cannot be the name of a folder.
 */
function identifier(schema: z.ZodString, pattern: RegExp, complaint: string) {
  return checked(schema.meta({ pattern: pattern.source }), {
    review(value, { doubt, note }) {
      if (pattern.test(value)) return;
      (isFileName(value) ? note : doubt)(` ${JSON.stringify(value)} ${complaint}`);
    },
  });
}

export function shortText(description: string) {
  return text(description, { minLength: 1, maxLength: nameLengthMax });
}

/** An optional text, for which '' means the same as leaving it out. */
export function blankable<S extends z.ZodType>(schema: S) {
  return checked(schema, { coerce: (value) => (value === '' ? undefined : value) }).optional();
}

/** Accepts an unquoted YAML 8 or true as the string that was meant. */
export function unquoted(schema: z.ZodString) {
  const isScalar = (value: unknown) => typeof value === 'number' || typeof value === 'boolean';
  return checked(schema, { coerce: (value) => (isScalar(value) ? String(value) : value) });
}

const booleanWords = new Map([
  ...['true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'no', 'off'].map((word) => [word, false] as const),
]);

/** Accepts YAML 1.1 booleans such as `yes`, as kubectl does; newer parsers return strings. */
export function flag(description: string) {
  return checked(z.boolean().describe(description), {
    coerce: (value) =>
      typeof value === 'string' ? (booleanWords.get(value.toLowerCase()) ?? value) : value,
  });
}

export function choice<const T extends readonly string[]>(description: string, values: T) {
  return z.enum(values).describe(description);
}

type IntegerBounds = { readonly minimum?: number; readonly maximum?: number };

export function integer(description: string, bounds: IntegerBounds = {}, bits: 32 | 64 = 64) {
  const { minimum = -Infinity, maximum = 2 ** (bits - 1) - 1 } = bounds;
  const range = maximum < 2 ** 31 ? ` from ${minimum} to ${maximum}` : `, at least ${minimum}`;
  const error = `must be a whole number${range}`;
  return z
    .number(error)
    .refine((value) => Number.isInteger(value) && value >= minimum && value <= maximum, error)
    .meta({ description, type: 'integer', format: `int${bits}`, ...bounds });
}

export function duration(description: string) {
  const expected = 'a duration such as 30m, 6h or 90d';
  return text(description, { maxLength: 32, pattern: durationPattern, expected });
}

/** Converts a duration that `duration` has accepted, such as `5m`, to milliseconds. */
export function toMs(accepted: string): number {
  return durationMs(accepted) ?? 0;
}

export function list<S extends z.ZodType>(description: string, item: S, maxItems?: number) {
  const items = maxItems === undefined ? z.array(item) : z.array(item).max(maxItems);
  return items.describe(description);
}

/** A default that the operator applies; the API server does not store it in the object. */
export function operatorDefault<S extends z.ZodType>(schema: S, value: NoInfer<z.input<S>>) {
  return schema.prefault(value as never).meta({ isImplicit: true });
}

/** A field that only `etcd-ts up` has; the CRD leaves it out. */
export function localOnly<S extends z.ZodType>(schema: S): S {
  return schema.meta({ isLocal: true });
}

/** Leaves out the fields that are undefined. */
export function omitUndefined<T extends object>(fields: T) {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as { readonly [K in keyof T]?: Exclude<T[K], undefined> };
}

export function secretRef(description: string) {
  return object(description, { name: name('A Secret in this namespace.') });
}

export function secretKeyRef(description: string, standardKey: string) {
  const key = secretKey('The key within the Secret.').default(standardKey);
  return object(description, { ...secretRef('').shape, key });
}

/**
 * The schema of an object in a status. Only the operator writes it, so the type has all its fields.
 * The CRD requires none of them, because another release may have written fewer.
 */
export function reported<T extends z.ZodRawShape>(description: string, shape: T) {
  return z.object(shape).partial().describe(description) as unknown as z.ZodObject<T>;
}

/** A status string with known values. The CRD has no enum, so that a release can add values. */
export function openEnum<const T extends string>(description: string, values: readonly T[]) {
  const schema = text(`${description} One of ${values.join(', ')}.`);
  return schema as unknown as z.ZodType<T, T>;
}

export function time(description: string) {
  return text(description).meta({ format: 'date-time' });
}

export function texts(description: string) {
  return z.array(z.string()).describe(description);
}

/** A list whose items are identified by the field `key`. */
export function listBy<S extends z.ZodType>(description: string, key: string, item: S) {
  const meta = { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': [key] };
  return z.array(item).meta({ description, ...meta });
}
