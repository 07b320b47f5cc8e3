/** The coordinate space of a line chart, independent of its size on screen. */
export const chartBox = { width: 300, height: 100 };

/** The time span of a chart. A recently started member gets a shorter span, which fills sooner. */
export function minutesShown({ length }: readonly number[], stepMs: number): number {
  const minutes = ((length - 1) * stepMs) / 60_000;
  return [1, 3, 15].find((one) => one >= minutes) ?? Math.ceil(minutes);
}

/**
 * Places the newest value at the right edge. If there are fewer values than `steps`, the left side
 * stays empty.
 */
export function chartPoints(
  values: readonly number[],
  steps: number,
  top: number,
): readonly (readonly [x: number, y: number])[] {
  const { width, height } = chartBox;
  const stepWidth = width / steps;
  return values.map((value, at) => [
    rounded(width - (values.length - 1 - at) * stepWidth),
    rounded(height * (1 - Math.min(value, top) / top)),
  ]);
}

export function linePath(points: readonly (readonly [number, number])[]): string {
  return points.map(([x, y], at) => `${at === 0 ? 'M' : 'L'}${x} ${y}`).join('');
}

/** The area between the line and the baseline. */
export function areaPath(points: readonly (readonly [number, number])[]): string {
  const [first, last] = [points[0], points.at(-1)];
  if (first === undefined || last === undefined) return '';
  return `${linePath(points)}V${chartBox.height}H${first[0]}Z`;
}

/** Rounds the scale up to 10, 20, 50, 100, 200 and so on, so that it rarely changes. */
export function roundTop(values: readonly number[]): number {
  const largest = Math.max(10, ...values);
  const power = 10 ** Math.floor(Math.log10(largest));
  return power * ([1, 2, 5].find((factor) => factor * power >= largest) ?? 10);
}

function rounded(value: number): number {
  return Math.round(value * 10) / 10;
}
