/** Parses YAML with the line breaks and numbers of etcd's Go parser, which extends YAML 1.1. */
import { createRequire } from 'node:module';
import type * as Yaml from 'yaml';
import { int64Range, parseGoInteger } from '../../base/text/go-values.ts';

/**
 * A scalar that Go reads as a number and YAML 1.2 as a string, such as `1_000` or `!!float 5`.
 * The setting decides which applies, so that `name: 2026_12` remains a valid name.
 */
export class NumberOrText {
  readonly number: number;
  readonly text: string;

  constructor(number: number, text: string) {
    this.number = number;
    this.text = text;
  }
}

const intTag = 'tag:yaml.org,2002:int';
const floatTag = 'tag:yaml.org,2002:float';
const integer = /^[-+]?(0x[\da-f]+|0b[01]+|0o[0-7]+|\d+)$/i;
const decimal = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i;

/** Overrides YAML 1.2's integers, in which 010 is ten rather than eight. */
const goIntegers: Yaml.ScalarTag = {
  default: true,
  tag: intTag,
  test: /^[-+]?\d+$/,
  resolve: (text) => maybeGoNumber(text),
};

/**
 * The YAML library knows only LF and CR LF as line breaks. A comment that ends with any other line
 * break would swallow the next lines.
 */
const lineBreaks = /\r\n?|[\u0085\u2028\u2029]/g;

/** Loads the parser's seventy modules only when there is a file to parse. */
export function loadYaml(): typeof Yaml {
  return createRequire(import.meta.url)('yaml') as typeof Yaml;
}

/** Reads the first document, as Go does. Throws if that is invalid. */
export function parseGoYaml(text: string): { value: unknown; hasMoreDocuments: boolean } {
  const { parseAllDocuments, visit } = loadYaml();
  const [document, ...more] = parseAllDocuments(text.replace(lineBreaks, '\n'), {
    // The parser's warnings would bypass the log.
    logLevel: 'error',
    // Without this, `%YAML 1.1` in the file would make the parser choose a schema that reads dates.
    schema: 'core',
    uniqueKeys: false,
    merge: true,
    customTags: (tags) => [goIntegers, ...tags],
  });
  if (document === undefined) return { value: null, hasMoreDocuments: false };
  const [error] = document.errors;
  if (error !== undefined) throw error;
  visit(document, {
    Scalar(place, scalar) {
      const { value } = scalar;
      if (place === 'key' || place === null || typeof value !== 'string') return;
      const number = mayBeNumber(scalar, value) ? maybeGoNumber(value) : undefined;
      if (number !== undefined) scalar.value = new NumberOrText(number, value);
    },
  });
  const hasMoreDocuments = more.some((one) => one.errors.length > 0 || one.toJS() !== null);
  return { value: document.toJS(), hasMoreDocuments };
}

/** An explicit tag decides the type. Without one, only an unquoted scalar can be a number. */
function mayBeNumber({ tag, type }: Yaml.Scalar, text: string): boolean {
  if (tag === undefined) return type === 'PLAIN';
  return tag === floatTag || (tag === intTag && integer.test(text.replaceAll('_', '')));
}

/**
 * Go drops all underscores from text that starts like a number. A leading zero means octal if every
 * digit is octal.
 */
function maybeGoNumber(text: string): number | undefined {
  if (!/^([-+\d]|\.\d)/.test(text)) return undefined;
  const plain = text.replaceAll('_', '');
  if (!integer.test(plain) && !decimal.test(plain)) return undefined;
  const whole = parseGoInteger(plain, int64Range);
  return whole.ok ? whole.value : Number(plain);
}
