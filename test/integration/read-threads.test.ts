/** Lists from real threads against a model, beside everything that changes the store's file. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { consumed } from '../../src/base/buffers/lent-buffers.ts';
import { equalBytes, utf8Bytes, utf8Text } from '../../src/base/bytes.ts';
import { yieldToLoop } from '../../src/base/end-of-turn.ts';
import { silentLog as log } from '../../src/base/log.ts';
import { seededRandom } from '../../src/base/random.ts';
import {
  MaintenanceService,
  type MaintenanceServiceOptions,
} from '../../src/etcd/api/service/maintenance.ts';
import { type Limits, limits } from '../../src/etcd/config/limits.ts';
import { workerThreads } from '../../src/etcd/member/worker-threads.ts';
import { internalClient, unrefusableJob } from '../../src/etcd/scheduling/job.ts';
import { unshared } from '../../src/etcd/scheduling/sharing.ts';
import type { ThreadPort, ThreadSource, Threads } from '../../src/etcd/scheduling/threads.ts';
import { SimpleTokens } from '../../src/etcd/state/auth/simple-token.ts';
import { LiveState } from '../../src/etcd/state/live-state.ts';
import { systemMachine } from '../../src/etcd/state/machine.ts';
import { keyValuesIn } from '../../src/etcd/state/mvcc/entry-run.ts';
import { listTask } from '../../src/etcd/state/mvcc/thread-list.ts';
import { DataDir } from '../../src/etcd/storage/data-dir/data-dir.ts';
import { nodeDisk } from '../../src/etcd/storage/file-system/node-disk.ts';
import { writeChunks } from '../../src/etcd/storage/snap/snapshot-file.ts';
import { EtcdError } from '../../src/proto/errors.ts';
import {
  decodeRangeRequest,
  encodeRangeRequest,
  type InternalRaftRequestInit,
} from '../../src/proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../src/proto/generated/mvccpb.ts';
import { requestEntry } from '../support/member/state-machine.ts';
import { rounds } from '../support/rounds.ts';
import { testSeed } from '../support/seed.ts';
import { until } from '../support/until.ts';

const seed = testSeed();
const keyCount = 1_500;
/** Some keys are too long for lmdb. */
const keyAt = (i: number): string => `${1_000 + i}`.padEnd([40, 600, 2_000][i % 23] ?? 5, 'k');
const small = {
  ...limits,
  listCache: { bytesMax: 100_000, blockBytes: 5_000, keysMin: 3, revisionsMax: 2 },
  readSlice: { keysMax: 10, bytesMax: 100_000 },
} as Limits;

type Version = { readonly revision: number; readonly value: Buffer | undefined };
type Listing = {
  first?: number;
  end?: number;
  age?: number;
  limit?: number;
  keysOnly?: boolean;
  sortOrder?: number;
};

/** A member's state with two real threads, and every version of its keys. */
class World {
  readonly random = seededRandom(seed);
  readonly dir = new DataDir(mkdtempSync(`${tmpdir()}/etcdts-threads-`), '');
  readonly sharing = unshared({
    threads: { source: this.#source(), log },
    // Otherwise the event loop could finish a list before the commit that its thread waits for.
    atEndOfTurn: (work) => void this.state.current.backend.drain().then(yieldToLoop).then(work),
  });
  readonly threads = this.sharing.scheduler.threads as Threads;
  state!: LiveState;
  /** Stands between a slice and its thread. */
  onSlice = (send: () => void, _port: ThreadPort): void => send();
  readonly #versions = Array.from({ length: keyCount }, (): Version[] => []);

  static async open(t: TestContext): Promise<World> {
    const world = new World();
    const { dir, sharing, threads } = world;
    world.state = await LiveState.open({
      ...systemMachine,
      limits: small,
      dir,
      log,
      sharing,
      isSynced: false,
      leaseTtlSecondsMin: 1,
      quotaBytes: undefined,
      learnersMax: 1,
      tokens: new SimpleTokens({ ttlMs: 1, tokensMax: 1 }),
    });
    t.after(async () => {
      threads.stop();
      await world.state.close();
      rmSync(dir.root, { recursive: true });
    });
    world.state.identify(1n);
    for (let i = 0; i < keyCount; i++) world.write(i);
    const slots = [threads.slot(listTask), threads.slot(listTask)];
    await until('the threads have started', () => slots.every((slot) => slot?.isReady));
    for (const slot of slots) slot?.leave();
    await world.checkList();
    return world;
  }

  #source(): ThreadSource {
    return {
      cores: () => 3,
      start: (replied, ended) => {
        const port = workerThreads(() => 3).start(replied, ended);
        return {
          stop: () => port.stop(),
          send: (order) =>
            order.value.kind === 'end'
              ? port.send(order)
              : this.onSlice(() => port.send(order), port),
        };
      },
    };
  }

