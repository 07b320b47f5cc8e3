import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pageBytes } from '../lmdb/prepare-file.ts';
import { type PageCache, PageLoader, type PageRun, runPagesMax } from './page-loader.ts';

/** A disk that serves one queue in order, within a rate of operations and one of bytes. */
class ModelDisk implements PageCache {
  readonly started: PageRun[] = [];
  /** The longest time that a write of the log would have queued. */
  longestQueueMs = 0;
  #nowMs = 0;
  #freeMs = 0;
  readonly #arrivesMs = new Map<number, number>();
  readonly #operationsPerSecond: number;

  constructor(operationsPerSecond: number) {
    this.#operationsPerSecond = operationsPerSecond;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  missing(run: PageRun): PageRun | undefined {
    return this.#lastArrivalMs(run) > this.#nowMs ? run : undefined;
  }

  start(run: PageRun): void {
    assert.ok(run.count > 0 && run.count <= runPagesMax);
    this.started.push(run);
    const seconds = Math.max(1 / this.#operationsPerSecond, (run.count * pageBytes) / 125e6);
    this.#freeMs = Math.max(this.#freeMs, this.#nowMs) + 1_000 * seconds;
    this.longestQueueMs = Math.max(this.longestQueueMs, this.#freeMs - this.#nowMs);
    const latencyMs = 1;
    for (let i = 0; i < run.count; i++) this.#arrivesMs.set(run.page + i, this.#freeMs + latencyMs);
  }

  async await(run: PageRun): Promise<void> {
    this.#nowMs = Math.max(this.#nowMs, this.#lastArrivalMs(run));
  }

  #lastArrivalMs({ page, count }: PageRun): number {
    return Math.max(
      ...Array.from({ length: count }, (_, i) => this.#arrivesMs.get(page + i) ?? Infinity),
    );
  }
}

const scattered = (count: number, first = 0): PageRun[] =>
  Array.from({ length: count }, (_, i) => ({ page: first + 100 * i, count: 1 }));

test('reads use most of a limited disk, and a write never queues long behind them', async () => {
  const loads = [
    { runs: scattered(3_000), idealMs: 1_000 },
    { runs: [{ page: 0, count: 30_000 }], idealMs: (30_000 * pageBytes) / 125e3 },
  ];
  for (const { runs, idealMs } of loads) {
    const disk = new ModelDisk(3_000);
    await new PageLoader(disk, disk).load(runs);
    assert.ok(disk.monotonicMs() < 1.3 * idealMs, `it took ${disk.monotonicMs()} ms`);
    assert.ok(disk.longestQueueMs < 20, `a write waited for ${disk.longestQueueMs} ms`);
  }
});

test('a very slow disk has only four reads queued', async () => {
  const disk = new ModelDisk(100);
  await new PageLoader(disk, disk).load(scattered(100));
  assert.equal(Math.round(disk.longestQueueMs), 40);
});

test('a short load does not wait for a long one', async () => {
  const disk = new ModelDisk(3_000);
  const loader = new PageLoader(disk, disk);
  const long = loader.load(scattered(3_000));
  await loader.load(scattered(2, 50));
  assert.ok(disk.started.length < 100, `${disk.started.length} reads came first`);
  await long;
});

test('a page that was found in memory is checked again only after a second', async (t) => {
  const disk = new ModelDisk(3_000);
  let nowMs = 0;
  const loader = new PageLoader(disk, { monotonicMs: () => nowMs });
  const runs = scattered(1);
  await loader.load(runs);
  await loader.load(runs);
  const evicted = t.mock.method(disk, 'missing', (run: PageRun) => run);
  nowMs = 999;
  await loader.load(runs);
  assert.equal(evicted.mock.callCount(), 0);
  nowMs = 1_000;
  await loader.load(runs);
  assert.equal(disk.started.length, 2);
});

test('a load waits for a page that another load is still reading', async () => {
  const disk = new ModelDisk(100);
  const loader = new PageLoader(disk, disk);
  const runs = scattered(100);
  const first = loader.load(runs);
  await loader.load(runs.slice(-1));
  assert.equal(disk.missing(runs.at(-1) as PageRun), undefined);
  await first;
});

test('each missing page is read once, together with its neighbours in the request', async () => {
  const disk = new ModelDisk(3_000);
  const loader = new PageLoader(disk, disk);
  const runs = [9, 7, 8, 8, 20].map((page) => ({ page, count: 1 }));
  await loader.load([...runs, { page: 19, count: 40 }]);
  await loader.load(runs);
  await loader.load([{ page: 100, count: 1 }], true);
  const shown = disk.started.map(({ page, count }) => `${page}+${count}`);
  assert.deepEqual(shown, ['7+3', '19+32', '51+8', '96+32']);
});

test('closing ends the loads that wait, and no read starts afterwards', async () => {
  const disk = new ModelDisk(3_000);
  const loader = new PageLoader(disk, disk);
  const loading = loader.load(scattered(3_000));
  await loader.close();
  const reads = disk.started.length;
  await Promise.all([loading, loader.load(scattered(1, 50))]);
  assert.ok(reads < 100);
  assert.equal(disk.started.length, reads);
});
