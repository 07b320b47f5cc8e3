import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { type Log, silentLog } from '../../../base/log.ts';
import type { StoreHash } from '../../../base/store-hashes.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { ComparisonSettings } from '../../config/config.ts';
import type { HashKvAnswer } from '../../state/mvcc/store.ts';
import type { ComparisonRecord } from '../../storage/data-dir/comparison-record.ts';
import { ComparisonMonitor } from './comparison-monitor.ts';

const hour = 60;
const day = 24 * hour;

type Fake = Partial<HashKvAnswer> & {
  readonly isGoEtcd?: boolean;
  readonly isLearner?: boolean;
  readonly isDown?: boolean;
  /** The hash that it has kept of the last compaction. */
  readonly kept?: number;
  readonly takesMinutes?: number;
};

/** Member 1, whose monitor runs, and its peers. A sound store has the hash 7 at revision 50. */
class Scene {
  readonly clock = new ManualClock();
  readonly alarms: bigint[] = [];
  readonly errors: string[] = [];
  readonly members: Map<bigint, Fake>;
  /** When member 1 began to read its store, in minutes. */
  readonly hashedAt: number[] = [];
  keptAsked = 0;
  leads = true;
  storeBytes = 0;
  compaction: StoreHash | undefined;
  stored: ComparisonRecord = { equalAtMs: 0, differing: [] };
  monitor!: ComparisonMonitor;
  #stopping = new AbortController();
  readonly #settings: ComparisonSettings;

  constructor(fakes: readonly Fake[], settings: Partial<ComparisonSettings> = {}) {
    this.members = new Map(fakes.map((fake, at) => [BigInt(at + 1), fake]));
    const usual = { intervalMs: day * 60_000, checkMs: 60_000 };
    this.#settings = { ...usual, isPeriodic: true, followsCompactions: true, ...settings };
    this.restart();
  }

  get differing(): readonly bigint[] {
    return this.monitor.record.differing;
  }

