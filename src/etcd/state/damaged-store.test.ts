/** What a state does with a damaged record, and that it finds nothing in an intact store. */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { openState } from '../../../test/support/storage/sample-state.ts';
import {
  answersOf,
  apply,
  keyOf,
  mapOf,
  putAll,
  range,
  refused,
  type StoredRecord,
  type StoreMap,
  StoreOnDisk,
  snapshotOf,
} from '../../../test/support/storage/store-on-disk.ts';
import { emptyBytes, utf8Bytes } from '../../base/bytes.ts';
import { DamageError } from '../../proto/errors.ts';
import {
  decodeInternalRaftRequest,
  encodeInternalRaftRequest,
  type InternalRaftRequestInit,
} from '../../proto/generated/etcdserverpb.ts';
import { runDb } from '../db/db.ts';
import { headerBytes, isLeaf } from '../storage/backend/lmdb/lmdb-page.ts';
import { dataName, pageBytes } from '../storage/backend/lmdb/prepare-file.ts';
import type { LiveState } from './live-state.ts';
import { systemMachine } from './machine.ts';
import { walkStore } from './store-walk.ts';

const root = mkdtempSync(join(tmpdir(), 'damaged-store-'));
const sample = new StoreOnDisk(join(root, 'sample'));
let earlier: StoreMap;
let copies = 0;
const newDir = (): string => join(root, `copy-${copies++}`);

before(async () => (earlier = mapOf(await sample.fill())));
after(() => rmSync(root, { recursive: true }));

function flipLast(bytes: Buffer): void {
  bytes.writeUInt8(bytes.readUInt8(bytes.length - 1) ^ 1, bytes.length - 1);
}

const isOfHistory = ({ table }: StoredRecord): boolean => table === 'history';

/** Changes the last byte of the first record of this table whose key or value has the text. */
function damage(table: string, text: string | Uint8Array) {
  return ({ records }: StoreMap): void => {
    const { value } = records.find(
      (one) => one.table === table && (one.key.includes(text) || one.value.includes(text)),
    )!;
    flipLast(value);
  };
}

const damagedValue = damage('history', 'later 100;');

async function check(state: LiveState, request: InternalRaftRequestInit): Promise<void> {
  const decoded = decodeInternalRaftRequest(encodeInternalRaftRequest(request));
  await state.current.store.checkWrite(decoded);
}

function walk({ current: { backend } }: LiveState): Promise<boolean> {
  const { signal } = new AbortController();
  return walkStore({ ...systemMachine, backend, signal, restPerWork: () => 0, found: () => {} });
}

test('a damaged value fails only the calls that need it, and a put replaces it', async () => {
  const state = await (await sample.copyTo(newDir(), damagedValue)).open({ walks: true });
  assert.match(state.damage.finding ?? '', /^the record of revision \d+ does not match/);
  const failed = [...(await answersOf(state))].filter(([, answer]) => answer === refused);
  assert.deepEqual(
    failed.map(([question]) => question),
    ['list', 'old list', 'get 100', 'old get 100', 'page 100', 'events 402', 'hash', 'snapshot'],
  );
  assert.throws(() => range(state, { key: keyOf(100) }), /cannot read the key "key\/1200"/);
  const put = { key: keyOf(100), value: utf8Bytes('written again') };
  await assert.rejects(check(state, { put: { ...put, prevKv: true } }), DamageError);
  await check(state, { put });
  void apply(state, { put });
  assert.match(range(state, { key: keyOf(100) }), /written again/);
  await state.close();
});

test('a write that needs a damaged record is refused, and its entry is not applied', async () => {
  const key = keyOf(70);
  const state = await (await sample.copyTo(newDir(), damage('index', key))).open({ walks: false });
  const writes: InternalRaftRequestInit[] = [
    { put: { key } },
    { deleteRange: { key: keyOf(60), rangeEnd: keyOf(80) } },
    { txn: { compare: [{ key }] } },
    { txn: { failure: [{ requestTxn: { success: [{ requestPut: { key } }] } }] } },
    { leaseRevoke: { ID: 1n } },
  ];
  for (const write of writes) await assert.rejects(check(state, write), DamageError);
  await check(state, { put: { key: keyOf(71) } });
  const { currentRevision } = state.current.store;
  assert.throws(() => apply(state, { put: { key } }), { exitReason: 'DamagedData' });
  assert.equal(state.current.store.currentRevision, currentRevision);
  await state.close();
});

