import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { seededRandom } from '../../../base/random.ts';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  decodeRangeRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import type { Bucket, ReadTxn } from '../../storage/backend/backend.ts';
import { keyValuesIn } from './entry-run.ts';
import { KeyIndex } from './key-index.ts';
import { keyOf, parseKeyValue } from './key-value.ts';
import { readKeyValue } from './live-version.ts';
import type { RangeQuery } from './store.ts';
import { versionAt } from './version-walk.ts';

const b = utf8Bytes;
const everything: RangeQuery = {
  ...decodeRangeRequest(emptyBytes),
  key: b('\0'),
  rangeEnd: b('\0'),
};

function fill(machine: StateMachine, count: number, keys = 7): void {
  for (let i = 0; i < count; i++) {
    if (i % 5 === 4) machine.apply({ deleteRange: { key: b(`k${i % keys}`) } });
    else machine.apply({ put: { key: b(`k${i % keys}`), value: b(String(i)) } });
  }
}

function historySize(machine: StateMachine): number {
  return machine.state.backend.read((txn) => txn.count('history', emptyBytes, undefined));
}

void test('an old version of a key is found in a logarithmic number of reads', () => {
  const machine = new StateMachine(new MemoryBackend());
  const versions = 3_000;
  for (let i = 0; i < versions; i++) machine.apply({ put: { key: b('k'), value: b(String(i)) } });
  const { backend, store } = machine.state;
  const random = seededRandom(1);
  const record = backend.read((txn) => new KeyIndex(txn).get(txn, b('k'))) as Uint8Array;
  let most = 0;
  for (let i = 0; i < 500; i++) {
    const revision = 2 + random.below(versions);
    let reads = 0;
    backend.read((txn) => {
      const counting: ReadTxn = {
        get: (bucket, key) => {
          reads++;
          return txn.get(bucket, key);
        },
        find: (bucket, key, place) => place.owned(counting.get(bucket, key)),
        range: (bucket, from, to) => txn.range(bucket, from, to),
        count: (bucket, from, to) => txn.count(bucket, from, to),
      };
      assert.equal(versionAt(counting, record, revision)?.main, revision);
    });
    most = Math.max(most, reads);
    const [keyValue] = keyValuesIn(store.range({ ...everything, revision }).chunks);
    assert.equal(utf8Text(parseKeyValue(keyValue as Uint8Array).value), String(revision - 2));
  }
  assert.ok(most <= 2 * Math.ceil(Math.log2(versions)), `${most} reads`);
  assert.ok(record.length < 80, `index record of ${record.length} bytes`);
});

void test('compaction refuses older reads at once and deletes in the background', async () => {
  const machine = new StateMachine(new MemoryBackend());
  fill(machine, 1_000);
  const before = historySize(machine);
  const atRevision = machine.state.store.range({ ...everything, revision: 900 });
  const applied = machine.apply({ compaction: { revision: 900 } });
  assert.throws(() => machine.state.store.range({ ...everything, revision: 899 }), /compacted/);
  assert.equal(historySize(machine), before, 'nothing is deleted within the call');
  await applied.compaction?.done;
  assert.ok(historySize(machine) < 120);
  const after = machine.state.store.range({ ...everything, revision: 900 });
  assert.deepEqual(
    keyValuesIn(after.chunks).map(utf8Text),
    keyValuesIn(atRevision.chunks).map(utf8Text),
  );
});

void test('compactions that wait behind a running one are done in one pass', async () => {
  let passes = 0;
  const compactionMeter = { paused: () => {}, ended: () => void passes++ };
  const machine = new StateMachine(new MemoryBackend(), {
    compactionMeter,
    clock: new ManualClock(),
  });
  const whole = new StateMachine(new MemoryBackend());
  fill(machine, 300);
  fill(whole, 300);
  await whole.apply({ compaction: { revision: 250 } }).compaction?.done;
  const revisions = [50, 100, 150, 200, 250];
  const jobs = revisions.map((revision) => machine.apply({ compaction: { revision } }).compaction);
  for (const job of jobs) await job?.done;
  assert.deepEqual([passes, historySize(machine)], [2, historySize(whole)]);
});

