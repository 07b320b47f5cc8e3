/**
 * The units of durations such as `90d`, `8760h`, `1h30m` and `2w`, which extend Go's syntax. A day
 * is 24 hours and a year 365 days.
 */
const unitsMs: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
  y: 31_536_000_000,
};

/** The CRD uses this pattern too. */
export const durationPattern = /^([0-9]+(\.[0-9]+)?(ms|s|m|h|d|w|y))+$/;

/** Returns undefined if the text is not a duration. */
export function durationMs(text: string): number | undefined {
  if (!durationPattern.test(text)) return undefined;
  const parts = [...text.matchAll(/([0-9.]+)([a-z]+)/g)];
  return parts.reduce(
    (sum, [, digits, unit = '']) => sum + Number(digits) * (unitsMs[unit] ?? 0),
    0,
  );
}
