import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { prefixEnd, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import type { PrefixCount } from './prefix-usage.ts';
import type { MvccStore } from './store.ts';

const quotasOf = (...prefixes: string[]) =>
  prefixes.map((prefix) => ({ prefix, sizeBytes: 1, mode: 'Enforce' as const }));
const countsOf = ({ usage }: MvccStore): readonly PrefixCount[] => usage?.counts ?? [];

/** Each reading is a step later, so that a scan reads two records at a time. */
class HastyClock extends ManualClock {
  override monotonicMs(): number {
    this.standStill(2);
    return super.monotonicMs();
  }
}

function finishScans(store: MvccStore): void {
  for (const { scan } of countsOf(store)) {
    while (!scan.isComplete) store.advanceScan(scan, new ManualClock());
  }
}

/** Sums up the changes as a watcher gets them, without a scan. */
class Model {
  readonly #live = new Map<string, number>();
  readonly #old: { key: string; bytes: number; revision: number }[] = [];

  apply(machine: StateMachine, request: Parameters<StateMachine['apply']>[0]) {
    const applied = machine.apply(request);
    for (const { type, key: bytes, keyValue, main: revision } of applied.changes) {
      const key = utf8Text(bytes);
      const replaced = (this.#live.get(key) ?? 0) + (type === 1 ? 2 + bytes.length : 0);
      this.#old.push({ key, bytes: replaced, revision });
      if (type === 1) this.#live.delete(key);
      else this.#live.set(key, keyValue.length);
    }
    return applied;
  }

  of(prefix: string, compacted: number): number[] {
    const live = [...this.#live].filter(([key]) => key.startsWith(prefix));
    const old = this.#old.filter((one) => one.key.startsWith(prefix) && one.revision > compacted);
    const used = live.reduce((sum, [, bytes]) => sum + bytes + 64, 0);
    return [live.length, used, old.reduce((sum, { bytes }) => sum + bytes, 0)];
  }
}

const seed = testSeed();

test(`counts are exact whatever happens between the steps of their scans (seed ${seed})`, async () => {
  for (let round = 0; round < rounds(30); round++) {
    const random = seededRandom(seed + round);
    const [machine, model] = [new StateMachine(new MemoryBackend()), new Model()];
    const { store } = machine.state;
    const stems = ['a', 'a/', 'a0', 'b/', 'é', 'z'];
    const keyOf = () => utf8Bytes(`${stems[random.below(6)]}${['', 1, 2][random.below(3)]}`);
    const put = () => ({ key: keyOf(), value: new Uint8Array(random.below(300)) });
    for (let step = 0; step < 150; step++) {
      const kind = random.below(20);
      const [key, ID] = [keyOf(), 1n];
      if (step === 40) store.countPrefixes(quotasOf('é', 'a/', 'b/'));
      else if (kind < 6) model.apply(machine, { put: put() });
      else if (kind < 8) model.apply(machine, { put: { ...put(), lease: ID } });
      else if (kind < 9) model.apply(machine, { leaseGrant: { ID, TTL: 9 } });
      else if (kind < 10) model.apply(machine, { leaseRevoke: { ID } });
      else if (kind < 11) model.apply(machine, { deleteRange: { key, rangeEnd: prefixEnd(key) } });
      else if (kind < 12) {
        // One revision changes the key three times.
        const requestPut = { ...put(), key };
        const success = [{ requestPut }, { requestDeleteRange: { key } }, { requestPut }];
        model.apply(machine, { txn: { success } });
      } else if (kind < 13) {
        const revision = store.currentRevision - random.below(5);
        await model.apply(machine, { compaction: { revision } }).compaction?.done;
      } else {
        const count = countsOf(store)[random.below(3)];
        if (count?.scan.isComplete === false) store.advanceScan(count.scan, new HastyClock());
      }
    }
    finishScans(store);
    assert.deepEqual(
      countsOf(store).map(({ liveKeys, usedBytes, history }) => [
        liveKeys,
        usedBytes,
        history.bytes,
      ]),
      ['a/', 'b/', 'é'].map((prefix) => model.of(prefix, store.compactRevision)),
      `round ${round}`,
    );
  }
});

test('a large deletion is counted again only if its values would come from the disk', () => {
  for (const isDiskBound of [false, true]) {
    const machine = new StateMachine(new MemoryBackend(), { waitsForDisk: () => isDiskBound });
    const [{ store }, model] = [machine.state, new Model()];
    store.countPrefixes(quotasOf('a', 'b'));
    finishScans(store);
    for (let i = 100; i < 400; i++) model.apply(machine, { put: { key: utf8Bytes(`a${i}`) } });
    model.apply(machine, { deleteRange: { key: utf8Bytes('a'), rangeEnd: utf8Bytes('a3') } });
    const [a, b] = countsOf(store) as [PrefixCount, PrefixCount];
    assert.deepEqual([a.scan.isComplete, b.scan.isComplete], [!isDiskBound, true]);
    finishScans(store);
    assert.deepEqual([a.liveKeys, a.usedBytes, a.history.bytes], model.of('a', 0));
  }
});

test('a count that a damaged index takes below zero begins again', () => {
  const machine = new StateMachine(new MemoryBackend());
  const { store } = machine.state;
  const key = utf8Bytes('a/1');
  store.countPrefixes(quotasOf('a/'));
  finishScans(store);
  const [change] = machine.apply({ put: { key, value: new Uint8Array(10) } }).changes;
  const [count] = countsOf(store);
  assert.ok(count !== undefined && change !== undefined);
  const { usedBytes } = count;
  count.count(change, 20, 2_000, 0n);
  assert.equal(count.usedBytes, 0);
  finishScans(store);
  assert.equal(count.usedBytes, usedBytes);
});
