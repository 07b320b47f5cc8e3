/** A number with a unit, as Kubernetes writes them: `8Gi`, `500M`, `0.5Ti`, `1e10`. */
const form =
  /^\+?(?<digits>[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE](?<exponent>[+-]?[0-9]+)|(?<unit>[A-Za-z]*))$/;

const decimal = ['n', 'u', 'm', '', 'k', 'M', 'G', 'T', 'P', 'E'];
const binary = ['Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'];
const units: ReadonlyMap<string, number> = new Map([
  ...decimal.map((unit, at) => [unit, 1000 ** (at - 3)] as const),
  ...binary.map((unit, at) => [unit, 1024 ** (at + 1)] as const),
]);

/** Returns the value, precise enough for comparisons; undefined for an invalid quantity. */
export function quantityValue(text: string): number | undefined {
  const { digits, exponent, unit = '' } = form.exec(text)?.groups ?? {};
  if (digits === undefined) return undefined;
  const factor = exponent === undefined ? units.get(unit) : 10 ** Number(exponent);
  return factor && Number(digits) * factor;
}

/** The error text that follows the field's name. */
export const quantityComplaint =
  'is not a Kubernetes quantity: write a number and one of the units k (small), M, G, T, P, E or Ki, Mi, Gi, Ti, Pi, Ei, as in 8Gi';

/** Like `quantityValue`, but NaN for an invalid quantity, so that every comparison is false. */
export function bytesOf(quantity: string): number {
  return quantityValue(quantity) ?? Number.NaN;
}
