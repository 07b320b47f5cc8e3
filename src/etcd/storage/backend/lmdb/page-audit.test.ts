/**
 * Works the real binding as a member does, and checks after each transaction that every page
 * is either used or free. A fault in the binding's free list can also end the test's process.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../../test/support/manual-clock.ts';
import { rounds } from '../../../../../test/support/rounds.ts';
import { testSeed } from '../../../../../test/support/seed.ts';
import { assertSoundPages } from '../../../../../test/support/storage/sound-pages.ts';
import { silentLog } from '../../../../base/log.ts';
import { type Random, seededRandom } from '../../../../base/random.ts';
import { nodeDisk } from '../../file-system/node-disk.ts';
import { backendKeyBytesMax, cursorsOf, type PinnedRead, type WriteTxn } from '../backend.ts';
import { WriteBehindBackend } from '../write-behind/write-behind.ts';
import { decodeCheckpoint } from './checkpoint-file.ts';
import { LmdbBackend } from './lmdb-backend.ts';
import { headerBytes, nodeBytesMax } from './lmdb-page.ts';
import { checkpointName, pageBytes } from './prepare-file.ts';

const tables = ['history', 'index', 'index_long'] as const;
type Table = (typeof tables)[number];
/** Each table's values by the number of their key. */
type Contents = Record<Table, Map<number, Buffer>>;

/** Values are pieces of this, so that the expected contents take no memory. */
const noise = Buffer.from(Array.from({ length: 400_000 }, (_, i) => (i * i) % 251));

/** The number sorts first. The rest gives a table's keys any length up to the longest. */
function keyOf(table: Table, number: number): Buffer {
  const length = table === 'index_long' ? 4 + ((number * 7_919) % (backendKeyBytesMax - 3)) : 12;
  const key = Buffer.alloc(length);
  key.writeUInt32BE(number);
  return key;
}

/** A member's store, with what it should hold. */
class AuditedStore {
  readonly #base: string;
  readonly #random: Random;
  readonly #contents: Contents = { history: new Map(), index: new Map(), index_long: new Map() };
  readonly #pins: { readonly pin: PinnedRead; readonly contents: Contents }[] = [];
  #dir: string;
  #backend!: WriteBehindBackend;
  #revision = 0;
  audits = 0;

