import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { consumed, endsLoan } from '../../../base/buffers/lent-buffers.ts';
import { equalBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { systemClock } from '../../../base/clock.ts';
import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { silentLog as log } from '../../../base/log.ts';
import { type Random, seededRandom } from '../../../base/random.ts';
import { decodeRangeRequest, encodeRangeRequest } from '../../../proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../../proto/generated/mvccpb.ts';
import { LmdbBackend } from '../../storage/backend/lmdb/lmdb-backend.ts';
import { ReplaceableBackend } from '../../storage/backend/replaceable-backend.ts';
import { WriteBehindBackend } from '../../storage/backend/write-behind/write-behind.ts';
import { nodeDisk as disk } from '../../storage/file-system/node-disk.ts';
import { keyValuesIn } from './entry-run.ts';

const seed = testSeed();
const keyCount = 200;
const keyAt = (i: number): string => `${1_000 + i}`.padEnd([4, 40, 600, 2_000][i % 9] ?? 5, 'k');

/** A store, and a map of its keys for each revision. */
class ModelledStore {
  loans = 0;
  readonly #machine: StateMachine;
  readonly #random: Random = seededRandom(seed);
  readonly #states = new Map([[1, new Map<string, Buffer>()]]);

  constructor(machine: StateMachine) {
    this.#machine = machine;
  }

  write(): void {
    const random = this.#random;
    const { store } = this.#machine.state;
    const state = new Map(this.#states.get(store.currentRevision));
    const key = keyAt(random.below(keyCount));
    if (random.below(8) === 0) {
      this.#machine.apply({ deleteRange: { key: utf8Bytes(key) } });
      state.delete(key);
    } else {
      const bytes = random.below(random.below(30) === 0 ? 150_000 : 8_000);
      const value = Buffer.alloc(bytes, `${store.currentRevision} `);
      this.#machine.apply({ put: { key: utf8Bytes(key), value } });
      state.set(key, value);
    }
    this.#states.set(store.currentRevision, state);
  }

  /** Takes a chunk in each turn, as a slow socket does, while other lists reuse the buffers. */
  async checkList(): Promise<void> {
    const random = this.#random;
    const { store } = this.#machine.state;
    const from = keyAt(random.below(keyCount / 2));
    const revision = store.currentRevision - random.below(2) * random.below(20);
    const [limit, keysOnly] = [1 + random.below(keyCount), random.below(5) === 0];
    const sortOrder = random.below(5) === 0 ? 2 : 0;
    const range = { key: utf8Bytes(from), rangeEnd: Uint8Array.of(0) };
    const request = encodeRangeRequest({ ...range, revision, limit, keysOnly, sortOrder });
    const { chunks, count } = await store.rangeInSlices(decodeRangeRequest(request));
    const state = this.#states.get(revision) as Map<string, Buffer>;
    const keys = [...state.keys()].filter((key) => key >= from).sort();
    if (sortOrder === 2) keys.reverse();
    const found: string[] = [];
    for (const chunk of chunks) {
      await yieldToLoop();
      for (const { key, value } of keyValuesIn([chunk]).map(decodeKeyValue)) {
        found.push(utf8Text(key));
        const expected = keysOnly ? Buffer.of() : state.get(utf8Text(key));
        assert.ok(expected !== undefined && equalBytes(value, expected), utf8Text(key));
      }
      if (endsLoan(chunk)) this.loans++;
      consumed(chunk);
    }
    assert.deepEqual({ found, count }, { found: keys.slice(0, limit), count: keys.length });
  }
}

test(`lists beyond the cache stay exact amid writes and maintenance (seed ${seed})`, async (t) => {
  const root = mkdtempSync(`${tmpdir()}/etcdts-lists-`);
  const open = async (dir: string): Promise<WriteBehindBackend> =>
    new WriteBehindBackend(await LmdbBackend.open({ dir, disk, log }), systemClock);
  const backend = await ReplaceableBackend.open(`${root}/0000`, { disk, log, open, yieldToLoop });
  const machine = new StateMachine(backend, {
    listCache: { bytesMax: 300_000, blockBytes: 10_000, keysMin: 3, revisionsMax: 2 },
    readBounds: { keysMax: 25, bytesMax: 100_000, answerBytesMax: 1e9 },
    yieldToLoop,
  });
  t.after(async () => {
    await machine.state.store.stop();
    await backend.close();
    rmSync(root, { recursive: true });
  });
  const store = new ModelledStore(machine);
  for (let i = 0; i < 2 * keyCount; i++) store.write();
  const write = async (): Promise<void> => {
    for (let i = 0; i < 10; i++) await yieldToLoop().then(() => store.write());
  };
  const list = (): Promise<void> => store.checkList().then(() => store.checkList());
  for (let round = 0; round < rounds(8); round++) {
    const revision = machine.state.store.currentRevision - 20;
    const work = [write(), list(), list(), list()];
    if (round % 8 === 3) work.push(backend.defragment());
    await Promise.all([...work, machine.apply({ compaction: { revision } }).compaction?.done]);
  }
  assert.ok(store.loans > 0);
});