void test('the hash of a store without live keys does not depend on how far a compaction is', async () => {
  const machine = new StateMachine(new MemoryBackend());
  const { store } = machine.state;
  for (const value of ['1', '2', '3']) machine.apply({ put: { key: b('a'), value: b(value) } });
  const resume = store.pauseCompaction();
  const { compaction } = machine.apply({ compaction: { revision: 4 } });
  machine.apply({ deleteRange: { key: b('a') } });
  const before = await store.hashKv(0);
  resume();
  await compaction?.done;
  assert.deepEqual(await store.hashKv(0), before);
});

void test('a compaction keeps a version whose key a damaged index has lost', async () => {
  const machine = new StateMachine(new MemoryBackend());
  for (const key of ['a', 'b', 'c']) machine.apply({ put: { key: b(key), value: b('v') } });
  await machine.apply({ compaction: { revision: 3 } }).compaction?.done;
  machine.state.backend.write((txn) => txn.delete('index', b('a')));
  await machine.apply({ compaction: { revision: 4 } }).compaction?.done;
  assert.equal(historySize(machine), 3);
});

void test('a compaction that a crash interrupts is finished by the next start', async () => {
  const machine = new StateMachine(new MemoryBackend());
  const whole = new StateMachine(new MemoryBackend());
  fill(machine, 1_500);
  fill(whole, 1_500);
  await whole.apply({ compaction: { revision: 1_300 } }).compaction?.done;
  const resume = machine.state.store.pauseCompaction();
  machine.apply({ compaction: { revision: 1_300 } });
  const all = historySize(machine);
  resume();
  while (historySize(machine) === all) await Promise.resolve();
  const crashed = (machine.state.backend as MemoryBackend).afterKill();
  await machine.state.store.stop();
  const restarted = new StateMachine(crashed);
  assert.ok(historySize(restarted) > historySize(whole));
  assert.equal(restarted.state.store.compactRevision, 1_300);
  await restarted.state.store.resumeCompaction();
  assert.equal(historySize(restarted), historySize(whole));
  assert.equal(restarted.state.store.resumeCompaction(), undefined);
  const hashes = [restarted, whole].map((each) => each.state.store.hashKv(0));
  const [one, two] = await Promise.all(hashes);
  assert.deepEqual(one, two);
});

void test('a compaction deletes in revision order, and a crash after any step leaves no rest', async () => {
  const crashes: MemoryBackend[] = [];
  let onRest = (): void => {};
  const compactionBatch = { recordsMax: 7, sleepMs: 10, sleep: async () => onRest() };
  const machine = new StateMachine(new MemoryBackend(), { compactionBatch });
  fill(machine, 300);
  const backend = machine.state.backend as MemoryBackend;
  const entriesOf = ({ latest }: MemoryBackend, bucket: Bucket): string[] =>
    [...latest.range(bucket, b(''), undefined)].map(([key]) => Buffer.from(key).toString('hex'));
  let before = entriesOf(backend, 'history');
  const deleted: string[] = [];
  onRest = () => {
    const now = entriesOf(backend, 'history');
    deleted.push(...before.filter((key) => !now.includes(key)));
    before = now;
    crashes.push(backend.afterKill());
  };
  await machine.apply({ compaction: { revision: 280 } }).compaction?.done;
  assert.ok(crashes.length > 30);
  assert.deepEqual(deleted, deleted.toSorted());
  for (const crashed of crashes) {
    await new StateMachine(crashed).state.store.resumeCompaction();
    for (const bucket of ['history', 'index', 'graves'] as const) {
      assert.deepEqual(entriesOf(crashed, bucket), entriesOf(backend, bucket));
    }
  }
});

void test('while paused nothing is deleted; a stopped store ends its work early', async () => {
  const machine = new StateMachine(new MemoryBackend());
  fill(machine, 500);
  const resume = machine.state.store.pauseCompaction();
  const { compaction } = machine.apply({ compaction: { revision: 400 } });
  const before = historySize(machine);
  for (let i = 0; i < 50; i++) await Promise.resolve();
  assert.equal(historySize(machine), before);
  await machine.state.store.stop();
  await compaction?.done;
  assert.equal(historySize(machine), before);
  resume();
});

