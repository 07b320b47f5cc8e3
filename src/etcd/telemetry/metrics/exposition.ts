import { createHistogram } from 'node:perf_hooks';
import { collectDefaultMetrics, type Gauge, type Metric, Registry } from 'prom-client';
import { systemClock } from '../../../base/clock.ts';
import { everyShared, type TimerClock } from '../../../base/shared-timer.ts';
import type { Family } from './instruments.ts';

/** The same as the default heartbeat, so that measuring the event loop's lag adds no wake-ups. */
const LAG_SAMPLE_MS = 100;
/** prom-client always starts a timer of its own, so it gets the longest possible interval. */
const NEVER_MS = 2 ** 31 - 1;

type CollectingGauge = Gauge & { collect: () => void };

/**
 * Renders our instruments and prom-client's process metrics (CPU time, memory, descriptors, event
 * loop) in Prometheus' text format.
 */
export class Exposition {
  readonly #registry = new Registry();

  constructor(families: readonly Family[], clock: TimerClock = systemClock) {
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
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: NEVER_MS });
    this.#reportLag(clock);
  }

  async text(): Promise<string> {
    return await this.#registry.metrics();
  }

  /**
   * Replaces prom-client's figures for the event loop's lag. Ours measure how late a shared timer
   * has fired since the last scrape.
   */
  #reportLag(clock: TimerClock): void {
    const micros = createHistogram();
    let lastMs = clock.monotonicMs();
    everyShared(clock, LAG_SAMPLE_MS, () => {
      const nowMs = clock.monotonicMs();
      micros.record(Math.max(1, Math.round((nowMs - lastMs - LAG_SAMPLE_MS) * 1_000)));
      lastMs = nowMs;
    });
    const gauge = (figure: string) =>
      this.#registry.getSingleMetric(`nodejs_eventloop_lag${figure}_seconds`) as CollectingGauge;
    // This gauge is scraped first, and its `collect` sets the others.
    const first = gauge('');
    const { collect } = first;
    first.collect = () => {
      collect();
      const { count, min, max, mean, stddev } = micros;
      const [p50, p90, p99] = [50, 90, 99].map((percent) => micros.percentile(percent));
      for (const [name, value = 0] of Object.entries({ min, max, mean, stddev, p50, p90, p99 }))
        gauge(`_${name}`).set(count === 0 ? 0 : value / 1e6);
      micros.reset();
    };
  }
}