test("damage to a deleted key's record in graves refuses no write of the live keys around it", async () => {
  const copy = await sample.copyTo(newDir(), damage('graves', keyOf(25)));
  const state = await copy.open({ walks: true });
  await assert.rejects(check(state, { put: { key: keyOf(25) } }), DamageError);
  await check(state, { put: { key: keyOf(24) } });
  await check(state, { deleteRange: { key: keyOf(26), rangeEnd: keyOf(40) } });
  await state.close();
});

/** Overwrites the end of a key in the index of an open store. */
async function overwriteKey(store: StoreOnDisk, key: Uint8Array, end: string): Promise<void> {
  const file = await store.file();
  const found = mapOf(file).records.find((one) => one.table === 'index' && one.key.equals(key))!;
  const handle = await open(join(await store.stateDir(), dataName), 'r+');
  await handle.write(end, found.key.byteOffset - file.byteOffset + key.length - end.length);
  await handle.close();
}

const between = Array.from({ length: 60 }, (_, i) => utf8Bytes(`key/${1_040 + (i % 12)}-${i}`));
for (const [what, end, written, closesIndex] of [
  ['new keys in a page that is out of order', '9990', between, false],
  // lmdb misses the old records and keeps them. The wrong sum then looks like a lost write.
  ['updates in a page that is out of order', '9990', [21, 22, 23, 24].map(keyOf), true],
  // The damaged key stays in order. The new key comes between it and the key that it was.
  ['a new key beside a damaged one', '1041', [utf8Bytes('key/1040-0')], false],
] as const) {
  test(`a commit of ${what} leads to no wrong answer, also after a restart`, async () => {
    const answers: Map<string, string>[] = [];
    for (const isDamaged of [false, true]) {
      const copy = await sample.copyTo(newDir());
      let state = await copy.open({ walks: true });
      // The lookups come from the cache from here on, so only the commit searches the file.
      for (const key of written) range(state, { key });
      if (isDamaged) await overwriteKey(copy, keyOf(20), end);
      for (const key of written) void apply(state, { put: { key } });
      assert.equal(state.damage.finding, undefined);
      await state.current.backend.drain();
      assert.equal(state.damage.finding !== undefined, isDamaged);
      answers.push(await answersOf(state));
      await state.close();
      state = await copy.open({ walks: true });
      answers.push(await answersOf(state));
      await state.close();
    }
    for (const damaged of answers.slice(2)) {
      const other = [...damaged].filter(([asked, answer]) => answer !== answers[0]?.get(asked));
      assert.deepEqual(new Set(other.map(([, answer]) => answer)), new Set([refused]));
    }
    const isFarKeyRefused = answers.slice(2).map((one) => one.get('get 290') === refused);
    assert.deepEqual(isFarKeyRefused, [false, closesIndex]);
  });
}

test('a read of a damaged page fails no other read, although a checkpoint shares its reader', async () => {
  const copy = await sample.copyTo(newDir());
  const state = await copy.open({ walks: false });
  await state.current.backend.checkpoint();
  const pin = state.current.backend.pin();
  const file = await copy.file();
  const { value } = mapOf(file).records.find((one) => one.value.includes('later 100;'))!;
  const handle = await open(join(await copy.stateDir(), dataName), 'r+');
  const at = value.byteOffset - file.byteOffset;
  await handle.write(Buffer.alloc(pageBytes), 0, pageBytes, at - (at % pageBytes));
  await handle.close();
  for (let time = 0; time < 2; time++) {
    assert.throws(() => range(state, { key: keyOf(100) }), DamageError);
    assert.match(range(state, { key: keyOf(200 + time) }), /later 20/);
  }
  assert.throws(() => pin.get('index', keyOf(1)), DamageError);
  pin.close();
  void apply(state, { put: { key: keyOf(1) } });
  await state.close();
});

const leavesOf = ({ pages }: StoreMap, name: string): Buffer[] =>
  pages.filter(({ table, page }) => table === name && isLeaf(page)).map(({ page }) => page);

/** Gives the first leaf of the index its earlier content, which looks intact. */
function loseIndexWrite(map: StoreMap): void {
  leavesOf(earlier, 'index')[0]!.copy(leavesOf(map, 'index')[0]!, 8, 8);
}

/** Drops the last record of an early leaf of the history, as the leaf was before that append. */
function loseHistoryWrite(map: StoreMap): void {
  const leaf = leavesOf(map, 'history')[1]!;
  const lowerAt = headerBytes - 4;
  leaf.writeUInt16LE(leaf.readUInt16LE(lowerAt) - 2, lowerAt);
}

const zeroLateLeaf = (table: string) => (map: StoreMap) =>
  void leavesOf(map, table).at(-2)!.fill(0);
const damageSums = (map: StoreMap): void =>
  flipLast(map.records.findLast(({ table }) => table === 'checksums')!.value);
