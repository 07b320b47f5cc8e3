import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryBackend } from '../../../../test/support/storage/memory-backend.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import type { Backend } from './backend.ts';
import { WriteJournal } from './write-journal.ts';

test('each step of a catch-up copies only keys that were prefetched for it', async () => {
  const [live, copy] = [new MemoryBackend(), new MemoryBackend()];
  const journal = new WriteJournal(2 ** 20);
  live.write((txn) => {
    const recording = journal.recording(txn);
    for (let i = 100; i < 150; i++) {
      recording.append('history', utf8Bytes(`revision ${i}`), emptyBytes);
      recording.put('index', utf8Bytes(`key ${(i * 37) % 101}`), emptyBytes);
    }
  });
  const loaded = new Set<string>();
  const store: Pick<Backend, 'load' | 'loadRange'> = {
    load: async (_, keys) => {
      for (const key of keys) loaded.add(utf8Text(key));
    },
    loadRange: (bucket, range) => {
      const entries = live.latest.range(bucket, range.from, range.to, { limit: range.entriesMax });
      for (const [key] of entries) loaded.add(utf8Text(key));
      return live.loadRange(bucket, range);
    },
  };
  const copied = (): string[] =>
    (['history', 'index'] as const).flatMap((bucket) =>
      Array.from(copy.latest.range(bucket, emptyBytes, undefined), ([key]) => utf8Text(key)),
    );
  for (let isMore = true; isMore; ) {
    const room = { keys: 7, bytes: 2 ** 20 };
    await journal.prefetch(store, room);
    isMore = copy.write((txn) => journal.copySome(live.latest, txn, room));
    assert.deepEqual(
      copied().filter((key) => !loaded.has(key)),
      [],
    );
    assert.ok(loaded.size <= copied().length + 8, 'it loads little more than one step');
  }
  assert.equal(copied().length, 100);
});
