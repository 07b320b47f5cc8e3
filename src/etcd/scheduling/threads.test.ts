import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { silentLog as log } from '../../base/log.ts';
import { limits } from '../config/limits.ts';
import { capacityUnder } from './memory-account.ts';
import { unshared } from './sharing.ts';
import type { Task } from './thread-task.ts';
import type { ThreadSource, Threads } from './threads.ts';

const { bytes, idleMs, silentMs, retryMs, slotsMax } = limits.threads;
const task: Task<number, number> = { name: 'none', begin: () => assert.fail('no thread is real') };

function machine(cores: number, memoryMib?: number) {
  const clock = new ManualClock();
  const started: { reply: (value?: number) => void; exit: () => void }[] = [];
  const source: ThreadSource = {
    cores: () => cores,
    start: (reply) => {
      const { promise, resolve: exit } = Promise.withResolvers<void>();
      started.push({ reply, exit });
      return { send: () => {}, stop: () => promise };
    },
  };
  const capacityBytes = capacityUnder(memoryMib && memoryMib * 2 ** 20);
  const { scheduler, memory } = unshared({ clock, capacityBytes, threads: { source, log } });
  return { threads: scheduler.threads as Threads, memory, clock, source, started };
}

test('the number of threads follows the cores and the memory limit', () => {
  const rows = [
    [1, undefined, 0],
    [1.5, undefined, 0],
    [2, undefined, 1],
    [64, undefined, 3],
    [64, 655, 0],
    [64, 656, 1],
    [64, 1_232, 2],
  ] as const;
  for (const [cores, memoryMib, count] of rows) {
    const { threads, memory } = machine(cores, memoryMib);
    assert.equal(threads.count, 0);
    const slots = Array.from({ length: 100 }, () => threads.slot(task)).filter(Boolean);
    assert.deepEqual(
      [threads.count, slots.length, memory.heldBytes],
      [count, count * slotsMax, count * bytes],
    );
  }
});

test('no thread starts while clients hold half of the account, or after a stop', () => {
  const { threads, memory } = machine(4);
  const hold = memory.hold();
  hold.set(memory.capacityBytes / 2);
  assert.equal(threads.slot(task), undefined);
  hold.set(0);
  threads.stop();
  assert.equal(threads.slot(task), undefined);
});

test('a thread stays for its slots, and leaves no memory or timer once it is idle', async () => {
  const { threads, memory, clock, started } = machine(2);
  const slot = threads.slot(task);
  started[0]?.reply();
  clock.advance(2 * silentMs);
  assert.equal(slot?.isReady, true);
  slot.leave();
  clock.advance(idleMs);
  started[0]?.exit();
  await turns();
  assert.deepEqual([threads.count, memory.heldBytes, clock.timerCount], [0, 0, 0]);
  assert.equal(threads.totals.failures, 0);
});

test('a silent thread is ended, and its slices come back only when it has exited', async () => {
  const { threads, clock, started } = machine(2);
  const slot = threads.slot(task);
  started[0]?.reply();
  const results: unknown[] = [];
  void slot?.run(1).then((result) => results.push(result));
  clock.advance(silentMs);
  started[0]?.reply(2);
  await turns();
  assert.equal(results.length, 0);
  started[0]?.exit();
  await turns();
  assert.deepEqual([results, await slot?.run(3)], [[undefined], undefined]);
});

test('a thread that cannot start is tried again after a pause', (t) => {
  const { threads, clock, source } = machine(2);
  t.mock.method(source, 'start', () => assert.fail('EAGAIN'), { times: 1 });
  assert.deepEqual([threads.slot(task), threads.slot(task)], [undefined, undefined]);
  clock.advance(retryMs);
  assert.ok(threads.slot(task));
});
