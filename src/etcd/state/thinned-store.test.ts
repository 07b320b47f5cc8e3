/** Deleted data gives its space back, also where it shared its pages with data that stays. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { requestEntry } from '../../../test/support/member/state-machine.ts';
import { testSeed } from '../../../test/support/seed.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { silentLog } from '../../base/log.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { InternalRaftRequestInit } from '../../proto/generated/etcdserverpb.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import type { AppliedEntry } from './apply/applier.ts';
import { exportBuckets } from './apply/state-transfer.ts';
import { SimpleTokens } from './auth/simple-token.ts';
import { fillState } from './fill-state.ts';
import { LiveState } from './live-state.ts';
import { systemMachine } from './machine.ts';

const seed = testSeed();
const root = mkdtempSync(`${tmpdir()}/thinned-store-`);
after(() => rmSync(root, { recursive: true }));

function open(dir: string, quotaBytes?: number): Promise<LiveState> {
  const tokens = new SimpleTokens({ ttlMs: 1, tokensMax: 1 });
  const settings = { log: silentLog, leaseTtlSecondsMin: 1, learnersMax: 1, quotaBytes, tokens };
  return LiveState.open({ ...systemMachine, ...settings, dir: new DataDir(dir, '') });
}

function apply({ current: { applier } }: LiveState, requests: InternalRaftRequestInit[]) {
  const first = applier.appliedIndex + 1;
  const entries = requests.map((request, i) => requestEntry(first + i, 1n, request));
  const applied: AppliedEntry[] = [];
  while (applied.length < entries.length) {
    applied.push(...applier.applyBatch(entries.slice(applied.length), () => false, 0));
  }
  return applied;
}

async function compact(state: LiveState): Promise<void> {
  apply(state, [{ put: { key: utf8Bytes('last') } }]);
  const revision = state.current.store.currentRevision;
  await apply(state, [{ compaction: { revision } }])[0]?.compaction?.done;
}

function restoredBytes({ current: { backend } }: LiveState): Promise<number> {
  const entries = backend.read(
    (txn) => new Map(exportBuckets(txn).buckets.map((one) => [one.name, [...one.entries()]])),
  );
  return fillState(
    { path: mkdtempSync(`${root}/`), disk: nodeDisk, log: silentLog },
    { buckets: () => [...entries.keys()], entries: (name) => entries.get(name) ?? [] },
    (restored) => restored.sizeBytes(),
  );
}

type Population = {
  readonly count: number;
  readonly bytes: (random: Random) => number;
  readonly stays: (at: number, random: Random) => boolean;
};

const populations: Readonly<Record<string, Population>> = {
  'one object of three in each page': { count: 4_500, bytes: () => 1_100, stays: (i) => i % 3 < 1 },
  'objects that fill no page well': { count: 3_000, bytes: () => 1_400, stays: (i) => i % 2 < 1 },
  'mixed sizes, thinned at random': {
    count: 4_000,
    bytes: (random) => Math.floor(200 * 25 ** (random.below(1_000) / 1_000)),
    stays: (_, random) => random.below(10) < 4,
  },
  'small objects, of which the older half is thinned': {
    count: 8_000,
    bytes: (random) => 200 + random.below(200),
    stays: (i, random) => i > 4_000 || random.below(10) < 4,
  },
};

async function thinned(dir: string, { count, bytes, stays }: Population): Promise<LiveState> {
  const random = seededRandom(seed);
  const state = await open(dir);
  const keys = Array.from({ length: count }, (_, i) => utf8Bytes(`kind${i % 7}/${i}`));
  const puts = keys.map((key) => ({ put: { key, value: new Uint8Array(bytes(random)) } }));
  const doomed = keys.filter((_, i) => !stays(i, random));
  apply(state, [...puts, ...doomed.map((key) => ({ deleteRange: { key } }))]);
  await compact(state);
  return state;
}

function assertNear(what: string, bytes: number, expected: number): void {
  const message = `${what}: ${bytes} bytes, not about ${expected} (seed ${seed})`;
  assert.ok(Math.abs(bytes / expected - 1) <= 0.1, message);
}

for (const [name, population] of Object.entries(populations)) {
  test(`${name}: the size in use and a defragmented file are those of a restore`, async () => {
    const state = await thinned(mkdtempSync(`${root}/`), population);
    const { backend } = state.current;
    const restored = await restoredBytes(state);
    assertNear('in use', backend.sizeInUseBytes(), restored);
    await state.defragment();
    assertNear('the file', backend.sizeBytes(), restored);
    const inUse = backend.sizeInUseBytes();
    await backend.measureSlack();
    assert.equal(backend.sizeInUseBytes(), inUse, 'another defragmentation would gain nothing');
    await state.close();
  });
}

test('half-empty pages do not count against the quota, from the first write after a start', async () => {
  const dir = mkdtempSync(`${root}/`);
  const first = await thinned(dir, Object.values(populations)[0] as Population);
  const quotaBytes = Math.floor(1.5 * (await restoredBytes(first)));
  await first.close();
  const state = await open(dir, quotaBytes);
  const { backend } = state.current;
  const before = backend.sizeInUseBytes();
  const put = (i: number) => ({ put: { key: utf8Bytes(`${i}`), value: new Uint8Array(40_000) } });
  assert.ok(before < quotaBytes && backend.sizeBytes() > quotaBytes);
  apply(state, [0, 1, 2, 3, 4].map(put));
  await backend.drain();
  assert.ok(backend.sizeInUseBytes() >= before + 200_000, 'new pages count in full');
  await state.close();
});