  get revision(): number {
    return this.state.current.store.currentRevision;
  }

  apply(request: InternalRaftRequestInit): Promise<void> | undefined {
    const { applier } = this.state.current;
    const entry = requestEntry(applier.appliedIndex + 1, 1n, request);
    return applier.applyBatch([entry], () => false, 0)[0]?.compaction?.done;
  }

  write(i = this.random.below(keyCount)): void {
    const { random } = this;
    const key = utf8Bytes(keyAt(i));
    const bytes = random.below(random.below(200) === 0 ? 150_000 : 3_000);
    const value = random.below(8) === 0 ? undefined : Buffer.alloc(bytes, `${this.revision} `);
    void this.apply(value === undefined ? { deleteRange: { key } } : { put: { key, value } });
    this.#versions[i]?.push({ revision: this.revision, value });
  }

  /** Replaces many versions, removes the old ones, and lets lmdb reuse all pages that it may. */
  async churn(): Promise<void> {
    for (let pass = 0; pass < 3; pass++) {
      for (let i = 0; i < 100; i++) this.write();
      await this.apply({ compaction: { revision: this.revision } });
      await this.state.checkpoint();
    }
  }

  async receiveSnapshot(replaced = (): void => {}): Promise<void> {
    this.write();
    const database = await this.state.openDatabase();
    const { index } = database.position;
    await writeChunks(nodeDisk, this.dir.receivedDatabase(index), database.chunks);
    database.close();
    const metadata = { index, term: 1, confState: undefined };
    await this.state.install({ data: Buffer.of(), metadata }, replaced);
    await this.state.load(() => {});
  }

  /** Resolves when the next slice is about to go to its thread, which gets it at `send`. */
  holdSlice(): Promise<{ send: () => void; port: ThreadPort }> {
    return new Promise((resolve) => {
      const usual = this.onSlice;
      this.onSlice = (send, port) => {
        this.onSlice = usual;
        resolve({ send, port });
      };
    });
  }

  async checkList(how: Listing = {}, job = unrefusableJob('a list')): Promise<void> {
    const { first = 0, end = keyCount, age = 0, limit = keyCount } = how;
    const { store } = this.state.current;
    const revision = Math.max(this.revision - age, store.compactRevision);
    const range = { key: utf8Bytes(keyAt(first)), rangeEnd: utf8Bytes(keyAt(end)) };
    const request = decodeRangeRequest(encodeRangeRequest({ ...how, ...range, revision }));
    const { chunks, count, length } = await store.rangeInSlices(request, job);
    const live = this.#versions.slice(first, end).flatMap((versions, i) => {
      const version = versions.findLast((one) => one.revision <= revision);
      return version?.value ? [{ ...version, value: version.value, key: keyAt(first + i) }] : [];
    });
    if (how.sortOrder === 2) live.reverse();
    let found = 0;
    // Other lists reuse the buffers meanwhile, as they do beside a slow socket.
    for (const chunk of chunks) {
      await yieldToLoop();
      for (const { key, value, modRevision } of keyValuesIn([chunk]).map(decodeKeyValue)) {
        const expected = live[found++];
        assert.equal(`${utf8Text(key)}@${modRevision}`, `${expected?.key}@${expected?.revision}`);
        assert.ok(expected && equalBytes(value, how.keysOnly ? Buffer.of() : expected.value));
      }
      consumed(chunk);
    }
    assert.deepEqual([found, length, count], [Math.min(limit, live.length), found, live.length]);
  }

  /** A thread that read wrong pages would most likely fail, and the event loop would hide that. */
  async assertAtRest(failures = 0): Promise<void> {
    // A store that was just opened holds a pin until it has measured its half-empty pages.
    await this.state.current.backend.measureSlack();
    assert.equal(this.threads.totals.failures, failures);
    assert.equal(this.state.current.backend.pinCount, 0);
    assert.equal(this.sharing.memory.heldBytes, this.threads.count * limits.threads.bytes);
  }
}

test(`lists from threads equal the model amid writes and maintenance (SEED=${seed})`, async (t) => {
  const world = await World.open(t);
  const { random, threads } = world;
  const list = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      for (let n = 0; n < 10; n++) world.write();
      await world.checkList({
        first: random.below(keyCount / 3),
        end: keyCount - random.below(keyCount / 3),
        age: random.below(2) * random.below(200),
        limit: 1 + random.below(2 * keyCount),
        keysOnly: random.below(5) === 0,
        sortOrder: random.below(5) === 0 ? 2 : 0,
      });
    }
  };
  world.onSlice = (send) => {
    send();
    world.write();
  };
  for (let round = 0; round < rounds(9); round++) {
    const work = [list(), list(), list(), world.churn()];
    await Promise.all([...work, round % 3 === 1 && world.state.defragment()]);
    if (round % 3 === 2) await world.receiveSnapshot();
  }
  assert.ok(
    threads.totals.slices > rounds(50),
    `threads have read ${threads.totals.slices} slices`,
  );
  await world.assertAtRest();
});

