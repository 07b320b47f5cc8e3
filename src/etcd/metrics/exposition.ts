import { collectDefaultMetrics, type Metric, Registry } from 'prom-client';
import type { Family } from './instruments.ts';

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
    collectDefaultMetrics({ register: this.#registry });
  }

  async text(): Promise<string> {
    return await this.#registry.metrics();
  }
}
