import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { FolderStore } from '../folder-store.ts';
import { readBytes } from '../store.ts';
import { decodeChanges, encodeChanges, type ReceivedChange } from './changes-file.ts';
import { mergeFiles } from './merge-files.ts';
import { changesFileName, filesFor, formatSeriesNote, seriesIn, seriesSuffix } from './series.ts';

const series = '2026-12-23T130000Z';
const clusterId = '1';
const startMs = Date.parse('2026-12-23T13:00:00Z');

function change(modRevision: number): ReceivedChange {
  const put = { createRevision: modRevision, version: 1, lease: 5n, isDeleted: false };
  const received = { atMs: startMs + modRevision, isLate: false };
  return { key: Buffer.from('a'), value: Buffer.from('x'), modRevision, ...put, ...received };
}

async function write(store: FolderStore, revision: number): Promise<void> {
  const about = { clusterId, series, first: revision, last: revision };
  const changes = [change(revision)];
  const bytes = await encodeChanges({ ...about, leaseTtls: new Map([[5n, revision]]), changes });
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    yield bytes;
  };
  await store.write(changesFileName(series, revision, revision, startMs + revision), chunks());
}

async function revisionsIn(store: FolderStore, from: number, to: number): Promise<number[]> {
  const [found] = await seriesIn(store);
  assert.ok(found);
  const files = filesFor(found, from, to);
  assert.ok(!('missing' in files));
  const revisions = new Set<number>();
  for (const { name } of files) {
    const { changes } = await decodeChanges(await readBytes(store, name));
    for (const { modRevision } of changes) revisions.add(modRevision);
  }
  return [...revisions];
}

test('small files become one, and every change stays readable at each step', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'merge-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const store = new FolderStore(folder);
  const time = new Date(startMs).toISOString();
  const complete = { completeAt: time, completeRevision: 2 };
  const about = { clusterId, startedAt: time, firstRevision: 2, base: '', reason: '' };
  await store.create(series + seriesSuffix, formatSeriesNote({ format: 1, ...about, ...complete }));
  const stop = new AbortController().signal;
  const all = Array.from({ length: 60 }, (_, i) => i + 2);
  const counts: number[] = [];
  for (const [i, revision] of all.entries()) {
    await write(store, revision);
    if (i % 20 !== 19) continue;
    await mergeFiles(store, series, stop);
    counts.push(readdirSync(folder).length);
    assert.deepEqual(await revisionsIn(store, 2, revision), all.slice(0, i + 1));
  }
  assert.deepEqual(counts, [22, 23, 23], 'parts stay until the next time');
  await mergeFiles(store, series, stop);
  assert.deepEqual(readdirSync(folder), [
    `${series}.2-61.2026-12-23T130000.061Z.jsonl.gz`,
    series + seriesSuffix,
  ]);
  const [file = ''] = readdirSync(folder);
  const { leaseTtls } = await decodeChanges(await readBytes(store, file));
  assert.deepEqual(leaseTtls, new Map([[5n, 61]]));
});
