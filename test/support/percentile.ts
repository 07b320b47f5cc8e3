/**
 * The value that `share` of the values do not exceed: 0.5 is the median, and 1 the greatest. It is
 * NaN if there are none. `between` decides when the share falls exactly between two values, as the
 * median of an even number does.
 */
export function percentile(
  values: ArrayLike<number>,
  share: number,
  between: 'lower' | 'upper' | 'mean' = 'lower',
): number {
  const sorted = Float64Array.from(values).sort();
  const rank = share * sorted.length;
  const lower = sorted[Math.max(0, Math.ceil(rank) - 1)] ?? NaN;
  const upper = sorted[Math.floor(rank)] ?? lower;
  return { lower, upper, mean: (lower + upper) / 2 }[between];
}
