const times = Number(process.env['ROUNDS'] ?? 1);

/**
 * The number of rounds for a random test: `count` in `npm run check`, which must be quick, and
 * ROUNDS times as many in the long suite `rounds`.
 */
export function rounds(count: number): number {
  return Math.ceil(count * times);
}
