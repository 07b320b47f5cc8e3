import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { confChangeEntry, requestEntry } from '../../../test/support/member/state-machine.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { noProgress } from '../../base/progress.ts';
import { DamageError, LoadingError } from '../../proto/errors.ts';
import {
  decodeRangeRequest,
  encodeRangeRequest,
  type InternalRaftRequestInit,
} from '../../proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../proto/generated/mvccpb.ts';
import { ConfChangeType, type Snapshot } from '../../proto/generated/raftpb.ts';
import { stringifyBigJson } from '../../proto/ids.ts';
import { limits } from '../config/limits.ts';
import { checkTables } from '../db/damage/check-tables.ts';
import { Findings } from '../db/damage/findings.ts';
import { dataName } from '../storage/backend/lmdb/prepare-file.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { openBbolt } from '../storage/snap/bbolt-reader.ts';
import { planBbolt, streamBbolt } from '../storage/snap/bbolt-writer.ts';
import { writeChunks } from '../storage/snap/snapshot-file.ts';
import { exportBuckets } from './apply/state-transfer.ts';
import { SimpleTokens } from './auth/simple-token.ts';
import { fillState } from './fill-state.ts';
import { readFirstRevision, recordFirstRevision } from './first-revision.ts';
import { LiveState } from './live-state.ts';
import { systemMachine } from './machine.ts';
import { keyValuesIn } from './mvcc/entry-run.ts';
import { historyKey } from './mvcc/revision.ts';
import type { StateSettings } from './open-state.ts';
import { estimateStoreBytes } from './store-size.ts';

type Place = { readonly dir: DataDir; open(): Promise<LiveState> };

