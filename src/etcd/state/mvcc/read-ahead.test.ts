import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/support/manual-clock.ts';
import { requestEntry, StateMachine } from '../../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { InternalRaftRequestInit } from '../../../proto/generated/etcdserverpb.ts';
import type {
  Bucket,
  LoadedRange,
  PinnedRead,
  RangeToLoad,
  ReadTxn,
} from '../../storage/backend/backend.ts';
import { countPartially } from '../../storage/backend/backend.ts';
import type { Change } from './change.ts';
import type { RangeQuery } from './read-point.ts';
import type { RangeResult } from './read-view.ts';
import { mainOf } from './revision.ts';

const b = utf8Bytes;

/** Records prefetches, and reads of data that was not prefetched. */
class SlowBackend extends MemoryBackend {
  isSlow = false;
  readonly loaded = new Set<string>();
  readonly missed: string[] = [];
  /** The index entries that were counted without a prefetch. */
  countedCold = 0;

  override async load(bucket?: Bucket, keys: readonly Uint8Array[] = []): Promise<void> {
    await Promise.resolve();
    for (const key of keys) this.loaded.add(nameOf(bucket, key));
  }

  override async loadRange(bucket: Bucket, range: RangeToLoad): Promise<LoadedRange> {
    const loaded = await super.loadRange(bucket, range);
    const limit = loaded.entries;
    for (const [key] of this.latest.range(bucket, range.from, range.to, { limit })) {
      this.loaded.add(nameOf(bucket, key));
    }
    return loaded;
  }