test(`a list on a thread (SEED=${seed})`, async (t) => {
  const world = await World.open(t);

  await t.test('is a very long one, or runs beside another', async () => {
    const { slices } = world.threads.totals;
    await world.checkList({ limit: 400 });
    assert.equal(world.threads.totals.slices, slices);
    await Promise.all([world.checkList({ limit: 400 }), world.checkList({ limit: 400 })]);
    assert.ok(world.threads.totals.slices > slices);
  });

  await t.test('keeps its revision through compactions and a defragmentation', async () => {
    const [slice, list] = [world.holdSlice(), world.checkList()];
    const { send } = await slice;
    await world.churn();
    await world.state.defragment();
    await world.checkList();
    send();
    await list;
    await world.assertAtRest();
  });

  await t.test('stays on the event loop if a compaction has passed it first', async () => {
    const { slices } = world.threads.totals;
    await Promise.all([world.checkList(), world.churn()]);
    assert.equal(world.threads.totals.slices, slices);
  });
});

test(`an interrupted list on a thread (SEED=${seed})`, async (t) => {
  const world = await World.open(t);

  await t.test('ends after its slice when the caller leaves', async () => {
    const job = unrefusableJob('a list');
    const [slice, list] = [world.holdSlice(), world.checkList({}, job)];
    const { send } = await slice;
    const { slices } = world.threads.totals;
    job.cancel();
    await world.churn();
    assert.equal(world.state.current.backend.pinCount, 1);
    send();
    await assert.rejects(list, new EtcdError('Canceled'));
    assert.equal(world.threads.totals.slices, slices + 1);
    await world.assertAtRest();
  });

  await t.test('keeps a replaced store open for its slice, and then fails', async () => {
    const slice = world.holdSlice();
    const list = assert.rejects(world.checkList(), new EtcdError('Stopped'));
    const { send } = await slice;
    const close = t.mock.method(world.state.current.backend, 'close');
    const replaced = Promise.withResolvers<void>();
    const received = world.receiveSnapshot(replaced.resolve);
    await replaced.promise.then(yieldToLoop);
    assert.equal(close.mock.callCount(), 0);
    send();
    await Promise.all([list, received]);
    await world.checkList();
    await world.assertAtRest();
  });

  await t.test('is finished by the event loop if the thread dies', async () => {
    const list = world.checkList();
    (await world.holdSlice()).send();
    await (await world.holdSlice()).port.stop();
    await list;
    await world.checkList();
    await world.assertAtRest(1);
  });

  await t.test("holds up the store's stop until its thread has exited", async () => {
    const slice = world.holdSlice();
    const list = assert.rejects(world.checkList(), new EtcdError('Stopped'));
    const { port } = await slice;
    const stop = port.stop.bind(port);
    const events: string[] = [];
    port.stop = () => stop().then(() => events.push('exited'));
    world.threads.stop();
    await Promise.all([list, world.state.current.store.stop().then(() => events.push('stopped'))]);
    assert.deepEqual(events, ['exited', 'stopped']);
    await world.assertAtRest(1);
  });
});

test('a snapshot has the right checksum, also if its thread dies amid writes', async (t) => {
  const world = await World.open(t);
  for (let bytes = 0; bytes < limits.threads.snapshotBytesMin; bytes += 1e6) {
    void world.apply({
      put: { key: utf8Bytes(`large ${bytes}`), value: Buffer.alloc(1e6, `${bytes}`) },
    });
  }
  const options: Partial<MaintenanceServiceOptions> = {
    threads: world.threads,
    storageVersion: () => undefined,
    openSnapshot: () => world.state.openDatabase(),
  };
  const service = new MaintenanceService(options as MaintenanceServiceOptions);
  const check = async (): Promise<void> => {
    const blobs: Uint8Array[] = [];
    for await (const { blob } of service.snapshot(internalClient)) blobs.push(blob);
    const checksum = Buffer.from(blobs.pop() ?? []).toString('hex');
    assert.equal(checksum, hash('sha256', Buffer.concat(blobs)));
  };
  await check();
  await world.assertAtRest();
  const [slice, checked] = [world.holdSlice(), check()];
  await (await slice).port.stop();
  await Promise.all([checked, world.churn()]);
  await world.assertAtRest(1);
});
