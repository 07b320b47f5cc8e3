import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { startMs } from '../../../test/support/operator/operator-fixtures.ts';
import { doing, Passes } from '../../../test/support/operator/reconcile-rows.ts';
import { conditionIn } from '../api/conditions.ts';
import { replaceAnnotation } from '../core/operations/remedy.ts';
import { CopyLimit } from './copy-limit.ts';

const two = { 'main-0': {}, 'main-1': {} };
const learner = { listed: { isLearner: true }, report: false } as const;
const waiting = (reason: string) =>
  ({ ...learner, pod: { isReady: false, container: { state: 'waiting', reason } } }) as const;

/** Clusters that share one limit, each passed over as its platform does it. */
class Fleet {
  readonly clock = new ManualClock(startMs);
  readonly woken: string[] = [];
  readonly #limit: CopyLimit;
  readonly #clusters = new Map<string, Passes>();

  constructor(max: number) {
    this.#limit = new CopyLimit(max, this.clock, (key) => this.woken.push(key));
  }

  /** A cluster that lacks a member, or a whole one that is asked to replace one. */
  add(key: string, isWhole = false): string {
    const passes = new Passes({}, isWhole ? { ...two, 'main-2': {} } : two);
    if (isWhole) passes.annotations = { [replaceAnnotation]: '2' };
    this.#clusters.set(key, passes);
    return this.pass(key);
  }

  pass(key: string, changed: Parameters<Passes['after']>[1] = {}): string {
    const passes = this.#clusters.get(key) as Passes;
    passes.more = { isCopyHeldBack: this.#limit.holdsBack(key) };
    const result = passes.after(0, changed);
    this.#limit.observeStatus(key, result.status);
    if (doing(result).startsWith('add-learner')) return this.#limit.take(key) ? 'adds' : 'too late';
    return conditionIn(result.status, 'Progressing')?.reason ?? '';
  }

  delete(key: string): void {
    this.#limit.observeStatus(key, undefined);
  }
}

const held = 'WaitingForOtherClusters';

test('no more clusters copy than the limit allows, and the next goes when one is done', () => {
  const fleet = new Fleet(2);
  assert.deepEqual(
    ['a', 'b', 'c', 'd'].map((key) => fleet.add(key)),
    ['adds', 'adds', held, held],
  );
  fleet.pass('a', { 'main-2': waiting('ContainerCreating') });
  assert.deepEqual([fleet.pass('c'), fleet.woken], [held, []]);
  fleet.pass('a', { 'main-2': {} });
  assert.deepEqual(fleet.woken, ['c']);
  assert.deepEqual([fleet.add('e'), fleet.pass('d'), fleet.pass('c')], [held, held, 'adds']);
});

test('passes that have both seen a free slot do not both take it', () => {
  const limit = new CopyLimit(1, new ManualClock(), () => {});
  assert.deepEqual([limit.holdsBack('a'), limit.holdsBack('b')], [false, false]);
  assert.deepEqual([limit.take('a'), limit.take('b'), limit.take('a')], [true, false, true]);
});

test('a degraded cluster goes before a whole one that has waited longer', () => {
  const fleet = new Fleet(1);
  assert.deepEqual(
    [fleet.add('a'), fleet.add('whole', true), fleet.add('b')],
    ['adds', held, held],
  );
  fleet.delete('a');
  assert.deepEqual(fleet.woken, ['b']);
});

test('a learner that finds no node gives its slot up after two minutes, any other after ten', () => {
  for (const [reason, minutes] of [
    ['Unschedulable', 2],
    ['ContainerCreating', 10],
  ] as const) {
    const fleet = new Fleet(1);
    fleet.add('a');
    fleet.pass('a', { 'main-2': waiting(reason) });
    fleet.clock.advance(minutes * 60_000 - 1_000);
    assert.equal(fleet.add('b'), held);
    fleet.clock.advance(1_000);
    fleet.pass('a');
    assert.deepEqual([fleet.woken, fleet.pass('b')], [['b'], 'adds'], reason);
  }
});

test('a cluster that is never reconciled again does not keep its slot', () => {
  const fleet = new Fleet(1);
  fleet.add('a');
  fleet.clock.advance(120_000);
  assert.equal(fleet.add('b'), 'adds');
});

test('a wait for other clusters stalls after its deadline, and names the setting', () => {
  const passes = new Passes({}, two);
  passes.more = { isCopyHeldBack: true };
  passes.after(0);
  passes.after(1);
  const stalled = conditionIn(passes.after(601).status, 'Stalled');
  assert.equal(stalled?.status, 'True');
  assert.match(stalled.message, /maxConcurrentCopies/);
});

test('one namespace cannot hold every slot, not even with learners of its own', () => {
  const fleet = new Fleet(4);
  assert.deepEqual(
    ['a/1', 'a/2', 'a/3', 'a/4'].map((key) => fleet.add(key)),
    ['adds', 'adds', 'adds', held],
  );
  fleet.pass('a/4', { 'main-2': waiting('ContainerCreating') });
  assert.deepEqual([fleet.add('b/1'), fleet.add('c/1')], ['adds', held]);
});

test('a free slot goes to the namespace that holds the fewest', () => {
  const fleet = new Fleet(4);
  for (const key of ['a/1', 'a/2', 'b/1', 'b/2', 'a/3', 'b/3']) fleet.add(key);
  fleet.add('c/1', true);
  fleet.delete('a/1');
  assert.deepEqual(fleet.woken, ['c/1']);
});
