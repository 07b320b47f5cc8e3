import { collectDefaultMetrics, type Metric, Registry } from 'prom-client';
import type { Family } from './instruments.ts';

/**
 * The interval of the timer that measures the event loop's lag. prom-client's default of 10 ms
 * would wake a quiet member more often than all its other work.
 */
const LAG_SAMPLE_MS = 100;

/**
 * Renders our instruments and prom-client's process metrics (CPU time, memory, descriptors, event
 * loop) in Prometheus' text format.
 */
export class Exposition {
  readonly #registry = new Registry();

  constructor(families: readonly Family[]) {
    for (const family of families) {
      // The registry needs only a metric's description and a way to get its values.
      const metric = {
        name: family.name,
        get: async () => {
          const { name, help, type } = family;
          return { name, help, type, values: family.samples() };
        },
      };
      this.#registry.registerMetric(metric as unknown as Metric);
    }
    collectDefaultMetrics({
      register: this.#registry,
      eventLoopMonitoringPrecision: LAG_SAMPLE_MS,
    });
    for (const figure of ['min', 'max', 'mean', 'p50', 'p90', 'p99'])
      this.#subtractInterval(`nodejs_eventloop_lag_${figure}_seconds`);
  }

  async text(): Promise<string> {
    return await this.#registry.metrics();
  }

  /** Node.js reports the time between two samples, of which only the excess is lag. */
  #subtractInterval(name: string): void {
    const gauge = this.#registry.getSingleMetric(name) as Metric;
    const get = async () => {
      const { values, ...description } = await gauge.get();
      const lagOf = (seconds: number): number => Math.max(0, seconds - LAG_SAMPLE_MS / 1_000);
      return { ...description, values: values.map((one) => ({ ...one, value: lagOf(one.value) })) };
    };
    this.#registry.removeSingleMetric(name);
    this.#registry.registerMetric({ name, get } as unknown as Metric);
  }
}
