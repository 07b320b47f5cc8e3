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

const binaryUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** `209715200` → `200 MiB`, for a size that a user has declared as `200Mi`. */
export function binaryBytes(bytes: number): string {
  const power = Math.floor(Math.log2(Math.max(bytes, 1)) / 10);
  const value = bytes / 1024 ** power;
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${binaryUnits[power] ?? ''}`;
}
