import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { MemoryDisk } from '../../../test/support/storage/memory-disk.ts';
import { silentLog } from '../../base/log.ts';
import type { WalkFinding } from '../storage/backend/checksums/damage.ts';
import type { ReplaceableBackend, WalkOptions } from '../storage/backend/replaceable-backend.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { systemMachine } from './machine.ts';
import { StoreChecker } from './store-checker.ts';
import { StoreDamage } from './store-damage.ts';

const dayMs = 86_400_000;
const wrongSum: WalkFinding = { finding: 'a sum is wrong', totalOf: 'index' };
type Walk = (options: WalkOptions, clock: ManualClock) => Promise<void> | void;

/** Each walk of the store is the next of `walks`, and later ones find nothing. */
async function started(walks: Walk[], disk = new MemoryDisk(), freeBytes = 2 ** 40) {
  const [clock, damage, dir] = [new ManualClock(0), new StoreDamage(), new DataDir('/d', '')];
  await disk.makeDir('/d/member');
  const facts = { walks: 0, hasStarted: false, sizeBytes: 0 };
  const backend = {
    hasChecksums: true,
    sizeBytes: () => facts.sizeBytes,
    fence: () => {},
    walk: async (options: WalkOptions) => await walks[facts.walks++]?.(options, clock),
  } as unknown as ReplaceableBackend;
  const checker = new StoreChecker({
    ...systemMachine,
    stores: { ...systemMachine.stores, freeBytes: async () => freeBytes },
    clock,
    disk,
    dir,
    damage,
    log: silentLog,
    storeCheckMs: dayMs,
    hasOtherVoters: () => false,
    forgetLists: () => {},
  });
  void checker.start(backend).then(() => (facts.hasStarted = true));
  const pass = async (ms: number): Promise<void> => {
    await turns();
    clock.advance(ms);
    await turns();
  };
  await pass(0);
  return { checker, damage, facts, pass, disk };
}

const lasting =
  (ms: number): Walk =>
  (_, clock) =>
    clock.after(ms);
const finding =
  (it: WalkFinding): Walk =>
  ({ found }) =>
    found(it);

test('a start waits for its walk up to two seconds, and the walk repeats daily', async () => {
  const { facts, pass } = await started([lasting(5_000)]);
  await pass(1_999);
  assert.equal(facts.hasStarted, false);
  await pass(1);
  assert.equal(facts.hasStarted, true);
  await pass(3_000);
  await pass(dayMs - 1);
  assert.equal(facts.walks, 1);
  await pass(1);
  assert.equal(facts.walks, 2);
});

test('each crash before the end of the walk doubles the wait, and a whole walk ends that', async () => {
  const disk = new MemoryDisk();
  for (const waitMs of [2_000, 4_000, 8_000, 2_000]) {
    const { facts, pass } = await started([lasting(20_000)], disk);
    await pass(waitMs - 1);
    assert.equal(facts.hasStarted, false);
    await pass(1);
    assert.equal(facts.hasStarted, true);
    if (waitMs === 8_000) await pass(12_000);
  }
});

test('a start with a recorded finding reports it at once, and waits for the whole walk', async () => {
  const { disk } = await started([finding({ finding: 'a page is wrong' })]);
  const { facts, damage, pass } = await started([lasting(60_000)], disk);
  await pass(59_999);
  assert.deepEqual([facts.hasStarted, damage.finding], [false, 'a page is wrong']);
  await pass(1);
  assert.deepEqual([facts.hasStarted, damage.finding], [true, undefined]);
});

test('a wrong sum is a finding only if a second walk finds it too', async () => {
  const once = await started([finding(wrongSum)]);
  assert.deepEqual([once.facts.walks, once.damage.finding], [2, undefined]);
  const twice = await started([finding(wrongSum), finding(wrongSum)]);
  assert.equal(twice.damage.finding, wrongSum.finding);
});

test('a walk that ends with an I/O error neither makes nor clears a finding', async () => {
  const failing: Walk = () => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' }));
  const { checker, damage, facts, pass } = await started([failing, failing, failing]);
  assert.deepEqual([facts.hasStarted, damage.finding], [true, undefined]);
  await pass(600_000);
  assert.equal(facts.walks, 2, 'it is tried again sooner');
  checker.found('a record is wrong');
  await pass(0);
  assert.deepEqual([facts.walks, damage.finding], [3, 'a record is wrong']);
});

test('a walk does not clear what a read has found since it began', async () => {
  const { checker, damage, pass } = await started([lasting(1_000), lasting(1_000)]);
  checker.found('a record is wrong');
  await pass(1_000);
  assert.equal(damage.finding, 'a record is wrong');
  await pass(1_000);
  assert.equal(damage.finding, undefined);
});

test('failing reads start a walk at most every ten seconds', async () => {
  const { checker, facts, pass } = await started([]);
  for (let second = 0; second < 25; second++) {
    checker.suspect();
    await pass(1_000);
  }
  assert.equal(facts.walks, 1 + 3);
});

test('a walk gives up when the store has grown by more than the room that is left', async () => {
  let ending: unknown;
  const growing: Walk = async ({ pause }, clock) => {
    await clock.after(1_000);
    await pause().catch((error: unknown) => (ending = error));
  };
  const { facts, pass } = await started([growing], undefined, 1_000);
  facts.sizeBytes = 2_000;
  await pass(1_000);
  assert.match(String(ending), /no room/);
});
