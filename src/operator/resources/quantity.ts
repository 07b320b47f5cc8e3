/** Converts a Kubernetes quantity to bytes for comparisons; NaN if it is invalid. */
export function bytesOf(quantity: string): number {
  const [, digits = '', suffix = ''] = /^([0-9.]+)([A-Za-z]*)$/.exec(quantity) ?? [];
  const factor = factors.get(suffix);
  return digits === '' || factor === undefined ? Number.NaN : Number(digits) * factor;
}

const letters = ['k', 'M', 'G', 'T', 'P', 'E'];
const factors: ReadonlyMap<string, number> = new Map([
  ['', 1],
  ['m', 0.001],
  ...letters.map((letter, at): [string, number] => [letter, 1_000 ** (at + 1)]),
  ...letters.map((letter, at): [string, number] => [`${letter.toUpperCase()}i`, 1_024 ** (at + 1)]),
]);
