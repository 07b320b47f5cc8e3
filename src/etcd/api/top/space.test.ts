import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { utf8Bytes as b } from '../../../base/bytes.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import type { SpaceReport } from '../../../proto/generated/etcdtspb.ts';
import { Space } from './space.ts';

/** 1,500 small prefixes, one that is large by its many keys, and a key with 1,200 versions. */
class Store {
  readonly clock = new ManualClock();
  readonly machine = new StateMachine(new MemoryBackend());
  readonly space = new Space({
    store: () => this.machine.state.store,
    clock: this.clock,
    yieldToLoop,
  });

  constructor() {
    for (let i = 0; i < 1_200; i++) this.put('/0/counter');
    this.put(...Array.from({ length: 1_500 }, (_, i) => `/app${i}/k`));
    this.put(...Array.from({ length: 900 }, (_, i) => `/big/${i}/k`), 'plain');
  }

  put(...keys: string[]): void {
    const success = keys.map((key) => ({
      requestPut: { key: b(key), value: new Uint8Array(key === '/0/counter' ? 1 : 100) },
    }));
    this.machine.apply({ txn: { success } });
  }

  ask(prefix = '', fresh = false) {
    return this.space.report({ prefix: b(prefix), depth: 0, fresh });
  }

  async scan(prefix = ''): Promise<SpaceReport> {
    for (let answer = this.ask(prefix, true); ; answer = this.ask(prefix)) {
      if (answer.isScanning !== true) return answer.report as SpaceReport;
      this.clock.advance(1);
      await turns(1);
    }
  }
}

test('the large prefix is named among thousands, with exact sums and its history apart', async () => {
  const store = new Store();
  store.machine.apply({ deleteRange: { key: b('/big/7/k') } });
  const { total, prefixes, keys } = await store.scan();
  assert.deepEqual([total?.liveKeys, total?.historyVersions], [2_401, 1_201]);
  assert.deepEqual(
    prefixes.slice(0, 2).map((row) => `${row.name} ${row.liveKeys} ${row.historyVersions}`),
    ['/big/ 899 2', '/0/ 1 1199'],
  );
  assert.deepEqual([keys[0]?.name, keys.length, prefixes.length], ['/0/counter', 100, 100]);
  assert.deepEqual((await store.scan('/big/')).total, { ...prefixes[0], name: '' });
  // The key and the value, and 12 bytes of lengths, revisions and the version.
  assert.equal((await store.scan('pl')).prefixes[0]?.liveBytes, 5 + 100 + 12);
});

test('a scan goes on through a compaction and a new store, in the middle of a key’s history', async () => {
  const store = new Store();
  store.ask();
  await turns(2);
  assert.deepEqual(store.ask(), { isScanning: true, scannedKeys: 0 });
  const old = store.machine.state.store;
  store.machine.apply({ compaction: { revision: old.currentRevision } });
  await old.stop();
  await store.machine.restart();
  const { total } = await store.scan();
  assert.deepEqual([total?.liveKeys, total?.historyVersions], [2_402, 999]);
  assert.equal((await store.scan()).total?.historyVersions, 0);
});

test('a scan rests while clients write, ends when it is not asked for, and is not repeated in vain', async () => {
  const store = new Store();
  store.ask();
  await turns(1);
  store.put('a');
  await turns();
  assert.deepEqual([store.ask().isScanning, store.clock.timerCount], [true, 1]);
  store.clock.advance(61_000);
  await turns();
  assert.equal(store.ask().report, undefined);
  await store.scan();
  assert.equal(store.ask('', true).isScanning, false);
  store.put('b');
  assert.equal(store.ask().isScanning, false);
  store.clock.advance(10_000);
  assert.equal(store.ask().isScanning, true);
  for (let i = 0; i < 7; i++) store.ask(String(i));
  assert.throws(() => store.ask('ninth'), /too many requests/);
  assert.throws(() => store.ask('x'.repeat(513)), /at most 512 bytes/);
});
