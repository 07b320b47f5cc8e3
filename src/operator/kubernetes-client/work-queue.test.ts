import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { WorkQueue } from './work-queue.ts';

/** A queue whose work is finished by the test, key by key. */
class Bench {
  readonly clock = new ManualClock();
  readonly started: string[] = [];
  readonly errors: string[] = [];
  readonly queue: WorkQueue;
  readonly #running = new Map<string, (outcome: number | undefined | Error) => void>();

  constructor(workersMax = 2, perNamespaceMax = workersMax) {
    this.queue = new WorkQueue(
      { workersMax, perNamespaceMax, retryMs: { first: 100, longest: 1_000 } },
      this.clock,
      (key) => {
        assert.ok(!this.#running.has(key), `${key} runs twice`);
        this.started.push(key);
        return new Promise((resolve, reject) => {
          this.#running.set(key, (outcome) => {
            if (outcome instanceof Error) reject(outcome);
            else resolve(outcome);
          });
        });
      },
      (key, error) => this.errors.push(`${key}: ${String(error)}`),
    );
  }

  async finish(key: string, outcome?: number | Error): Promise<void> {
    const end = this.#running.get(key);
    assert.ok(end !== undefined, `${key} is not running`);
    this.#running.delete(key);
    end(outcome);
    await turns(3);
  }
}

test('a waiting key is queued once, however often it is added', async () => {
  const bench = new Bench(1);
  bench.queue.add('busy');
  for (let i = 0; i < 5; i += 1) bench.queue.add('a');
  assert.equal(bench.queue.depth, 1);
  await bench.finish('busy');
  await bench.finish('a');
  assert.deepEqual(bench.started, ['busy', 'a']);
});

test('a key added while it runs runs again afterwards, never beside itself', async () => {
  const bench = new Bench();
  bench.queue.add('a');
  bench.queue.add('a');
  bench.queue.add('a');
  assert.deepEqual(bench.started, ['a']);
  await bench.finish('a');
  assert.deepEqual(bench.started, ['a', 'a']);
  await bench.finish('a');
  assert.deepEqual(bench.started, ['a', 'a']);
});

test('no more keys run at a time than there are workers, in the order they came', async () => {
  const bench = new Bench(2);
  for (const key of ['a', 'b', 'c', 'd']) bench.queue.add(key);
  assert.deepEqual(bench.started, ['a', 'b']);
  await bench.finish('b');
  assert.deepEqual(bench.started, ['a', 'b', 'c']);
});

test('a key comes back after the time its work asked for', async () => {
  const bench = new Bench();
  bench.queue.add('a');
  await bench.finish('a', 500);
  bench.clock.advance(499);
  await turns(3);
  assert.equal(bench.started.length, 1);
  bench.clock.advance(1);
  await turns(3);
  assert.equal(bench.started.length, 2);
});

test('the earliest of several scheduled runs wins', async () => {
  const bench = new Bench();
  bench.queue.addAfter('a', 900);
  bench.queue.addAfter('a', 300);
  bench.queue.addAfter('a', 600);
  bench.clock.advance(300);
  await turns(3);
  assert.deepEqual(bench.started, ['a']);
  await bench.finish('a');
  bench.clock.advance(1_000);
  await turns(3);
  assert.deepEqual(bench.started, ['a']);
});

test('a change runs at once and replaces the scheduled run', async () => {
  const bench = new Bench();
  bench.queue.addAfter('a', 900);
  bench.queue.add('a');
  assert.deepEqual(bench.started, ['a']);
  await bench.finish('a');
  bench.clock.advance(2_000);
  await turns(3);
  assert.deepEqual(bench.started, ['a']);
});

test('a failing key waits twice as long each time up to a bound, and afresh after a success', async () => {
  const bench = new Bench();
  bench.queue.add('a');
  const waits: number[] = [];
  for (let i = 0; i < 6; i += 1) {
    await bench.finish('a', new Error('no'));
    const count = bench.started.length;
    let waited = 0;
    while (bench.started.length === count) {
      bench.clock.advance(100);
      waited += 100;
      await turns(3);
    }
    waits.push(waited);
  }
  assert.deepEqual(waits, [100, 200, 400, 800, 1_000, 1_000]);
  assert.equal(bench.errors.length, 6);
  await bench.finish('a');
  bench.queue.add('a');
  await bench.finish('a', new Error('no'));
  bench.clock.advance(100);
  await turns(3);
  assert.equal(bench.started.length, 9);
});

test('a closed queue starts nothing and waits for running work', async () => {
  const bench = new Bench(1);
  bench.queue.add('a');
  bench.queue.add('b');
  let isClosed = false;
  const closing = bench.queue.close().then(() => {
    isClosed = true;
  });
  await turns(3);
  assert.equal(isClosed, false);
  await bench.finish('a', 100);
  await closing;
  bench.clock.advance(1_000);
  bench.queue.add('c');
  await turns(3);
  assert.deepEqual(bench.started, ['a']);
});

test('a group whose keys hang leaves workers to the others', async () => {
  const bench = new Bench(3, 2);
  for (const key of ['bad/a', 'bad/b', 'bad/c', 'good/a', 'good/b']) bench.queue.add(key);
  assert.deepEqual(bench.started, ['bad/a', 'bad/b', 'good/a']);
  await bench.finish('good/a');
  await bench.finish('good/b');
  assert.deepEqual(bench.started, ['bad/a', 'bad/b', 'good/a', 'good/b']);
  await bench.finish('bad/a');
  assert.equal(bench.started.at(-1), 'bad/c');
  assert.equal(bench.queue.depth, 0);
});

test('a key that keeps adding itself is slowed down, and not dropped', async () => {
  const clock = new ManualClock();
  let runs = 0;
  const work = async (key: string) => {
    runs += 1;
    if (runs < 1_000) queue.add(key);
    return undefined;
  };
  const queue = new WorkQueue({ workersMax: 1, perNamespaceMax: 1 }, clock, work, () => {});
  queue.add('db/main');
  await turns();
  assert.equal(runs, 33);
  clock.advance(100);
  await turns();
  assert.equal(runs, 34);
});

test('while no worker is free, a change goes before a key that is only due, but not for ever', async () => {
  const bench = new Bench(1);
  const seconds = async (count: number): Promise<void> => {
    for (let passed = 0; passed < count; passed += 1) {
      bench.clock.advance(1_000);
      await turns(1);
    }
  };
  bench.queue.add('busy');
  bench.queue.addAfter('due', 1_000);
  await seconds(15);
  bench.queue.add('changed');
  await seconds(1);
  bench.queue.add('later');
  for (const key of ['busy', 'changed', 'due']) await bench.finish(key);
  assert.deepEqual(bench.started, ['busy', 'changed', 'due', 'later']);
});

test('keys that are added first overtake those that wait, in their group too', async () => {
  const bench = new Bench(1);
  for (const key of ['a/1', 'b/1', 'c/1', 'c/2']) bench.queue.add(key);
  bench.queue.addFirst(['c/2', 'd/1']);
  const order = ['a/1', 'c/2', 'd/1', 'b/1', 'c/1'];
  for (const key of order) await bench.finish(key);
  assert.deepEqual(bench.started, order);
});
