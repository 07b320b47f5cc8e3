import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { type Log, silentLog } from '../../../base/log.ts';
import type { StoreHash } from '../../../base/store-hashes.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { ComparisonSettings } from '../../config/config.ts';
import type { HashKvAnswer } from '../../state/mvcc/store.ts';
import type { ComparisonRecord } from '../../storage/data-dir/comparison-record.ts';
import type { UsersHash } from './compare-members.ts';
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
  /** A release before 0.10. */
  readonly isOld?: boolean;
  /** The index of the snapshot that its store came from, until it is found equal. */
  readonly copyIndex?: number | undefined;
  readonly isDamaged?: boolean;
  /** The hash of its users and its applied index, each time that it is asked. */
  readonly users?: () => readonly [hash: number, appliedIndex: number];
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
  isLoading = false;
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
    const own = () => this.members.get(1n);
    this.monitor = new ComparisonMonitor({
      memberId: 1n,
      clock: this.clock,
      log,
      requestTimeoutMs: 7_000,
      stopping: this.#stopping.signal,
      settings: this.#settings,
      members: () => all().map(({ id, isLearner = false }) => ({ id, isLearner })),
      reachPeers: async () =>
        reached().map(({ id, isGoEtcd = false, isOld }) => ({
          id,
          isGoEtcd,
          hash: (revision, signal) => this.#hash(id, revision, signal),
          users: async () => (isGoEtcd || isOld ? undefined : this.#users(id)),
        })),
      users: () => this.#users(1n),
      isLoading: () => this.isLoading,
      copied: {
        get index() {
          return own()?.copyIndex;
        },
        foundEqual: async (index) => {
          if (index === own()?.copyIndex) this.members.set(1n, { ...own(), copyIndex: undefined });
        },
      },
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

  #users(id: bigint): UsersHash {
    const { users, copyIndex } = this.members.get(id) ?? {};
    const [hash, appliedIndex] = users?.() ?? [1, 60];
    return { hash, appliedIndex, isCopy: copyIndex !== undefined };
  }

  async #hash(id: bigint, revision: number, signal: AbortSignal) {
    const { takesMinutes, kept = 5, ...fake } = this.members.get(id) ?? {};
    const isCopy = fake.isGoEtcd || fake.isOld ? undefined : fake.copyIndex !== undefined;
    if (fake.isDamaged) throw new Error('the store is damaged');
    if (revision > (fake.revision ?? 50)) throw new EtcdError('FutureRev');
    if (revision === this.compaction?.hashRevision) {
      this.keptAsked += 1;
      return { ...this.compaction, hash: kept, revision: 50, isCopy };
    }
    const compactRevision = this.compaction?.hashRevision ?? -1;
    if (takesMinutes !== undefined) await this.clock.after(takesMinutes * 60_000, signal);
    return { hash: 7, revision: 50, hashRevision: 50, compactRevision, isCopy, ...fake };
  }
}

const bad = { hash: 8 };
const go = { isGoEtcd: true };
const old = { isOld: true };
const copy = { copyIndex: 30 };
const otherUsers = { users: () => [2, 60] as const };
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
  ['a damaged member beside Go etcd', [{}, go, bad], [], [1, 2, 3]],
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
  ['a damaged leader and its copy', [bad, {}, { ...bad, ...copy }], [], [1, 2, 3]],
  ['a copy that leads, and its damaged source', [{ ...bad, ...copy }, {}, bad], [], [1, 2, 3]],
  [
    'a damaged leader and its two copies of five',
    [bad, {}, bad, { ...bad, ...copy }, { ...bad, ...copy }],
    [],
    [1, 2, 3, 4, 5],
  ],
  ['a damaged copy', [{}, {}, { ...bad, ...copy }], [3], [3]],
  ['a majority of five that needs no copy', [{}, {}, {}, copy, bad], [5], [5]],
  ['a majority that needs a member of 0.9', [bad, {}, { ...bad, ...old }], [], [1, 2, 3]],
  ['a damaged member of 0.9', [{}, {}, { ...bad, ...old }], [3], [3]],
  ['a follower with other users', [{}, {}, otherUsers], [], [3]],
  ['a leader with other users', [otherUsers, {}, {}], [], [1]],
  [
    'other users on a leader and its copy',
    [otherUsers, {}, { ...otherUsers, ...copy }],
    [],
    [1, 2, 3],
  ],
  ['other users beside a member of 0.9', [{}, old, otherUsers], [], [1, 3]],
  ['other users beside other keys', [{}, otherUsers, bad], [3], [3, 2]],
  ['a member that lacks a change of the users', [{}, {}, { users: () => [2, 59] }], [], []],
  ['a member that is a change of the users ahead', [{}, {}, { users: () => [2, 61] }], [], []],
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