const damageLateRevision = ({ records }: StoreMap): void =>
  flipLast(records.filter(isOfHistory).at(-20)!.key);

/** Opens a copy of the sample after these requests, and with these damages. */
async function openDamaged(
  damages: readonly ((map: StoreMap) => void)[],
  requests: readonly InternalRaftRequestInit[] = [],
): Promise<LiveState> {
  const copy = await sample.copyTo(newDir());
  // A checkpoint follows each request, because the state is closed.
  for (const request of [...requests, { leaseGrant: { ID: 2n, TTL: 9 } }]) {
    const state = await copy.open({ walks: false });
    void apply(state, request);
    await state.close();
  }
  // The file is changed in place, because a copy that lacks pages does not open.
  const file = await copy.file();
  const map = mapOf(file);
  for (const one of damages) one(map);
  writeFileSync(join(await copy.stateDir(), dataName), file);
  return await copy.open({ walks: true });
}

for (const [what, lose, hide] of [
  ['a zeroed page of the index', loseIndexWrite, zeroLateLeaf('index')],
  ['a damaged record of the sums', loseIndexWrite, damageSums],
  ['a zeroed page of the history', loseHistoryWrite, zeroLateLeaf('history')],
  ['a damaged key of the history', loseHistoryWrite, damageLateRevision],
] as const) {
  test(`${what} does not hide a lost write elsewhere`, async () => {
    const answers: Map<string, string>[] = [];
    for (const damages of [[], [lose, hide]]) {
      const state = await openDamaged(damages);
      answers.push(await answersOf(state));
      await state.close();
    }
    const other = [...answers[1]!].filter(([asked, answer]) => answer !== answers[0]!.get(asked));
    assert.deepEqual(new Set(other.map(([, answer]) => answer)), new Set([refused]));
  });
}

for (const [what, damaged] of [
  ['a zeroed page of the history', zeroLateLeaf('history')],
  ['a damaged key of the history', damageLateRevision],
  ['a damaged checksum of the sums', damageSums],
] as const) {
  test(`${what} alone leaves other keys readable and writable`, async () => {
    const state = await openDamaged([damaged]);
    assert.notEqual(state.damage.finding, undefined);
    const put = { key: keyOf(1), value: utf8Bytes('written again') };
    await check(state, { put });
    void apply(state, { put });
    await state.current.backend.drain();
    assert.match(range(state, { key: keyOf(1), rangeEnd: keyOf(3) }), /written again.*later 2;/s);
    await state.close();
  });
}

test('an event that comes from an outdated index is not served after the walk', async () => {
  const copy = await sample.copyTo(newDir(), loseIndexWrite);
  const unaware = await copy.open({ walks: false });
  void apply(unaware, { put: { key: keyOf(0) } });
  await unaware.close();
  const state = await copy.open({ walks: true });
  const { store } = state.current;
  assert.throws(() => store.changes(store.currentRevision, 1), DamageError);
  await state.close();
});

const lastLeaf = (map: StoreMap): Buffer => leavesOf(map, 'history').at(-1)!;

/** Opens the sample after a deletion at revision 618. */
async function openAfterDeletion(damaged: (map: StoreMap) => void): Promise<LiveState> {
  const state = await openDamaged([damaged], [{ deleteRange: { key: keyOf(2) } }]);
  assert.match(state.damage.finding ?? '', /history|revision/);
  assert.equal(state.current.store.currentRevision, 618);
  return state;
}

test('a member whose history has lost its last record knows its revision, and takes writes', async () => {
  const before = lastLeaf(mapOf(await sample.file()));
  const state = await openAfterDeletion((map) => before.copy(lastLeaf(map), 8, 8));
  const put = { key: keyOf(1), value: utf8Bytes('written again') };
  await check(state, { put });
  void apply(state, { put });
  await state.current.backend.drain();
  assert.match(range(state, { key: keyOf(1) }), /written again/);
  assert.throws(() => state.current.store.changes(618, 10), DamageError);
  await state.close();
});

for (const [what, damaged] of [
  ['page', (map: StoreMap) => void lastLeaf(map).fill(0)],
  ['key', ({ records }: StoreMap) => void (records.findLast(isOfHistory)!.key[2] = 1)],
] as const) {
  test(`a damaged last ${what} of the history refuses writes, and the member serves reads`, async () => {
    const state = await openAfterDeletion(damaged);
    assert.match(range(state, { key: keyOf(1) }), /later 1;/);
    await assert.rejects(check(state, { put: { key: keyOf(1) } }), /the end of its history/);
    await state.close();
  });
}

