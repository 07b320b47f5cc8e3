/** Human-readable numbers and times, independent of the reader's locale. */

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const oneDigit = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });

export function countText(count: number): string {
  return whole.format(count);
}

/** Small rates get one decimal place. */
export function rateText(perSecond: number): string {
  return (perSecond < 10 ? oneDigit : whole).format(perSecond);
}

const durations = [
  { seconds: 86_400, unit: 'day' },
  { seconds: 3_600, unit: 'hour' },
  { seconds: 60, unit: 'minute' },
] as const;

/** Formats a duration in its largest whole unit: `3 minutes`. Empty below one minute. */
export function durationText(ms: number): string {
  for (const { seconds, unit } of durations) {
    const count = Math.floor(ms / 1_000 / seconds);
    if (count > 0) return `${count} ${unit}${count === 1 ? '' : 's'}`;
  }
  return '';
}

/** `a, b and c` */
export function listText(names: readonly string[]): string {
  if (names.length < 2) return names.join('');
  return `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}
