import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StateMachine } from '../../../../test/support/member/state-machine.ts';
import { rounds } from '../../../../test/support/rounds.ts';
import { testSeed } from '../../../../test/support/seed.ts';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { afterKey, sizeOf, utf8Bytes } from '../../../base/bytes.ts';
import { type Random, seededRandom } from '../../../base/random.ts';
import {
  decodeRangeRequest,
  encodeRangeRequest,
  type RangeRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { keyValuesIn } from '../../state/mvcc/entry-run.ts';
import { keyOf } from '../../state/mvcc/key-value.ts';
import type { MvccStore, RangeResult } from '../../state/mvcc/store.ts';
import { type PageSource, rangeInPages } from './range-stream.ts';

const keyCount = 300;
const pageBytes = 1_000;
const keyAt = (i: number): Uint8Array => utf8Bytes(`key-${1_000 + i}`);
const hex = (chunks: readonly Uint8Array[]): string => Buffer.concat(chunks).toString('hex');

type End = Pick<RangeResult, 'count' | 'more' | 'revision'>;
type Streamed = End & { readonly pages: readonly string[]; readonly reads: number };

/** etcd's way: one read for each page, and one to count what the limit has left out. */
function pageByPage(store: MvccStore, request: RangeRequest): Streamed {
  const { count, more, revision } = store.range(request);
  const pages: string[] = [];
  for (let [key, keys, left] = [request.key, 10, request.limit || keyCount]; ; ) {
    const page = store.range({ ...request, key, limit: Math.min(keys, left) });
    pages.push(hex(page.chunks));
    left -= page.length;
    if (!page.more || left === 0) break;
    key = afterKey(keyOf(keyValuesIn(page.chunks).at(-1) as Uint8Array));
    if (sizeOf(page.chunks) < pageBytes / 2) keys *= 2;
    else if (sizeOf(page.chunks) > pageBytes * 2) keys = Math.max(1, keys >> 1);
  }
  return { pages, count, more, revision, reads: pages.length + (more ? 1 : 0) };
}

/** Deletions leave stretches without a live key, also at the end of a range. */
function change(machine: StateMachine, random: Random, changes: number): void {
  for (let n = 0; n < changes; n++) {
    const at = random.below(keyCount);
    const value = new Uint8Array(random.below(random.below(20) === 0 ? 3_000 : 60)).fill(n);
    machine.apply(
      random.below(40) === 0
        ? { deleteRange: { key: keyAt(at), rangeEnd: keyAt(at + random.below(30)) } }
        : { put: { key: keyAt(at), value } },
    );
  }
}

function anyRequest(random: Random, current: number): RangeRequest {
  return decodeRangeRequest(
    encodeRangeRequest({
      key: keyAt(random.below(keyCount / 2)),
      rangeEnd: random.below(2) === 0 ? utf8Bytes('\0') : keyAt(random.below(keyCount)),
      limit: [0, 0, 10, 30, random.below(keyCount)][random.below(5)] as number,
      revision: random.below(4) === 0 ? current - random.below(100) : 0,
      keysOnly: random.below(4) === 0,
    }),
  );
}

test('pages are etcd’s wherever reads end, and whatever is written between them', async () => {
  let laterReads = 0;
  for (let round = 0; round < rounds(2); round++) {
    const seed = testSeed() + round;
    const random = seededRandom(seed);
    const machine = new StateMachine(new MemoryBackend(), {
      listCache: { bytesMax: 24_000, blockBytes: 300, keysMin: 3, revisionsMax: 2 },
      readBounds: { keysMax: 1 + random.below(30), bytesMax: 2_000, answerBytesMax: 1e9 },
    });
    change(machine, random, 600);
    const { store } = machine.state;
    for (let step = 0; step < 25; step++) {
      const request = anyRequest(random, store.currentRevision);
      const expected = pageByPage(store, request);
      let reads = 0;
      const source: PageSource = {
        range: async (part) => {
          reads += 1;
          return await store.rangeInSlices(part);
        },
        spared: (_, count) => {
          assert.ok(count >= 0);
          reads += count;
        },
      };
      const pages: string[] = [];
      let end: End | undefined;
      for await (const read of rangeInPages(request, source, pageBytes, random.below(4_000))) {
        pages.push(...read.pages.map(hex));
        change(machine, random, 2);
        if (read.last === undefined) laterReads += 1;
        else {
          const { chunks, count, more, revision } = read.last;
          pages.push(hex(chunks));
          end = { count, more, revision };
        }
      }
      assert.deepEqual({ pages, ...end, reads }, expected, `seed ${seed} step ${step}`);
    }
  }
  assert.ok(laterReads > 0, 'some streams took several reads');
});