  restart(): void {
    this.#stopping.abort();
    this.#stopping = new AbortController();
    const log: Log = { ...silentLog, error: (message) => void this.errors.push(message) };
    const all = () => [...this.members].map(([id, fake]) => ({ id, ...fake }));
    const reached = () => all().filter(({ id, isDown }) => id !== 1n && !isDown);
    this.monitor = new ComparisonMonitor({
      ...{ memberId: 1n, clock: this.clock, log, requestTimeoutMs: 7_000 },
      ...{ stopping: this.#stopping.signal, settings: this.#settings },
      members: () => all().map(({ id, isLearner = false }) => ({ id, isLearner })),
      reachPeers: async () =>
        reached().map(({ id, isGoEtcd = false }) => {
          return { id, isGoEtcd, hash: (revision, signal) => this.#hash(id, revision, signal) };
        }),
      store: () => ({ currentRevision: 50, compactRevision: this.compaction?.hashRevision ?? -1 }),
      storeBytes: () => this.storeBytes,
      hash: (revision, signal) => {
        this.hashedAt.push(Math.floor(this.clock.monotonicMs() / 60_000));
        return this.#hash(1n, revision, signal);
      },
      isLeader: () => this.leads,
      lastCompaction: () => this.compaction,
      hasAlarm: () => this.alarms.length > 0,
      raiseAlarm: (id) => this.alarms.push(id),
      readRecord: async () => this.stored,
      writeRecord: async (record) => void (this.stored = record),
    });
    void this.monitor.run();
  }

  compact(hashRevision: number): void {
    this.compaction = { hash: this.members.get(1n)?.kept ?? 5, compactRevision: 1, hashRevision };
  }

  async pass(minutes: number, stepMs = minutes > hour ? 60_000 : 1_000): Promise<void> {
    for (let left = minutes * 60_000; left > 0; left -= stepMs) {
      await turns(1);
      this.clock.advance(stepMs);
    }
    await turns(1);
  }

  async #hash(id: bigint, revision: number, signal: AbortSignal): Promise<HashKvAnswer> {
    const { takesMinutes, kept = 5, ...fake } = this.members.get(id) ?? {};
    if (revision > (fake.revision ?? 50)) throw new EtcdError('FutureRev');
    if (revision === this.compaction?.hashRevision) {
      this.keptAsked += 1;
      return { ...this.compaction, hash: kept, revision: 50 };
    }
    const compactRevision = this.compaction?.hashRevision ?? -1;
    if (takesMinutes !== undefined) await this.clock.after(takesMinutes * 60_000, signal);
    return { hash: 7, revision: 50, hashRevision: 50, compactRevision, ...fake };
  }
}

const bad = { hash: 8 };
const go = { isGoEtcd: true };
const empty = { isEmpty: true } as const;

const rows: readonly (readonly [string, readonly Fake[], alarm: number[], alert: number[]])[] = [
  ['equal stores', [{}, {}, {}], [], []],
  ['one member', [bad], [], []],
  ['the same damage on all members', [bad, bad, bad], [], []],
  ['a damaged follower', [{}, {}, bad], [3], [3]],
  ['a damaged leader', [bad, {}, {}], [1], [1]],
  ['one of five, beside one that lags', [{}, {}, {}, bad, { revision: 9 }], [4], [4]],
  ['two members that differ', [{}, bad], [], [1, 2]],
  ['two that differ while the third is down', [{}, bad, { isDown: true }], [], [1, 2]],
  ['three that differ', [{}, bad, { hash: 9 }], [], [1, 2, 3]],
  ['two against two', [{}, {}, bad, bad], [], [1, 2, 3, 4]],
  ['two damaged members of five', [{}, {}, {}, bad, bad], [], [4, 5]],
  ['a learner, which makes no majority', [{}, bad, { isLearner: true }], [], [1, 2]],
  ['a damaged member of Go etcd', [{}, {}, { ...go, ...bad }], [], [3]],
  ['a damaged member beside Go etcd', [{}, go, bad], [], [3]],
  [
    'a damaged member beside a learner of Go etcd',
    [{}, {}, bad, { ...go, isLearner: true }],
    [],
    [3],
  ],
  ['a damaged member beside one that is down', [{}, {}, {}, bad, { isDown: true }], [], [4]],
  ['a member that lags', [{}, {}, { ...bad, revision: 49 }], [], []],
  ['a member after another compaction', [{}, {}, { ...bad, compactRevision: 40 }], [], []],
  ['a member at another revision', [{}, {}, { ...bad, hashRevision: 51 }], [], []],
  ["Go etcd's hash of an emptied store", [empty, {}, { ...go, ...bad }], [], []],
  ["an emptied store's hash of a compaction", [{ ...empty, compactionHash: 8 }, bad, bad], [], []],
  ['a leader that has lost all keys', [{ ...empty, ...bad }, {}, {}], [1], [1]],
  ['a member that never finishes its hash', [{}, {}, { takesMinutes: 99 }], [], []],
];

for (const [name, fakes, alarm, alert] of rows) {
  const result = alarm.length > 0 ? 'the alarm' : alert.length > 0 ? 'only the alert' : 'nothing';
  test(`${name}: ${result}`, async () => {
    const scene = new Scene(fakes);
    await scene.pass(12);
    assert.deepEqual([scene.alarms, scene.differing], [alarm.map(BigInt), alert.map(BigInt)]);
    assert.equal(scene.errors.length > 0, alert.length > 0);
  });
}

test('a difference that the second comparison does not find again raises nothing', async () => {
  for (const second of [
    [{}, {}],
    [bad, {}],
    [{}, { isDown: true }],
  ] as const) {
    const scene = new Scene([{}, {}, bad]);
    await scene.pass(1);
    assert.equal(scene.hashedAt.length, 1);
    scene.members.set(2n, second[0]).set(3n, second[1]);
    await scene.pass(0.5);
    assert.deepEqual([scene.hashedAt.length, scene.alarms, scene.differing], [2, [], []]);
  }
});

test('a large store has time for its hashes, and a member that leaves meanwhile gets no alarm', async () => {
  for (const leaves of [false, true]) {
    const slow = { takesMinutes: 25 };
    const scene = new Scene([slow, slow, { ...slow, ...bad }]);
    scene.storeBytes = 3 * 2 ** 30;
    await scene.pass(45);
    assert.deepEqual([scene.hashedAt.length, scene.alarms], [2, []]);
    if (leaves) scene.members.delete(3n);
    await scene.pass(10);
    assert.deepEqual(scene.alarms, leaves ? [] : [3n]);
  }
});

test('a follower that lags for a moment is compared', async () => {
  const scene = new Scene([{}, {}, { revision: 49 }]);
  await scene.pass(1);
  scene.members.set(3n, {});
  await scene.pass(0.5);
  assert.equal(scene.hashedAt.length, 1);
  assert.notEqual(scene.stored.equalAtMs, 0);
});

test('stores are compared once a day, however often the member restarts or loses the lead', async () => {
  const scene = new Scene([{}, {}, {}]);
  for (let turn = 0; turn < 20; turn += 1) {
    await scene.pass(2.5 * hour);
    scene.leads = false;
    await scene.pass(10, 60_000);
    scene.restart();
    scene.leads = true;
  }
  assert.deepEqual(scene.hashedAt, [1, day + 1, 2 * day + 1]);
});

test('a follower compares nothing, and a new leader does what is overdue', async () => {
  const scene = new Scene([{}, {}, {}]);
  scene.leads = false;
  await scene.pass(2 * hour);
  scene.leads = true;
  await scene.pass(2);
  assert.deepEqual(scene.hashedAt, [2 * hour + 1]);
});

test('a clock that was ahead postpones no comparison', async () => {
  const scene = new Scene([{}, {}, {}]);
  scene.clock.wallSkewMs = 1e12;
  await scene.pass(2);
  scene.clock.wallSkewMs = 0;
  await scene.pass(2);
  assert.equal(scene.hashedAt.length, 2);
});

test('while a member is down, the others are compared ever more rarely', async () => {
  const scene = new Scene([{}, {}, { isDown: true }]);
  await scene.pass(2 * hour);
  assert.deepEqual(scene.hashedAt, [1, 2, 4, 8, 16, 32, 64]);
});

test('the alert outlasts a restart and the lead, until the stores are equal or a member has left', async () => {
  for (const mend of [
    (all: Scene['members']) => all.set(2n, {}),
    (all: Scene['members']) => all.delete(2n),
  ]) {
    const scene = new Scene([{}, bad]);
    await scene.pass(2);
    scene.leads = false;
    scene.members.set(2n, { isDown: true });
    scene.restart();
    await scene.pass(2);
    assert.deepEqual(scene.differing, [1n, 2n]);
    mend(scene.members);
    await scene.pass(3);
    assert.deepEqual([scene.differing, scene.stored.differing], [[], []]);
  }
});

test('an alarm that is disarmed without a repair returns', async () => {
  const scene = new Scene([{}, {}, bad]);
  await scene.pass(10);
  assert.deepEqual([scene.alarms.splice(0), scene.hashedAt.length], [[3n], 2]);
  await scene.pass(2);
  assert.deepEqual(scene.alarms, [3n]);
});

test('an equal compaction is compared once, and reads no store', async () => {
  const scene = new Scene([{}, {}, {}]);
  await scene.pass(2);
  scene.compact(40);
  await scene.pass(10);
  assert.deepEqual([scene.keptAsked, scene.hashedAt.length], [2, 1]);
});

test('a compaction that differs has the stores compared at once, also at its own revision', async () => {
  for (const revision of [40, 50]) {
    const scene = new Scene([{}, {}, {}]);
    await scene.pass(2);
    scene.members.set(3n, { ...bad, kept: 6 });
    scene.compact(revision);
    await scene.pass(1.5);
    assert.deepEqual(scene.alarms, [3n]);
  }
});

test('damage that shows only in compactions raises nothing, and costs few hashes', async () => {
  const scene = new Scene([{}, {}, { kept: 6 }]);
  for (let revision = 2; revision < 50; revision += 1) {
    scene.compact(revision);
    await scene.pass(1, 60_000);
  }
  assert.deepEqual([scene.alarms, scene.differing], [[], []]);
  assert.deepEqual(scene.hashedAt, [1, 2, 4, 8, 16, 32]);
});

test("each half is off where etcd's own check is set", async () => {
  const scene = new Scene([{}, {}, { ...bad, kept: 6 }], { isPeriodic: false });
  await scene.pass(5);
  assert.deepEqual(scene.hashedAt, []);
  scene.compact(40);
  await scene.pass(2);
  assert.deepEqual(scene.alarms, [3n]);
  const other = new Scene([{}, {}, { kept: 6 }], { followsCompactions: false });
  other.compact(40);
  await other.pass(5);
  assert.deepEqual([other.keptAsked, other.hashedAt.length], [0, 1]);
});
