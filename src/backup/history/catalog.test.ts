import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readCatalog } from './catalog.ts';

test('a snapshot without metadata is an orphan, unless it is being saved or removed', async () => {
  const ends = ['1.snapshot', '2.snapshot', '2.saving', '3.snapshot', '3.removing'];
  const names = [...ends.map((end) => `2026-01-01T000000Z-rev-${end}`), 'notes.txt'];
  const { orphans } = await readCatalog({
    list: async () => names.map((name) => ({ name, bytes: 1, modifiedMs: 0 })),
    readText: async () => undefined,
  });
  assert.deepEqual(orphans, [names[0]]);
});