void test('a compaction rests while clients write, and a stopped store does not wait for it', async () => {
  const clock = new ManualClock();
  const machine = new StateMachine(new MemoryBackend(), { clock });
  fill(machine, 1_500);
  const resume = machine.state.store.pauseCompaction();
  const { compaction } = machine.apply({ compaction: { revision: 1_400 } });
  await turns();
  machine.apply({ put: { key: b('k0'), value: b('') } });
  resume();
  const before = historySize(machine);
  await turns();
  assert.equal(clock.timerCount, 1);
  assert.equal(historySize(machine), before);
  // It rests before each step that looks for records, and before the first deletions.
  for (let rests = 0; rests < 20 && historySize(machine) === before; rests += 1) {
    assert.equal(clock.timerCount, 1);
    clock.advance(1);
    await turns();
  }
  assert.ok(historySize(machine) < before, 'a step was done');
  assert.equal(clock.timerCount, 1, 'and it rests again');
  await machine.state.store.stop();
  await compaction?.done;
  assert.equal(clock.timerCount, 0);
});

void test('a compaction does not rest while clients write faster than it works', async () => {
  const yieldToLoop = async (): Promise<void> => fill(machine, 150);
  // This clock never ends a rest.
  const clock = new ManualClock();
  const machine: StateMachine = new StateMachine(new MemoryBackend(), { clock, yieldToLoop });
  fill(machine, 1_500);
  let isDone = false;
  const { compaction } = machine.apply({ compaction: { revision: 1_400 } });
  void compaction?.done.then(() => (isDone = true));
  await turns();
  assert.ok(isDone);
});

void test('HashKV hashes the state at its start while keys change', async () => {
  const machine = new StateMachine(new MemoryBackend());
  fill(machine, 1_200);
  const expected = await machine.state.store.hashKv(0);
  const asked = machine.state.store.hashKv(0);
  await Promise.resolve();
  fill(machine, 30);
  await machine.apply({ compaction: { revision: 1_210 } }).compaction?.done;
  assert.deepEqual(await asked, expected);
});

void test('a canceled HashKV stops', async () => {
  const machine = new StateMachine(new MemoryBackend());
  fill(machine, 1_200);
  const leaving = new AbortController();
  const asked = machine.state.store.hashKv(0, leaving.signal);
  leaving.abort();
  await assert.rejects(asked, { name: 'Canceled' });
});

void test('a change’s previous value is the one from before its transaction', () => {
  const machine = new StateMachine(new MemoryBackend());
  const put = (value: string) => ({ requestPut: { key: b('k'), value: b(value) } });
  const gone = { requestDeleteRange: { key: b('a'), rangeEnd: b('\0') } };
  const { store } = machine.state;
  const replaced = (success: readonly object[]): (string | undefined)[] =>
    machine.apply({ txn: { success } }).changes.map((change) => {
      const previous = store.previousKeyValue(change);
      return previous === undefined ? undefined : utf8Text(parseKeyValue(previous).value);
    });
  assert.deepEqual(replaced([put('1'), gone]), [undefined, undefined]);
  assert.deepEqual(replaced([put('2')]), [undefined]);
  // A recreated key has no previous value.
  assert.deepEqual(replaced([gone, put('3'), gone]), ['2', undefined, '2']);
  machine.apply({ put: { key: b('k'), value: b('4') } });
  assert.deepEqual(replaced([put('5'), gone]), ['4', '4']);
});

void test('a compacted store counts and lists only live keys', async () => {
  const machine = new StateMachine(new MemoryBackend());
  fill(machine, 333, 50);
  const { store } = machine.state;
  const check = (): void => {
    const all = store.range(everything);
    const { count } = all;
    const kvs = keyValuesIn(all.chunks);
    assert.equal(count, kvs.length);
    assert.equal(store.range({ ...everything, countOnly: true }).count, kvs.length);
    const limited = store.range({ ...everything, limit: 3 });
    assert.equal(limited.count, kvs.length);
    assert.equal(limited.more, true);
    const keysOnly = store.range({ ...everything, keysOnly: true });
    const names = kvs.map((keyValue) => utf8Text(keyOf(keyValue)));
    assert.deepEqual(
      keyValuesIn(keysOnly.chunks).map((keyValue) => utf8Text(keyOf(keyValue))),
      names,
    );
  };
  check();
  const [first] = keyValuesIn(store.range(everything).chunks);
  machine.apply({ deleteRange: { key: keyOf(first as Uint8Array) } });
  await machine.apply({ compaction: { revision: store.currentRevision } }).compaction?.done;
  check();
  assert.equal(
    machine.state.backend.read((txn) => txn.count('index', emptyBytes, undefined)),
    store.range(everything).count + 1,
    'one deletion was at the compacted revision itself and stays until the next compaction',
  );
});