  constructor(t: TestContext, seed: number) {
    this.#base = mkdtempSync(`${tmpdir()}/etcdts-page-audit-`);
    t.after(() => rmSync(this.#base, { recursive: true, force: true }));
    this.#dir = `${this.#base}/first`;
    this.#random = seededRandom(seed);
  }

  get backend(): WriteBehindBackend {
    return this.#backend;
  }

  async open(): Promise<void> {
    const [dir, clock] = [this.#dir, new ManualClock()];
    const committed = (): void => {
      assertSoundPages(dir);
      this.audits += 1;
    };
    const options = { dir, disk: nodeDisk, log: silentLog, isSynced: false };
    const below = await LmdbBackend.open({ ...options, commitMeter: { clock, committed } });
    this.#backend = new WriteBehindBackend(below, clock);
    await this.#backend.checkpoint();
  }

  async close(): Promise<void> {
    while (this.#pins.length > 0) this.unpin();
    await this.#backend.close();
  }

  /** An undefined length deletes the key. */
  set(txn: WriteTxn, table: Table, number: number, bytes: number | undefined): void {
    if (bytes === undefined) {
      this.#contents[table].delete(number);
      return txn.delete(table, keyOf(table, number));
    }
    const value = noise.subarray(this.#random.below(1_000)).subarray(0, bytes);
    this.#contents[table].set(number, value);
    if (table === 'history') txn.append(table, keyOf(table, number), value);
    else txn.put(table, keyOf(table, number), value);
  }

  /** Starts a new layer of pending writes, as a snapshot or a long list does. */
  pin(): void {
    if (this.#pins.length === 3) this.unpin();
    const copies = tables.map((table) => [table, new Map(this.#contents[table])]);
    this.#pins.push({ pin: this.#backend.pin(), contents: Object.fromEntries(copies) as Contents });
  }

  unpin(): void {
    for (const { pin, contents } of this.#pins.splice(this.#random.below(this.#pins.length), 1)) {
      for (const table of tables) {
        for (const [number, value] of contents[table]) {
          assert.ok(value.equals(pin.get(table, keyOf(table, number)) ?? assert.fail('lost')));
        }
      }
      pin.close();
    }
  }

  async step(): Promise<void> {
    const draw = this.#random.below(100);
    if (draw < 22) this.#append();
    else if (draw < 37) this.#change();
    else if (draw < 41) await this.#changeTwice();
    else if (draw < 56) this.#compact();
    else if (draw < 59) this.pin();
    else if (draw < 69) this.unpin();
    else if (draw < 80) await this.#backend.drain();
    else if (draw < 94) await this.#checkpoint();
    else if (draw < 96) await this.#snapshot();
    else await this.#reopen(draw === 99);
    await this.#backend.room();
  }

  /** How many values a write has, and a source of lengths. Lengths come in batches of one kind. */
  #batch(): { readonly count: number; readonly bytes: () => number } {
    const below = (limit: number): number => this.#random.below(limit);
    const kinds: readonly (readonly [countMax: number, bytes: () => number])[] = [
      [2_000, () => below(100)],
      [1_000, () => below(nodeBytesMax)],
      [500, () => nodeBytesMax - 40 + below(60)],
      [300, () => (1 + below(3)) * pageBytes - headerBytes - 1 + below(3)],
      [200, () => below(30_000)],
      [4, () => below(noise.length - 1_000)],
    ];
    const [countMax, bytes] = kinds[below(kinds.length)] ?? assert.fail();
    return { count: 1 + below(below(3) === 0 ? Math.min(countMax, 10) : countMax), bytes };
  }

  #append(): void {
    const { count, bytes } = this.#batch();
    this.#backend.write((txn) => {
      for (let i = 0; i < count; i++) this.set(txn, 'history', ++this.#revision, bytes());
    });
  }

  #change(): void {
    const table = this.#random.below(2) === 0 ? 'index' : 'index_long';
    const { count, bytes } = this.#batch();
    this.#backend.write((txn) => {
      for (let i = 0; i < count; i++) {
        const number = this.#random.below(600);
        this.set(txn, table, number, this.#random.below(4) === 0 ? undefined : bytes());
      }
    });
  }

  /** Appends until a transaction finds no free page left. */
  async useUpFreePages(): Promise<void> {
    await this.#checkpoint();
    await this.#checkpoint();
    const [sizeBytes, inUseBytes] = [this.#backend.sizeBytes(), this.#backend.sizeInUseBytes()];
    this.#backend.write((txn) => {
      for (let bytes = inUseBytes; bytes < sizeBytes + 20 * pageBytes; bytes += pageBytes) {
        this.set(txn, 'history', ++this.#revision, 3_000);
      }
    });
    await this.#backend.drain();
  }

  /** One transaction of lmdb gets both layers, and so frees pages that it has just taken. */
  async growTwice(count: number, step: number, bytes: number): Promise<void> {
    const put = (every: number, length: number): void =>
      this.#backend.write((txn) => {
        for (let i = 0; i < count; i += every) this.set(txn, 'index', 1_000 + i, length);
      });
    put(1, bytes);
    this.pin();
    put(step, bytes + pageBytes);
    await this.#backend.drain();
    this.unpin();
  }

  async #changeTwice(): Promise<void> {
    const below = (limit: number): number => this.#random.below(limit);
    if (below(2) === 0) await this.useUpFreePages();
    await this.growTwice(1_000 + below(200), 2 + below(2), nodeBytesMax + below(500));
  }

  /** Deletes old history in order: all of it, or so that the free pages are scattered. */
  #compact(): void {
    const numbers = [...this.#contents.history.keys()];
    const old = numbers.slice(0, this.#random.below(numbers.length + 1));
    const every = 1 + this.#random.below(3);
    this.#backend.write((txn) => {
      for (const [i, number] of old.entries()) {
        if (i % every === 0) this.set(txn, 'history', number, undefined);
      }
    });
  }

  /** The commits since the last checkpoint must have left its pages alone. */
  async #checkpoint(): Promise<void> {
    await this.#backend.drain();
    const { metaPages } = decodeCheckpoint(readFileSync(`${this.#dir}/${checkpointName}`));
    assertSoundPages(this.#dir, metaPages);
    await this.#backend.checkpoint();
  }

  /** Reads the file's pages as a snapshot does, while commits go on. */
  async #snapshot(): Promise<void> {
    const expected = [...this.#contents.history.values()];
    const pin = this.#backend.pin();
    const cursor = (await cursorsOf(pin))('history');
    this.#compact();
    await this.#checkpoint();
    this.#append();
    await this.#checkpoint();
    for (const value of expected) {
      assert.ok(cursor.next());
      const found = Buffer.alloc(cursor.valueBytes);
      cursor.copyValue(found, 0, 0, found.length);
      assert.ok(found.equals(value));
    }
    assert.equal(cursor.next(), false);
    pin.close();
  }

  async #reopen(isCopied: boolean): Promise<void> {
    const [old, copy] = [this.#dir, `${this.#base}/${this.audits}`];
    if (isCopied) await this.#backend.copyTo(copy);
    await this.close();
    if (isCopied) {
      rmSync(old, { recursive: true });
      this.#dir = copy;
    }
    await this.open();
    this.pin();
    this.unpin();
  }
}

async function churn(t: TestContext, seed: number, steps: number): Promise<void> {
  const store = new AuditedStore(t, seed);
  await store.open();
  for (let step = 0; step < steps; step++) await store.step();
  store.pin();
  await store.close();
  assert.ok(store.audits > 1, 'the transactions were audited');
}

test('a commit may free the pages that it took, after one that used up the free list', async (t) => {
  const store = new AuditedStore(t, 1);
  await store.open();
  await store.useUpFreePages();
  await store.growTwice(1_000, 2, 2_100);
  await store.close();
});

const seed = testSeed();
// More rounds are more stores, because an audit takes longer as its store grows.
for (let round = seed; round < seed + rounds(1); round++) {
  test(`every page stays either used or free (seed ${round})`, (t) => churn(t, round, 80));
}
