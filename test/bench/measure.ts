import type { LoadResult, Shape } from './load/unary-load.ts';
import type { Figures, Scale } from './scenario.ts';
import type { Target } from './target.ts';

/** Runs `n` requests and returns their timings. */
export type Load = (n: number) => Promise<LoadResult>;

/** The rate of each server's last load. */
const rates = new WeakMap<Target, number>();

/** Measures as many requests as fill the time. The first pair warms up with growing batches. */
export async function measureLoad(
  target: Target,
  scale: Scale,
  shape: Shape,
  load: Load,
): Promise<Figures> {
  // Every slot makes several calls, or the figures would measure only the ramp-up.
  const least = 5 * shape.connections * shape.streams;
  const loadFor = async (seconds: number): Promise<LoadResult> => {
    const result = await load(Math.max(least, Math.round((rates.get(target) ?? 0) * seconds)));
    rates.set(target, result.requests / result.seconds);
    return result;
  };
  for (let warm = 0; scale.pair === 0 && warm < scale.seconds; ) {
    warm += (await loadFor(Math.min(warm, scale.seconds / 4))).seconds;
  }
  return await measureOnce(target, () => loadFor(scale.seconds));
}

/** One load, with the members' CPU time and memory. */
export async function measureOnce(
  target: Target,
  load: () => Promise<LoadResult>,
): Promise<Figures> {
  const cpuBefore = target.cpuSeconds();
  const { requests, seconds, latencies } = await load();
  return {
    perSecond: requests / seconds,
    p50Ms: latencies.percentile(0.5),
    p99Ms: latencies.percentile(0.99),
    cpuMicros: ((target.cpuSeconds() - cpuBefore) * 1e6) / requests,
    ...target.memory(),
  };
}

/** What the members use while `load` lasts. */
export async function measureUse(target: Target, load: () => Promise<unknown>): Promise<Figures> {
  const [startMs, cpuBefore, wakeUpsBefore] = [
    performance.now(),
    target.cpuSeconds(),
    target.wakeUps(),
  ];
  await load();
  const seconds = (performance.now() - startMs) / 1_000;
  target.podTraffic.assertProbesPassed();
  return {
    millicores: ((target.cpuSeconds() - cpuBefore) * 1_000) / seconds,
    wakeUps: (target.wakeUps() - wakeUpsBefore) / seconds,
    ...target.memory(),
  };
}
