/** Damages a real store at random, and compares every answer with that of the intact store. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { pick } from '../../../test/sim/operator/draw.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { testSeed } from '../../../test/support/seed.ts';
import {
  answersOf,
  mapOf,
  refused,
  type StoredPage,
  type StoreMap,
  StoreOnDisk,
} from '../../../test/support/storage/store-on-disk.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import { checkDir } from '../db/damage/check.ts';
import { isLeaf, keyAt, keyCountOf, nodeAt } from '../storage/backend/lmdb/lmdb-page.ts';

const seed = testSeed();
const root = mkdtempSync(join(tmpdir(), 'damaged-store-'));
const sample = new StoreOnDisk(join(root, 'sample'));
let earlier: StoreMap;
let expected: Map<string, string>;

before(async () => {
  console.log(`damaged store seed ${seed}`);
  earlier = mapOf(await sample.fill());
  const state = await (await sample.copyTo(join(root, 'intact'))).open({ walks: true });
  expected = await answersOf(state);
  assert.equal(state.damage.finding, undefined);
  assert.ok(![...expected.values()].includes(refused));
  await state.close();
});
after(() => rmSync(root, { recursive: true }));

function flip(bytes: Buffer, random: Random): void {
  const at = random.below(bytes.length);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at);
}

/** Returns what the member answered and found, or undefined if it refused to start. */
async function trial(what: string, walks: boolean, damage: (map: StoreMap) => void) {
  const copy = await sample.copyTo(join(root, 'copy'), damage);
  try {
    const { findings } = await checkDir(await copy.stateDir(), '');
    const state = await copy.open({ walks }).catch((error: { exitReason?: string }) => {
      if (error.exitReason !== 'DamagedData') throw error;
      return undefined;
    });
    const isFoundOffline = findings.described.length > 0;
    if (state === undefined) return { isFoundOffline };
    const finding = state.damage.finding;
    const answers = await answersOf(state);
    await state.close();
    const wrong = [...answers].filter(([key, it]) => it !== refused && it !== expected.get(key));
    assert.deepEqual(wrong.slice(0, 5), [], what);
    return { isFoundOffline, finding, answers };
  } finally {
    rmSync(copy.root, { recursive: true });
  }
}

const tables = ['history', 'index', 'index_long', 'graves', 'lease_keys', 'checksums'];
const smallTables = ['lease', 'authUsers', 'authRoles', 'members', 'meta'];

for (const table of [...tables, ...smallTables]) {
  test(`no changed bit of a record gives a wrong answer, even before a walk: ${table}`, async () => {
    const isLarge = table === 'history' || table === 'index';
    for (let round = 0; round < rounds(isLarge ? 16 : 3); round++) {
      const random = seededRandom(seed + round);
      const what = `SEED=${seed + round}`;
      const { isFoundOffline } = await trial(what, false, ({ records }) => {
        const record = pick(
          random,
          records.filter((one) => one.table === table),
        );
        flip(record.value.length > 0 && random.below(2) === 0 ? record.value : record.key, random);
      });
      assert.ok(isFoundOffline, `db check missed it: ${what}`);
    }
  });
}

function firstKeyOf({ page }: StoredPage): Buffer {
  return keyAt(page, nodeAt(page, 0));
}

const isOfKeys = ({ table }: StoredPage): boolean => table === 'history' || table === 'index';
const treeDamages: Record<string, (pages: readonly StoredPage[], random: Random) => void> = {
  'a zeroed page': (pages, random) => void pick(random, pages).page.fill(0),
  'a lost write': (pages, random) => {
    const pairs = pages.flatMap((now) =>
      earlier.pages
        .filter((old) => old.table === now.table && isLeaf(old.page) && isLeaf(now.page))
        .filter((old) => isOfKeys(old) && firstKeyOf(old).equals(firstKeyOf(now)))
        .filter((old) => !old.page.subarray(16).equals(now.page.subarray(16)))
        .map((old) => [old.page, now.page] as const),
    );
    // The page keeps its number, as if the disk had dropped a write in place.
    const [old, now] = pick(random, pairs);
    old.copy(now, 8, 8);
  },
  'a changed key in an inner page': (pages, random) => {
    const { page } = pick(
      random,
      pages.filter((one) => isOfKeys(one) && !isLeaf(one.page)),
    );
    // Its last byte could change without harm.
    const key = keyAt(page, nodeAt(page, 1 + random.below(keyCountOf(page) - 1)));
    flip(key.subarray(0, 4), random);
  },
};

for (const [kind, damage] of Object.entries(treeDamages)) {
  test(`a start finds ${kind}, and then gives no wrong answer`, async () => {
    for (let round = 0; round < rounds(10); round++) {
      const what = `SEED=${seed + round}`;
      const { isFoundOffline, finding, answers } = await trial(what, true, ({ pages }) =>
        damage(pages, seededRandom(seed + round)),
      );
      assert.ok(isFoundOffline, `db check missed it: ${what}`);
      assert.ok(answers === undefined || finding !== undefined, `the start missed it: ${what}`);
    }
  });
}
