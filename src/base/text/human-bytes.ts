const byteUnits = ['B', 'kB', 'MB', 'GB', 'TB', 'PB', 'EB'];

/** `24576` → `25 kB`: two digits, powers of 1000. */
export function humanBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.floor(Math.log(bytes) / Math.log(1000));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  // Go rounds a half to the even number: 20.5 is 20.
  const whole = value % 2 === 0.5 ? value - 0.5 : Math.round(value);
  return `${value < 10 ? value.toFixed(1) : whole} ${byteUnits[power] ?? ''}`;
}
