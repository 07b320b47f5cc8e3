import { areaPath, chartBox, chartPoints, linePath, minutesShown } from '../chart-shape.ts';
import { clockText, element, setText, svgElement } from './elements.ts';

export type Series = {
  readonly values: readonly number[];
  readonly stepMs: number;
  readonly nowMs: number;
  /** Becomes the top of the scale, so that a chart looks full only near its limit. */
  readonly limit?: number;
};

export type ChartOptions = {
  readonly title: string;
  /** The text after the number, such as `per second`. */
  readonly unit: string;
  readonly textOf: (value: number) => string;
  readonly topOf: (values: readonly number[]) => number;
};

/** A value with a chart of its last few minutes. Hovering shows the value at that time. */
export class Chart {
  readonly node: HTMLElement;
  readonly #options: ChartOptions;
  readonly #value = element('span', { class: 'value' });
  readonly #unit = element('span', { class: 'unit' });
  readonly #top = element('span', { class: 'top' });
  readonly #from = element('span');
  readonly #line = svgElement('path', { class: 'line' });
  readonly #area = svgElement('path', { class: 'area' });
  readonly #mark = svgElement('path', { class: 'mark' });
  readonly #drawing: SVGSVGElement;
  #series: Series = { values: [], stepMs: 1, nowMs: 0 };
  #scale = '';
  /** The number of steps across the chart's width. */
  #steps = 1;
  /** The hovered position, in steps before the newest value. */
  #pointedAt: number | undefined;

  constructor(options: ChartOptions) {
    this.#options = options;
    const { width, height } = chartBox;
    this.#drawing = svgElement(
      'svg',
      { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img' },
      this.#area,
      this.#line,
      this.#mark,
    );
    this.node = element(
      'figure',
      {},
      element('figcaption', {}, options.title),
      element('p', {}, this.#value, ' ', this.#unit),
      element('div', { class: 'plot' }, this.#top, this.#drawing),
      element(
        'div',
        { class: 'ends', 'aria-hidden': 'true' },
        this.#from,
        element('span', {}, 'now'),
      ),
    );
    this.#drawing.addEventListener('pointermove', (event) => this.#point(event));
    this.#drawing.addEventListener('pointerleave', () => this.#point(undefined));
  }

  show(series: Series): void {
    this.#series = series;
    const { values, stepMs } = series;
    const { title, unit, textOf, topOf } = this.#options;
    const top = series.limit === undefined ? topOf(values) : Math.max(series.limit, ...values);
    const minutes = minutesShown(values, stepMs);
    this.#steps = (minutes * 60_000) / stepMs;
    const points = chartPoints(values, this.#steps, top);
    this.#line.setAttribute('d', linePath(points));
    this.#area.setAttribute('d', areaPath(points));
    setText(this.#from, `${minutes} min ago`);
    this.#scale = top === series.limit ? `quota ${textOf(top)}` : textOf(top);
    const highest = textOf(Math.max(0, ...values));
    const label = `${title}: the last ${minutes} min, at most ${highest} ${unit}`.trim();
    this.#drawing.setAttribute('aria-label', label);
    this.#tell();
  }

  #point(event: PointerEvent | undefined): void {
    const { values } = this.#series;
    this.#pointedAt = undefined;
    if (event !== undefined) {
      const { left, width } = this.#drawing.getBoundingClientRect();
      const back = Math.round((1 - (event.clientX - left) / width) * this.#steps);
      if (back >= 0 && back < values.length) this.#pointedAt = back;
    }
    this.#tell();
  }

  #tell(): void {
    const { values, stepMs, nowMs } = this.#series;
    const { textOf, unit } = this.#options;
    const back = this.#pointedAt;
    const value = values.at(-1 - (back ?? 0));
    setText(this.#value, value === undefined ? '–' : textOf(value));
    setText(this.#unit, unit);
    // The time replaces the scale label so that the layout does not shift under the pointer.
    setText(this.#top, back === undefined ? this.#scale : clockText(nowMs - back * stepMs));
    const x = chartBox.width * (1 - (back ?? 0) / this.#steps);
    this.#mark.setAttribute('d', back === undefined ? '' : `M${x} 0V${chartBox.height}`);
  }
}