function newPlace(t: TestContext, changes: Partial<StateSettings> = {}): Place {
  const root = mkdtempSync(join(tmpdir(), 'etcd-ts-state-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const dir = new DataDir(root, '');
  const options = {
    ...systemMachine,
    dir,
    log: silentLog,
    leaseTtlSecondsMin: 1,
    ...changes,
  };
  return {
    dir,
    open: async () => {
      const tokens = changes.tokens ?? new SimpleTokens({ ttlMs: 300_000, tokensMax: 100 });
      const state = await LiveState.open({
        ...options,
        quotaBytes: undefined,
        learnersMax: 1,
        tokens,
      });
      state.identify(1n);
      return state;
    },
  };
}

/** Applies the request. Returns the end of the compaction that it starts, if it starts one. */
function apply(state: LiveState, request: InternalRaftRequestInit): Promise<void> | undefined {
  const { applier } = state.current;
  const index = applier.appliedIndex + 1;
  const [entry] = applier.applyBatch([requestEntry(index, BigInt(index), request)], () => false, 0);
  return entry?.compaction?.done;
}

function put(state: LiveState, key: string, value: string): void {
  void apply(state, { put: { key: utf8Bytes(key), value: utf8Bytes(value) } });
}

function addMember(state: LiveState, id: bigint): void {
  const { applier } = state.current;
  const member = { id, peerURLs: [`http://m${id}:2380`], name: `m${id}` };
  const change = {
    type: ConfChangeType.ConfChangeAddNode,
    nodeId: id,
    context: utf8Bytes(stringifyBigJson(member)),
  };
  applier.applyBatch([confChangeEntry(applier.appliedIndex + 1, change)], () => false, 0);
}

function get(state: LiveState, key: string): string | undefined {
  const request = decodeRangeRequest(encodeRangeRequest({ key: utf8Bytes(key) }));
  const [kv] = keyValuesIn(state.current.store.range(request).chunks);
  return kv === undefined ? undefined : Buffer.from(decodeKeyValue(kv).value).toString();
}

/** Writes one member's state into another's directory as a received snapshot. */
async function transfer(from: LiveState, to: DataDir): Promise<number> {
  const database = await from.openDatabase();
  try {
    const path = to.receivedDatabase(database.position.index);
    await writeChunks(nodeDisk, path, database.chunks);
  } finally {
    database.close();
  }
  return database.position.index;
}

test('applied entries and the position survive a restart', async (t) => {
  const { open } = newPlace(t);
  const state = await open();
  addMember(state, 1n);
  put(state, 'a', '1');
  await state.close();
  const again = await open();
  assert.equal(get(again, 'a'), '1');
  const { index, term, confState } = again.position();
  assert.deepEqual([index, term, confState.voters], [2, 1, [1n]]);
  await again.close();
});

for (const [what, skipped, user] of [
  ['a write', [{ put: { key: utf8Bytes('a') } }], 'root'],
  ['a new password', [{ authUserChangePassword: { name: 'root' } }], undefined],
  ['disabling and enabling authentication', [{ authDisable: {} }, { authEnable: {} }], undefined],
] as const) {
  test(`a token ${user ? 'survives' : 'ends with'} a snapshot that covers ${what}`, async (t) => {
    const tokens = new SimpleTokens({ ttlMs: 300_000, tokensMax: 100 });
    const place = newPlace(t, { tokens });
    const [leader, follower] = [await newPlace(t).open(), await place.open()];
    for (const state of [leader, follower]) {
      void apply(state, { authUserAdd: { name: 'root' } });
      void apply(state, { authUserGrantRole: { user: 'root', role: 'root' } });
      void apply(state, { authEnable: {} });
      void apply(state, { authenticate: { name: 'root', simpleToken: 'old' } });
    }
    assert.equal(tokens.usernameOf('old.3', 0), 'root');
    const header = { username: 'root', authRevision: leader.current.auth.revision };
    for (const request of skipped) void apply(leader, { ...request, header });
    await install(follower, await transfer(leader, place.dir));
    assert.equal(tokens.usernameOf('old.3', 0), user);
    await Promise.all([leader.close(), follower.close()]);
  });
}

test('a received state replaces everything, position and members too', async (t) => {
  const leader = await newPlace(t).open();
  addMember(leader, 1n);
  addMember(leader, 2n);
  put(leader, 'a', 'of the leader');
  const place = newPlace(t);
  const follower = await place.open();
  put(follower, 'b', 'old');
  const index = await transfer(leader, place.dir);
  await install(follower, index);
  assert.deepEqual(follower.position(), leader.position());
  assert.deepEqual([get(follower, 'a'), get(follower, 'b')], ['of the leader', undefined]);
  put(follower, 'c', 'goes on');
  await follower.close();
  const again = await place.open();
  assert.deepEqual([get(again, 'a'), get(again, 'c')], ['of the leader', 'goes on']);
  assert.deepEqual(await nodeDisk.list(place.dir.snap), []);
  assert.equal((await nodeDisk.list(place.dir.state)).length, 1);
  await Promise.all([again.close(), leader.close()]);
});

const nothing = (): void => {};
const unending = new AbortController().signal;

function snapshotAt(index: number): Snapshot {
  return { data: new Uint8Array(), metadata: { index, term: 1, confState: undefined } };
}

async function install(state: LiveState, index: number): Promise<void> {
  await state.install(snapshotAt(index), nothing);
  await state.load(nothing);
}

function compact(state: LiveState): Promise<void> | undefined {
  return apply(state, { compaction: { revision: state.current.store.currentRevision } });
}

/** The key's value in a member that is made from a snapshot of this one. */
async function getInCopy(t: TestContext, state: LiveState, key: string) {
  const place = newPlace(t);
  const copy = await place.open();
  await install(copy, await transfer(state, place.dir));
  const value = get(copy, key);
  await copy.close();
  return value;
}

test('a key deleted after a snapshot in mid-compaction is not in the next snapshot', async (t) => {
  const leader = await newPlace(t).open();
  put(leader, 'token', 'revoked');
  put(leader, 'token', 'current');
  put(leader, 'other', '1');
  leader.current.store.pauseCompaction();
  void compact(leader);
  const place = newPlace(t);
  const follower = await place.open();
  await install(follower, await transfer(leader, place.dir));
  void apply(follower, { deleteRange: { key: utf8Bytes('token') } });
  put(follower, 'other', '2');
  await compact(follower);
  const seen = [await getInCopy(t, follower, 'token'), await getInCopy(t, follower, 'other')];
  await Promise.all([leader.close(), follower.close()]);
  assert.deepEqual(seen, [undefined, '2']);
});

test('orphaned versions go before the first snapshot, once, and the log says so', async (t) => {
  const said: unknown[] = [];
  const note = (message: string, fields?: object): void => {
    if (message.includes('deleted keys')) said.push(fields);
  };
  const place = newPlace(t, { log: { ...silentLog, info: note, warn: note } });
  const old = await place.open();
  put(old, 'token', 'revoked');
  put(old, 'reborn', 'first life');
  const { backend } = old.current;
  const records = [...backend.read((txn) => txn.range('history', historyKey(0, 0), undefined))];
  for (const key of ['token', 'reborn']) void apply(old, { deleteRange: { key: utf8Bytes(key) } });
  put(old, 'other', '1');
  await compact(old);
  put(old, 'reborn', 'second life');
  // What 0.2.0 left: versions whose tombstones are gone, and no mark of a complete compaction.
  backend.write((txn) => {
    for (const [key, record] of records) txn.put('history', key, record);
    txn.delete('local', utf8Bytes('sweptRev'));
  });
  const findings = new Findings();
  backend.read((txn) => checkTables(txn, findings, noProgress));
  assert.deepEqual([...findings.counts], [['orphan', 2]]);
  await old.close();
  for (let start = 0; start < 2; start += 1) {
    const state = await place.open();
    const seen = [await getInCopy(t, state, 'token'), await getInCopy(t, state, 'reborn')];
    await state.close();
    assert.deepEqual(seen, [undefined, 'second life']);
    assert.deepEqual(said, [{ versions: 2 }]);
  }
});

test('an outline has the position but refuses reads, and a start loads its keys', async (t) => {
  const leader = await newPlace(t).open();
  addMember(leader, 1n);
  put(leader, 'a', '1');
  put(leader, 'b', '2');
  const place = newPlace(t);
  const first = await place.open();
  await first.install(snapshotAt(await transfer(leader, place.dir)), nothing);
  const loading = first.load(nothing);
  await first.close();
  assert.equal(await loading, false);
  const state = await place.open();
  assert.deepEqual(state.position(), leader.position());
  assert.equal(state.current.store.currentRevision, 3);
  assert.throws(() => get(state, 'b'), LoadingError);
  for (const work of [state.openDatabase(), state.hash(), state.current.store.hashKv(0)]) {
    await assert.rejects(work, LoadingError);
  }
  await state.load(nothing);
  assert.deepEqual([get(state, 'a'), get(state, 'b'), state.loading], ['1', '2', undefined]);
  await Promise.all([state.close(), leader.close()]);
});

test('HashKV waits for a long write, whose pins cannot open the cursors that it needs', async (t) => {
  const state = await newPlace(t).open();
  put(state, 'a', '1');
  const { backend, store } = state.current;
  const long = backend.beginLongWrite?.();
  assert.ok(long);
  const hashing = store.hashKv(0);
  put(state, 'b', '2');
  long.end();
  assert.deepEqual(await hashing, await store.hashKv(0));
  await state.close();
});

test('a load that can never end says so in the words that the operator acts on', async (t) => {
  const leader = await newPlace(t).open();
  put(leader, 'a', '1');
  const place = newPlace(t);
  const state = await place.open();
  const index = await transfer(leader, place.dir);
  await state.install(snapshotAt(index), nothing);
  await state.discard(index);
  await assert.rejects(state.load(nothing), {
    message: /or remove this member and add it again/,
    exitReason: 'DamagedData',
  });
  await Promise.all([state.close(), leader.close()]);
});

test('a load that meets a damaged outline ends as damaged data', async (t) => {
  const leader = await newPlace(t).open();
  put(leader, 'a', '1');
  const place = newPlace(t);
  const state = await place.open();
  await state.install(snapshotAt(await transfer(leader, place.dir)), nothing);
  state.current.backend.fence({ bucket: 'meta', from: new Uint8Array(0), to: undefined });
  await assert.rejects(state.load(nothing), { exitReason: 'DamagedData' });
  await Promise.all([state.close(), leader.close()]);
});

for (const [damaged, isMisleading] of [
  ['key-9', true],
  ['key-4', false],
] as const) {
  const claim = isMisleading ? 'out of order costs its page' : 'in order costs only itself';
  test(`a damaged key of the index that is ${claim}`, async (t) => {
    const place = newPlace(t, { storeCheckMs: 86_400_000 });
    const first = await place.open();
    for (const number of [0, 1, 3, 5, 7]) put(first, `key-${number}`, 'value');
    const path = join(first.current.backend.dir, dataName);
    await first.close();
    // In the history, a key follows its tag and length.
    const file = readFileSync(path, 'latin1').replaceAll(/(?<!\n.)key-3/g, damaged);
    writeFileSync(path, file, 'latin1');
    const state = await place.open();
    assert.match(state.damage.finding ?? '', /does not match its checksum/);
    if (isMisleading) {
      assert.throws(() => put(state, 'key-0', 'new'), DamageError);
      await assert.rejects(state.openDatabase(), DamageError);
    } else assert.equal(get(state, 'key-0'), 'value');
    await state.close();
  });
}

test('the estimate also covers a store whose keys outgrow the bulk load', async (t) => {
  const leader = await newPlace(t).open();
  for (let i = 0; i < 20_000; i += 1) put(leader, `/registry/pods/${hash('md5', `${i}`)}`, 'v');
  const { dir } = newPlace(t);
  await nodeDisk.makeDir(dir.snap);
  const file = openBbolt(dir.receivedDatabase(await transfer(leader, dir)));
  const heldBytesMax = 500_000;
  const options = { path: dir.state, disk: nodeDisk, log: silentLog };
  const bytes = await fillState({ ...options, heldBytesMax }, file, (store) => store.sizeBytes());
  const estimate = await estimateStoreBytes(file, -1, async () => {}, heldBytesMax);
  file.close();
  await leader.close();
  assert.ok(bytes <= estimate && estimate < 2 * bytes, `${estimate} for ${bytes}`);
});

for (const [valueBytes, count] of [
  [8, 20_000],
  [300, 5_000],
  [2_100, 1_000],
  [4_500, 500],
] as const) {
  test(`a snapshot is refused exactly when its store would not fit: ${valueBytes} B`, async (t) => {
    const leader = await newPlace(t).open();
    for (let i = 0; i < count; i += 1) put(leader, `/registry/pods/${i}`, 'v'.repeat(valueBytes));
    const { index } = leader.position();
    let freeBytes = Number.POSITIVE_INFINITY;
    const receiving = async (): Promise<LiveState> => {
      const state = await newPlace(t, {
        stores: { ...systemMachine.stores, freeBytes: async () => freeBytes },
        limits: { ...limits, snapshotRoom: { ...limits.snapshotRoom, spareBytes: 0 } },
      }).open();
      const database = await leader.openDatabase();
      const chunks = Readable.from(database.chunks);
      await state.receive(index, chunks, unending).catch(async (error: unknown) => {
        await state.close();
        throw error;
      });
      database.close();
      return state;
    };
    const roomy = await receiving();
    const emptyBytes = roomy.current.backend.sizeBytes();
    await install(roomy, index);
    const neededBytes = roomy.current.backend.sizeBytes() - emptyBytes;
    await roomy.close();
    freeBytes = 1.1 * neededBytes;
    await (await receiving()).close();
    freeBytes = 0.93 * neededBytes;
    await assert.rejects(receiving(), /needs at least .* are free: enlarge the volume/);
    await leader.close();
  });
}

test('a compaction ends beside a stalled snapshot, which ends before the volume fills', async (t) => {
  const clock = new ManualClock();
  let freeBytes = 1_000_000;
  const stores = { ...systemMachine.stores, freeBytes: async () => freeBytes };
  const state = await newPlace(t, { clock, stores }).open();
  for (const value of ['1', '2']) put(state, 'a', value);
  const stalled = await state.openDatabase();
  await compact(state);
  put(state, 'b', 'v'.repeat(100_000));
  const pinsAfterCheck = async (): Promise<number> => {
    clock.advance(1_000);
    await turns(1);
    return state.current.backend.pinCount;
  };
  assert.equal(await pinsAfterCheck(), 1);
  freeBytes = 50_000;
  assert.equal(await pinsAfterCheck(), 0);
  await assert.rejects(Readable.from(stalled.chunks).toArray(), /read too slowly/);
  await state.close();
});

test('a hash for a comparison of members ends before the volume fills', async (t) => {
  const clock = new ManualClock();
  let freeBytes = 1_000_000;
  const stores = { ...systemMachine.stores, freeBytes: async () => freeBytes };
  const state = await newPlace(t, { clock, stores }).open();
  for (let i = 0; i < 300; i += 1) put(state, `key${i}`, '1');
  const hashWhileGrowing = () => {
    const hashing = state.hashKv(0, new AbortController().signal);
    put(state, 'large', 'v'.repeat(100_000));
    clock.advance(1_000);
    return hashing;
  };
  await hashWhileGrowing();
  freeBytes = 50_000;
  await assert.rejects(hashWhileGrowing(), { name: 'Canceled' });
  assert.equal(state.current.backend.pinCount, 0);
  await state.close();
});

test('the cluster’s first revision outlives a received state', async (t) => {
  const leader = await newPlace(t).open();
  put(leader, 'a', 'of the leader');
  const place = newPlace(t);
  const follower = await place.open();
  await recordFirstRevision(follower.current, { hasSeenNoLeader: false, firstRevision: 12 });
  await install(follower, await transfer(leader, place.dir));
  assert.equal(follower.current.backend.read(readFirstRevision), 12);
  await Promise.all([follower.close(), leader.close()]);
});

test('a store’s holder is notified of its replacement before the store is closed', async (t) => {
  const leader = await newPlace(t).open();
  addMember(leader, 1n);
  put(leader, 'a', 'of the leader');
  const place = newPlace(t);
  const follower = await place.open();
  put(follower, 'a', 'old');
  let { store } = follower.current;
  const reads = setInterval(() => store.changes(1, 10), 0);
  const index = await transfer(leader, place.dir);
  await follower.install(snapshotAt(index), () => {
    assert.equal(store.changes(1, 10).changes.length, 1);
    clearInterval(reads);
    store = follower.current.store;
  });
  assert.equal(store, follower.current.store);
  await Promise.all([follower.close(), leader.close()]);
});

test('a database that is damaged or of another index is refused, and the state stays', async (t) => {
  const place = newPlace(t);
  const state = await place.open();
  for (let i = 0; i < 100; i += 1) put(state, `key ${i}`, 'v'.repeat(200));
  const database = await state.openDatabase();
  const bytes = Buffer.concat(await Readable.from(database.chunks).toArray());
  database.close();
  await assert.rejects(state.receive(99, Readable.from([bytes]), unending), /of index 100$/);
  const page = Math.floor(bytes.indexOf('key 50') / 4_096) * 4_096;
  bytes.fill(0, page, page + 4_096);
  await assert.rejects(state.receive(100, Readable.from([bytes]), unending), /bbolt: page/);
  assert.deepEqual(await nodeDisk.list(place.dir.snap), []);
  assert.equal(get(state, 'key 50')?.length, 200);
  await state.close();
});

test('a snapshot whose client leaves while it is planned is given up', async (t) => {
  const state = await newPlace(t).open();
  for (let i = 0; i < 3_000; i += 1) put(state, `key ${i}`, 'v'.repeat(200));
  const call = new AbortController();
  const opening = state.openDatabase('client', undefined, call.signal);
  call.abort();
  await assert.rejects(opening, /request canceled/);
  await state.close();
});

test('a database that is being read shows one moment while writes go on', async (t) => {
  const state = await newPlace(t).open();
  addMember(state, 1n);
  put(state, 'a', '1');
  const database = await state.openDatabase();
  put(state, 'a', '2');
  const place = newPlace(t);
  const path = place.dir.receivedDatabase(database.position.index);
  const copy = await place.open();
  const size = await writeChunks(nodeDisk, path, database.chunks);
  assert.equal(size, database.sizeBytes);
  database.close();
  database.close();
  await install(copy, database.position.index);
  assert.deepEqual([get(copy, 'a'), get(state, 'a')], ['1', '2']);
  await Promise.all([copy.close(), state.close()]);
});

test('a snapshot of a replaced state fails without affecting the new state', async (t) => {
  const leader = await newPlace(t).open();
  addMember(leader, 1n);
  put(leader, 'a', 'new');
  const place = newPlace(t);
  const follower = await place.open();
  const reading = await follower.openDatabase();
  await install(follower, await transfer(leader, place.dir));
  assert.equal(get(follower, 'a'), 'new');
  const read = async (): Promise<void> => {
    for await (const chunk of reading.chunks) assert.ok(chunk.length > 0);
  };
  await assert.rejects(read(), /has been replaced or closed/);
  reading.close();
  await Promise.all([follower.close(), leader.close()]);
});

test('a start gives free space back to the disk above the threshold only', async (t) => {
  const place = newPlace(t);
  const first = await place.open();
  const large = 'x'.repeat(100_000);
  for (let i = 0; i < 100; i++) put(first, `k${i}`, large);
  await first.close();
  const state = await place.open();
  const { applier, backend } = state.current;
  const all = { key: utf8Bytes('k'), rangeEnd: utf8Bytes('l') };
  const removal = requestEntry(applier.appliedIndex + 1, 900n, { deleteRange: all });
  applier.applyBatch([removal], () => false, 0);
  const compaction = requestEntry(applier.appliedIndex + 1, 901n, {
    compaction: { revision: 102 },
  });
  for (const entry of applier.applyBatch([compaction], () => false, 0))
    await entry.compaction?.done;
  await backend.checkpoint();
  const before = backend.sizeBytes();
  await state.defragmentAbove(64 * 1024 * 1024);
  assert.equal(backend.sizeBytes(), before);
  await state.defragmentAbove(1024 * 1024);
  const after = backend.sizeBytes();
  await state.close();
  assert.ok(after < before / 2, `${before} bytes, then ${after}`);
});

test('a snapshot read with cursors equals one read through lmdb, byte for byte', async (t) => {
  const state = await newPlace(t).open();
  const { applier, backend } = state.current;
  addMember(state, 1n);
  for (let i = 0; i < 120; i++) {
    put(state, `k${i % 7}`, `${i}.`.repeat(i * 20));
    const removal = { deleteRange: { key: utf8Bytes(`k${i % 5}`) } };
    applier.applyBatch([requestEntry(applier.appliedIndex + 1, 1n, removal)], () => false, 0);
    if (i === 100) await backend.drain();
  }
  const expected = backend.read((txn) => {
    const source = exportBuckets(txn);
    return Buffer.concat([...streamBbolt(source, planBbolt(source))]);
  });
  const database = await state.openDatabase();
  const chunks: Uint8Array[] = [];
  for await (const chunk of database.chunks) chunks.push(chunk);
  await state.close();
  assert.ok(Buffer.concat(chunks).equals(expected));
});

test('an abandoned snapshot or hash does not keep the store from reusing pages', async (t) => {
  const state = await newPlace(t).open();
  const { backend } = state.current;
  for (let i = 0; i < 600; i++) put(state, `k${i}`, 'x'.repeat(1_000));
  await backend.drain();
  const database = await state.openDatabase();
  for await (const _ of database.chunks) break;
  database.close();
  await assert.rejects(state.hash(AbortSignal.abort()), /canceled/);
  const before = backend.sizeBytes();
  const [rounds, value] = [20, Buffer.alloc(100_000)];
  for (let i = 0; i < rounds; i++) {
    backend.write((txn) => txn.put('local', utf8Bytes('overwritten'), value));
    await backend.checkpoint();
  }
  const growth = backend.sizeBytes() - before;
  await state.close();
  assert.ok(growth < (rounds * value.length) / 2, `the file grew by ${growth} bytes`);
});