  override read<T>(fn: (txn: ReadTxn) => T): T {
    return super.read((txn) => fn(this.#watched(txn)));
  }

  override pin(): PinnedRead {
    const pin = super.pin();
    return { ...this.#watched(pin), close: () => pin.close() };
  }

  #watched(txn: ReadTxn): ReadTxn {
    const get: ReadTxn['get'] = (bucket, key) => {
      const value = txn.get(bucket, key);
      const name = nameOf(bucket, key);
      if (this.isSlow && value !== undefined && !this.loaded.has(name)) this.missed.push(name);
      return value;
    };
    return {
      get,
      find: (bucket, key, place) => place.owned(get(bucket, key)),
      range: txn.range.bind(txn),
      count: txn.count.bind(txn),
      countSome: (bucket, from, to, about) => {
        const counted = countPartially(txn, bucket, from, to, about);
        for (const [key] of txn.range(bucket, from, counted.next ?? to)) {
          if (!this.loaded.has(nameOf(bucket, key))) this.countedCold += 1;
        }
        return counted;
      },
    };
  }
}

function nameOf(bucket: Bucket | undefined, key: Uint8Array): string {
  return `${bucket} ${bucket === 'history' ? mainOf(key) : utf8Text(key)}`;
}

function shown({ chunks, ...rest }: RangeResult): unknown {
  return { ...rest, entries: Buffer.concat(chunks).toString('hex') };
}

const point: RangeQuery = {
  key: b('k07'),
  rangeEnd: emptyBytes,
  limit: 0,
  revision: 0,
  sortOrder: 0,
  sortTarget: 0,
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};

function filled(keys = 100): { machine: StateMachine; backend: SlowBackend } {
  const backend = new SlowBackend();
  const machine = new StateMachine(backend, { waitsForDisk: () => backend.isSlow });
  for (let i = 0; i < keys; i += 1) {
    const key = b(`k${String(i).padStart(2, '0')}`);
    machine.apply({ put: { key, value: b(`v${i}`) } });
  }
  backend.isSlow = true;
  return { machine, backend };
}

test('a disk-bound store prefetches keys and lists', async () => {
  const { machine, backend } = filled();
  const { store } = machine.state;
  const list = { ...point, rangeEnd: b('k73') };
  backend.isSlow = false;
  const quick = [store.range(point), store.range({ ...point, key: b('none') }), store.range(list)];
  assert.equal(quick[2]?.length, 66);
  assert.deepEqual(backend.loaded.size, 0);
  backend.isSlow = true;
  const other = new StateMachine(backend, { waitsForDisk: () => true }).state.store;
  backend.missed.length = 0;
  const slow = [point, { ...point, key: b('none') }, list].map((query) =>
    other.rangeInSlices(query),
  );
  assert.deepEqual((await Promise.all(slow)).map(shown), quick.map(shown));
  assert.deepEqual(backend.missed, []);
});

test('the index is prefetched before keys are counted', async () => {
  for (const query of [{ countOnly: true }, { limit: 1 }, { limit: 100 }]) {
    const { machine, backend } = filled(1_000);
    const list = { ...point, key: b('k'), rangeEnd: b('l'), ...query };
    assert.equal((await machine.state.store.rangeInSlices(list)).count, 1_000);
    assert.equal(backend.countedCold, 0);
  }
});

test('the pages of a list do not each prefetch the index of all that follows', async () => {
  const { machine, backend } = filled(1_500);
  const keys = backend.read((txn) => [...txn.range('index', emptyBytes, undefined)]);
  for (let at = 0; at < 1_000; at += 100) {
    const page = { ...point, key: keys[at]?.[0] ?? emptyBytes, rangeEnd: b('l'), limit: 100 };
    assert.equal((await machine.state.store.rangeInSlices(page)).count, keys.length - at);
    // Only the first page counts the keys up to the last one.
    assert.equal(backend.loaded.has('index k999'), at === 0, `at ${at}`);
    backend.loaded.clear();
  }
});

test('hashes, compactions and watchers have the history loaded before they read it', async () => {
  const { machine, backend } = filled();
  const { store } = machine.state;
  const loads = async (run: () => Promise<unknown> | undefined): Promise<boolean[]> => {
    backend.loaded.clear();
    await run();
    return ['history 2', 'history 90', 'index k80'].map((name) => backend.loaded.has(name));
  };
  assert.deepEqual(await loads(() => store.hashKv(0)), [true, true, true]);
  assert.deepEqual(await loads(() => store.changesAhead(2)), [true, true, false]);
  const compact = (revision: number) =>
    machine.apply({ compaction: { revision } }).compaction?.done;
  assert.deepEqual(await loads(() => compact(95)), [true, true, false]);
  // The second hash has to ask the index which of the older records still count.
  assert.deepEqual(await loads(() => compact(96)), [true, true, true]);
});

test('a list prefetches more while the disk is fast, and no values for keys only', async () => {
  const prefetches = async (loadMs: number, keysOnly: boolean): Promise<number[]> => {
    const { backend } = filled();
    const clock = new ManualClock();
    const sizes: number[] = [];
    backend.load = async (bucket?: Bucket, keys?: readonly Uint8Array[]) => {
      clock.advance(loadMs);
      if (bucket === 'history' && keys?.length) sizes.push(keys.length);
    };
    const { store } = new StateMachine(backend, { clock, waitsForDisk: () => true }).state;
    assert.equal((await store.rangeInSlices({ ...point, rangeEnd: b('l'), keysOnly })).length, 93);
    return sizes;
  };
  assert.deepEqual(await prefetches(0, false), [16, 16, 32, 29]);
  assert.deepEqual(await prefetches(100, false), [16, 16, 16, 16, 16, 13]);
  assert.deepEqual(await prefetches(0, true), []);
});

test('previous values are prefetched once a watcher has asked for one', async () => {
  const { machine, backend } = filled();
  const put = { put: { key: b('k07'), value: b('new') } };
  const loads = async (): Promise<boolean> => {
    backend.loaded.clear();
    await machine.applier.readAhead([requestEntry(200, 1n, put)]);
    return backend.loaded.has('history 9');
  };
  assert.equal(await loads(), false);
  const [change] = machine.apply({ put: { key: b('k08') } }).changes;
  machine.state.store.previousKeyValue(change as Change);
  assert.equal(await loads(), true);
});

test('the keys of entries are prefetched before they are applied', async () => {
  const { machine, backend } = filled();
  const loads = async (request: InternalRaftRequestInit): Promise<string> => {
    backend.loaded.clear();
    await machine.applier.readAhead([requestEntry(200, 1n, request)]);
    return [...backend.loaded].sort().join(', ');
  };
  const key = b('k07');
  const op = { requestPut: { key: b('k08'), prevKv: true } };
  const failure = [{ requestRange: { key: b('k09') } }, { requestTxn: { success: [op] } }];
  assert.equal(await loads({ put: { key } }), 'index k07');
  assert.equal(await loads({ put: { key, prevKv: true } }), 'history 9, index k07');
  assert.equal(await loads({ deleteRange: { key } }), 'index k07');
  assert.equal(
    await loads({
      txn: { compare: [{ key, target: 2 }], success: [{ requestPut: { key } }], failure },
    }),
    'history 10, history 11, index k07, index k08, index k09',
  );
  backend.isSlow = false;
  machine.apply({ leaseGrant: { ID: 5n, TTL: 60 } });
  machine.apply({ put: { key, lease: 5n } });
  backend.isSlow = true;
  assert.match(await loads({ leaseRevoke: { ID: 5n } }), /index k07, lease_keys/);
  backend.isSlow = false;
  assert.equal(machine.applier.readAhead([]), undefined);
});
