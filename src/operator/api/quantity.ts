/** A number with a unit, as Kubernetes writes them: `8Gi`, `500M`, `0.5Ti`, `1e10`. */
const form =
  /^\+?(?<digits>[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE](?<exponent>[+-]?[0-9]+)|(?<unit>[A-Za-z]*))$/;

const units: ReadonlyMap<string, number> = new Map([
  ...['n', 'u', 'm', '', 'k', 'M', 'G', 'T', 'P', 'E'].map((unit, at): [string, number] => [
    unit,
    1000 ** (at - 3),
  ]),
  ...['Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'].map((unit, at): [string, number] => [
    unit,
    1024 ** (at + 1),
  ]),
]);

/** Returns the value, precise enough for comparisons; undefined for an invalid quantity. */
export function quantityValue(text: string): number | undefined {
  const { digits, exponent, unit = '' } = form.exec(text)?.groups ?? {};
  if (digits === undefined) return undefined;
  const factor = exponent === undefined ? units.get(unit) : 10 ** Number(exponent);
  return factor && Number(digits) * factor;
}

/**
 * Replacements that turn common spellings (`10GB`, `10 gb`, `8000000K`, `4gib`) into Kubernetes
 * units. They apply in order, after lowercasing.
 */
const unitSpellings: readonly (readonly [string, string])[] = [
  [' ', ''],
  [',', '.'],
  ['b', ''],
  ['m', 'M'],
  ['g', 'G'],
  ['t', 'T'],
  ['p', 'P'],
  ['e', 'E'],
  ['ki', 'Ki'],
];

/** The error text that follows the field's name; suggests the right spelling if possible. */
export function quantityComplaint(text: string): string {
  let meant = text.toLowerCase();
  for (const [from, to] of unitSpellings) meant = meant.replaceAll(from, to);
  const isClear = (quantityValue(meant) ?? 0) > 0;
  return `is not a Kubernetes quantity: ${isClear ? `write ${meant}` : quantityAdvice}`;
}

export const quantityAdvice =
  'write a number and one of the units k (small), M, G, T, P, E or Ki, Mi, Gi, Ti, Pi, Ei, as in 8Gi';

/** Like `quantityValue`, but NaN for an invalid quantity, so that every comparison is false. */
export function bytesOf(quantity: string): number {
  return quantityValue(quantity) ?? Number.NaN;
}