for (const [name, fakes, areEqual] of [
  ['members of 0.9 and Go etcd', [{}, old, go], true],
  ['copies', [{}, copy, copy], true],
  ['a member that answers that its store is damaged', [{}, {}, { isDamaged: true }], false],
  ['a damaged store of its own', [{ isDamaged: true }, {}, {}], false],
  ['other users', [{}, {}, otherUsers], false],
  ['users that cannot be compared', [{}, {}, { users: () => assert.fail('no answer') }], false],
] as const) {
  test(`with ${name}, a comparison finds the stores ${areEqual ? '' : 'not '}equal`, async () => {
    const scene = new Scene(fakes);
    await scene.pass(3);
    assert.deepEqual([scene.stored.equalAtMs > 0, scene.alarms], [areEqual, []]);
  });
}

test('a difference in users stays reported while they cannot be compared', async () => {
  const scene = new Scene([otherUsers, {}, {}]);
  await scene.pass(2);
  const silent = { users: () => assert.fail('no answer') };
  scene.members.set(2n, silent).set(3n, silent);
  await scene.pass(3);
  assert.deepEqual(scene.differing, [1n]);
  scene.members.set(1n, {}).set(2n, {}).set(3n, {});
  await scene.pass(10);
  assert.deepEqual(scene.differing, []);
});

test('users that change during a comparison show no difference, whichever member is ahead', async () => {
  for (const lags of [
    [0, 1, 2],
    [2, 1, 0],
    [1, 0, 2],
  ]) {
    for (const changes of [1, 5, Number.POSITIVE_INFINITY]) {
      // Each question commits an entry, and the first ones change the users.
      let committed = 60;
      const fakes = lags.map((lag) => ({
        users: () => {
          const index = ++committed - lag;
          return [Math.min(index, 60 + changes), index] as const;
        },
      }));
      const scene = new Scene(fakes);
      await scene.pass(3, 100);
      assert.deepEqual([scene.errors, scene.differing], [[], []]);
      if (Number.isFinite(changes)) assert.equal(scene.hashedAt.length, 1);
    }
  }
});

test('a copy compares until all voters are equal, also as a follower and after a restart', async () => {
  const scene = new Scene([copy, {}, { isDown: true }]);
  const isCopy = () => scene.members.get(1n)?.copyIndex !== undefined;
  scene.leads = false;
  for (const third of [{ isDown: true }, bad, otherUsers, { isDamaged: true }]) {
    scene.members.set(3n, third);
    scene.restart();
    const before = scene.hashedAt.length;
    await scene.pass(2);
    assert.deepEqual([scene.hashedAt.length > before, isCopy(), scene.alarms], [true, true, []]);
  }
  scene.members.set(3n, copy);
  await scene.pass(5);
  assert.equal(isCopy(), false);
  const count = scene.hashedAt.length;
  await scene.pass(2 * hour);
  assert.equal(scene.hashedAt.length, count);
});

test('a copy waits until it is loaded and votes, and then for no earlier attempt', async () => {
  const scene = new Scene([{}, {}, { isDown: true }]);
  await scene.pass(70);
  const count = scene.hashedAt.length;
  scene.leads = false;
  scene.members.set(1n, { ...copy, isLearner: true }).set(3n, {});
  await scene.pass(2);
  scene.isLoading = true;
  scene.members.set(1n, copy);
  await scene.pass(2);
  assert.equal(scene.hashedAt.length, count);
  scene.isLoading = false;
  await scene.pass(2);
  assert.equal(scene.members.get(1n)?.copyIndex, undefined);
});

test('a snapshot that arrives during a comparison is not found equal by it', async () => {
  const scene = new Scene([{ ...copy, takesMinutes: 2 }, {}, {}]);
  await scene.pass(2);
  scene.members.set(1n, { copyIndex: 31, takesMinutes: 2 });
  await scene.pass(1.5);
  assert.deepEqual([scene.stored.equalAtMs > 0, scene.members.get(1n)?.copyIndex], [true, 31]);
});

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
