/** The labels of one series; those that are left out are not written. */
export type Labels<L extends string> = Readonly<Partial<Record<L, string | number>>>;

/** One line of a family: a value and its labels. A histogram's lines have their own names. */
export type Sample = {
  readonly metricName: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
};

/** All series of one name at one moment, as prom-client takes them for its text. */
export type Family = {
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  samples(): readonly Sample[];
};

/**
 * Creates instruments: plain sums that cost a few instructions to update. prom-client renders them
 * and is loaded only for a scrape (exposition.ts). Each member has its own set, so several can
 * share a process.
 */
export class Instruments {
  readonly families: Family[] = [];

  counter<L extends string = never>(
    name: string,
    help: string,
    labelNames: readonly L[] = [],
  ): Counter<L> {
    return this.#add(new Counter(name, help, 'counter', labelNames));
  }

  gauge<L extends string = never>(
    name: string,
    help: string,
    labelNames: readonly L[] = [],
  ): Gauge<L> {
    return this.#add(new Gauge(name, help, 'gauge', labelNames));
  }

  optionalGauge(name: string, help: string): OptionalGauge {
    return this.#add(new OptionalGauge(name, help));
  }

  histogram<L extends string = never>(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly L[] = [],
  ): Histogram<L> {
    return this.#add(new Histogram(name, help, labelNames, buckets));
  }

  #add<F extends Family>(family: F): F {
    this.families.push(family);
    return family;
  }
}

/**
 * The series of one metric, keyed by labels. A metric without labels has its series from the start.
 */
abstract class SeriesTable<L extends string, S> implements Family {
  readonly name: string;
  readonly help: string;
  readonly type: Family['type'];
  readonly #labelNames: readonly L[];
  readonly #series = new Map<string, { readonly labels: Sample['labels']; readonly series: S }>();
  /** The series without labels: a fast path for the busiest instruments. */
  #plain: S | undefined;

  constructor(name: string, help: string, type: Family['type'], labelNames: readonly L[]) {
    this.name = name;
    this.help = help;
    this.type = type;
    this.#labelNames = labelNames;
  }

  reset(): void {
    this.#series.clear();
    this.#plain = undefined;
  }

  samples(): readonly Sample[] {
    if (this.#labelNames.length === 0) this.at(undefined);
    return [...this.#series.values()].flatMap(({ labels, series }) => this.sample(labels, series));
  }

  protected abstract create(): S;
  protected abstract sample(labels: Sample['labels'], series: S): readonly Sample[];

  protected at(labels: Labels<L> | undefined): S {
    if (labels === undefined) return (this.#plain ??= this.#find('', {}));
    let key = '';
    for (const name of this.#labelNames) {
      const value = labels[name];
      // JSON quoting keeps the key unambiguous.
      if (value !== undefined) key += `${name}=${JSON.stringify(String(value))}`;
    }
    return this.#find(key, labels as Sample['labels']);
  }

  #find(key: string, labels: Sample['labels']): S {
    const found = this.#series.get(key);
    if (found !== undefined) return found.series;
    const series = this.create();
    this.#series.set(key, { labels: { ...labels }, series });
    return series;
  }
}

type Amount = { value: number };

abstract class Amounts<L extends string> extends SeriesTable<L, Amount> {
  inc(): void;
  inc(by: number): void;
  inc(labels: Labels<L>, by?: number): void;
  inc(labels: Labels<L> | number = 1, by = 1): void {
    if (typeof labels === 'number') this.at(undefined).value += labels;
    else this.at(labels).value += by;
  }

  protected create(): Amount {
    return { value: 0 };
  }

  protected sample(labels: Sample['labels'], { value }: Amount): readonly Sample[] {
    return [{ metricName: this.name, labels, value }];
  }
}

export class Counter<L extends string> extends Amounts<L> {
  /** Returns an `inc` that builds the labels of each key only once. It does not survive `reset`. */
  by<K>(labelsOf: (key: K) => Labels<L>): (key: K, by: number) => void {
    const known = new Map<K, Amount>();
    return (key, by) => {
      let amount = known.get(key);
      if (amount === undefined) {
        amount = this.at(labelsOf(key));
        known.set(key, amount);
      }
      amount.value += by;
    };
  }
}

export class Gauge<L extends string> extends Amounts<L> {
  set(value: number): void;
  set(labels: Labels<L>, value: number): void;
  set(labels: Labels<L> | number, value = 0): void {
    if (typeof labels === 'number') this.at(undefined).value = labels;
    else this.at(labels).value = value;
  }

  dec(labels?: Labels<L>): void {
    this.at(labels).value -= 1;
  }
}

/** A gauge without labels that has a series only while it has a value. */
class OptionalGauge implements Family {
  readonly name: string;
  readonly help: string;
  readonly type = 'gauge';
  #value: number | undefined;

  constructor(name: string, help: string) {
    this.name = name;
    this.help = help;
  }

  set(value: number | undefined): void {
    this.#value = value;
  }

  samples(): readonly Sample[] {
    const value = this.#value;
    return value === undefined ? [] : [{ metricName: this.name, labels: {}, value }];
  }
}

/** The buckets of one histogram for one set of labels. */
export class Distribution {
  readonly #bounds: readonly number[];
  readonly counts: number[];
  count = 0;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.counts = bounds.map(() => 0);
  }

  observe(value: number): void {
    const bounds = this.#bounds;
    let bucket = 0;
    while (bucket < bounds.length && value > (bounds[bucket] as number)) bucket += 1;
    if (bucket < bounds.length) this.counts[bucket] = (this.counts[bucket] as number) + 1;
    this.count += 1;
    this.sum += value;
  }
}

export class Histogram<L extends string> extends SeriesTable<L, Distribution> {
  readonly #bounds: readonly number[];

  constructor(name: string, help: string, labelNames: readonly L[], bounds: readonly number[]) {
    super(name, help, 'histogram', labelNames);
    this.#bounds = bounds;
  }

  observe(value: number): void;
  observe(labels: Labels<L>, value: number): void;
  observe(labels: Labels<L> | number, value = 0): void {
    if (typeof labels === 'number') this.at(undefined).observe(labels);
    else this.at(labels).observe(value);
  }

  /** Returns a series for a hot path to keep. It appears in scrapes from now on. */
  series(labels: Labels<L>): Distribution {
    return this.at(labels);
  }

  protected create(): Distribution {
    return new Distribution(this.#bounds);
  }

  protected sample(labels: Sample['labels'], series: Distribution): readonly Sample[] {
    const { counts, count, sum } = series;
    let below = 0;
    const bucket = `${this.name}_bucket`;
    const samples = this.#bounds.map((bound, i) => {
      below += counts[i] ?? 0;
      // The bound comes last, as Go's library writes it.
      return { metricName: bucket, labels: { ...labels, le: goFloat(bound) }, value: below };
    });
    return [
      ...samples,
      { metricName: bucket, labels: { ...labels, le: '+Inf' }, value: count },
      { metricName: `${this.name}_sum`, labels, value: sum },
      { metricName: `${this.name}_count`, labels, value: count },
    ];
  }
}

/** Formats a bound as Go does (`1.048576e+06` from a million up), since labels compare as text. */
function goFloat(value: number): string {
  const [digits = '', exponent = ''] = value.toExponential().split('e');
  const power = Number(exponent);
  if (power >= -4 && power < 6) return String(value);
  return `${digits}e${power < 0 ? '-' : '+'}${String(Math.abs(power)).padStart(2, '0')}`;
}

/** `count` bounds, each twice the one before: the shape of all of etcd's histograms. */
export function exponentialBuckets(start: number, count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => start * 2 ** i);
}