test('a compaction waits while there is a finding, and a defragmentation fails', async () => {
  const state = await (await sample.copyTo(newDir(), damagedValue)).open({ walks: true });
  const { backend, store } = state.current;
  const versions = (): number => backend.read((txn) => txn.count('history', emptyBytes, undefined));
  const atFirst = versions();
  void apply(state, { compaction: { revision: store.currentRevision } })?.catch(() => {});
  await assert.rejects(state.defragment(), /checksum/);
  assert.equal(versions(), atFirst);
  await state.close();
});

test('a finding outlasts a restart, and ends once the record reads right again', async () => {
  const copy = await sample.copyTo(newDir(), damagedValue);
  await (await copy.open({ walks: true })).close();
  const findings = [];
  for (const isMended of [false, true]) {
    if (isMended) {
      const file = await copy.file();
      damagedValue(mapOf(file));
      writeFileSync(join(await copy.stateDir(), dataName), file);
    }
    const state = await copy.open({ walks: true });
    findings.push(state.damage.finding !== undefined);
    await state.close();
  }
  assert.deepEqual(findings, [true, false]);
});

test('walks beside writes, compactions and defragmentations find nothing', async () => {
  const state = await (await sample.copyTo(newDir())).open({ walks: true });
  for (let round = 0; round < 4; round++) {
    const walks = [walk(state)];
    putAll(state, `round ${round}`);
    void apply(state, { deleteRange: { key: keyOf(round * 20), rangeEnd: keyOf(200) } });
    const revision = state.current.store.currentRevision - 10;
    const compacted = apply(state, { compaction: { revision } });
    await state.current.backend.drain();
    walks.push(walk(state));
    await Promise.all([compacted, state.defragment(), snapshotOf(state)]);
    // A walk of a store that is replaced meanwhile may give up.
    const ends = await Promise.all(walks.map((one) => one.catch(() => true)));
    assert.deepEqual([...ends, await walk(state)], [true, true, true]);
  }
  assert.equal(state.damage.finding, undefined);
  await state.close();
});

test("an earlier release's store has no finding, and gains checksums beside writes", async () => {
  const copy = await sample.copyTo(newDir());
  const earlier = await openState(await copy.stateDir());
  earlier.write((txn) => txn.put('meta', utf8Bytes('from 0.9'), utf8Bytes('no checksum')));
  await earlier.close();
  const state = await copy.open({ walks: true });
  assert.equal(state.current.backend.hasChecksums, false);
  const rewritten = state.defragment();
  putAll(state, 'meanwhile');
  await rewritten;
  assert.equal(state.current.backend.hasChecksums, true);
  await state.current.backend.drain();
  assert.deepEqual([await walk(state), state.damage.finding], [true, undefined]);
  await state.close();
  const damaged = await copy.copyTo(newDir(), damage('meta', 'from 0.9'));
  const again = await damaged.open({ walks: true });
  assert.match(again.damage.finding ?? '', /table meta/);
  await again.close();
});

for (const [which, damaged] of [
  ['an earlier', damagedValue],
  ['the last', ({ records }: StoreMap) => flipLast(records.findLast(isOfHistory)!.value)],
] as const) {
  test(`surgery drops ${which} version only if asked to, and no watch skips it`, async () => {
    const [copy, output] = [await sample.copyTo(newDir(), damaged), new StoreOnDisk(newDir())];
    const state = await copy.stateDir();
    const db = async (...argv: string[]) => {
      let text = '';
      const sink = { write: (part: string) => (text += part) };
      return { code: await runDb(argv, { out: sink, err: sink }), text };
    };
    const salvaged = newDir();
    const surgery = ['surgery', 'rebuild-derived', state, '--output', salvaged];
    assert.equal((await db('check', state)).code, 2);
    assert.match((await db(...surgery)).text, /--skip-damaged/);
    const { code, text } = await db(...surgery, '--skip-damaged');
    assert.equal(code, 0, text);
    assert.match(text, /^lost: table history: the record of revision \d+ does not match/m);
    const changed =
      which === 'the last' ? /"key\/1570" was deleted, and is back/ : /"key\/1200" is back at/;
    assert.match(text, changed);
    assert.equal(text.match(/^changed: "/gm)?.length, 1);
    cpSync(salvaged, await output.stateDir(), { recursive: true });
    const opened = await output.open({ walks: true });
    const { store } = opened.current;
    assert.deepEqual([store.currentRevision, opened.damage.finding], [1_000_000_617, undefined]);
    assert.throws(() => store.changes(400, 1_000), /has been compacted/);
    await store.resumeCompaction();
    assert.match(range(opened, { key: keyOf(100) }), which === 'the last' ? /later/ : /first/);
    await opened.close();
  });
}