void test('a compaction sleeps after the configured number of records', async () => {
  let rests = 0;
  const sleep = async (): Promise<void> => void (rests += 1);
  const compactionBatch = { recordsMax: 150, sleepMs: 10, sleep };
  const machine = new StateMachine(new MemoryBackend(), { compactionBatch });
  fill(machine, 1_000);
  await machine.apply({ compaction: { revision: 901 } }).compaction?.done;
  assert.equal(rests, 5);
});

void test('a change gives the stored bytes after later writes of any size have reused the scratch', () => {
  const machine = new StateMachine(new MemoryBackend());
  const sizes = [10, 0, 600, 10, 100_000, 3_000_000, 10, 600];
  const changes = sizes.flatMap((size, at) => {
    return machine.apply({ put: { key: b(`k${at % 3}`), value: Buffer.alloc(size, at) } }).changes;
  });
  machine.apply({ deleteRange: { key: b('k'), rangeEnd: b('l') } });
  assert.equal(changes.length, sizes.length);
  for (const [at, { main, sub, keyValue, isCreate }] of changes.entries()) {
    const stored = machine.state.backend.read((txn) => readKeyValue(txn, main, sub));
    assert.equal(Buffer.compare(keyValue, stored), 0);
    const { value, version } = parseKeyValue(stored);
    assert.ok(Buffer.alloc(sizes[at] as number, at).equals(value));
    assert.deepEqual([version, isCreate], [1 + Math.floor(at / 3), at < 3]);
  }
});

void test('a read of changes ends before a revision that is too large, with no part of it', () => {
  const machine = new StateMachine(new MemoryBackend());
  for (const keys of [['a', 'b'], ['c', 'd', 'e'], ['f']]) {
    machine.apply({ txn: { success: keys.map((key) => ({ requestPut: { key: b(key) } })) } });
  }
  const read = (from: number, revisionMax: number): string => {
    const { changes, nextRevision } = machine.state.store.changes(from, 100, Infinity, revisionMax);
    return `[${changes.map(({ main }) => main).join()}] then ${nextRevision}`;
  };
  assert.equal(read(2, 2), '[2,2] then 3');
  assert.equal(read(3, 2), '[] then 3');
  assert.equal(read(2, 3), '[2,2,3,3,3,4] then 5');
});

void test('the number of keys follows the writes after it was first counted', () => {
  const machine = new StateMachine(new MemoryBackend());
  const { store } = machine.state;
  assert.equal(store.keyCount, 0);
  for (const key of ['a', 'b', 'c', 'a']) machine.apply({ put: { key: b(key) } });
  assert.equal(store.keyCount, 3);
  machine.apply({ deleteRange: { key: b('a'), rangeEnd: b('c') } });
  assert.equal(store.keyCount, 1);
});

void test('as in etcd, an unknown operator holds and an unknown target compares as equal', () => {
  const machine = new StateMachine(new MemoryBackend());
  const put = { key: b('k') };
  machine.apply({ put });
  const holds = (target: number, result: number): boolean => {
    const compare = [{ key: put.key, target, result, version: 77 }];
    return machine.apply({ txn: { compare, success: [{ requestPut: put }] } }).changes.length > 0;
  };
  const { EQUAL, NOT_EQUAL, LESS, GREATER } = Compare_CompareResult;
  assert.equal(holds(Compare_CompareTarget.VERSION, 9), true);
  assert.deepEqual(
    [EQUAL, NOT_EQUAL, LESS, GREATER].filter((result) => holds(9, result)),
    [EQUAL],
  );
});
