import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../base/clock.ts';
import { Claim, machine, removeLeftovers } from './claim.ts';
import { FolderStore } from './folder-store.ts';
import { formatJson } from './record.ts';

type World = { readonly folder: string; readonly store: FolderStore };

const on = (store: FolderStore) => ({ store, clock: systemClock, machine: machine() });

function world(t: TestContext): World {
  const folder = mkdtempSync(join(tmpdir(), 'claims-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return { folder, store: new FolderStore(folder) };
}

/** Creates the leftovers of a killed save; `change` rewrites the claim's owner. */
async function leftover(
  { folder, store }: World,
  files: readonly string[],
  change: (claim: string) => string,
): Promise<void> {
  const claim = await Claim.take(on(store), 'old', 'job-1');
  const path = join(folder, 'old.saving');
  const text = readFileSync(path, 'utf8');
  await claim?.release();
  writeFileSync(path, change(text));
  for (const file of files) writeFileSync(join(folder, file), 'x');
}

const figures = { revision: 1, hash: 1, compactRevision: -1, keys: 1, bytes: 1 };
const cluster = { clusterId: '1', member: 'm', version: '3.7.0' };
const metadata = formatJson({
  format: 1,
  savedAt: '2026-12-21T08:12:00Z',
  ...cluster,
  ...figures,
  sha256: '',
});

const ofDeadProcess = (text: string): string =>
  text.replace(/"startTime":"\d+"/, '"startTime":"1"');
const ofOtherMachine = (text: string): string =>
  ofDeadProcess(text).replace(/"machine":"/, '$&other');

test('a name can be claimed once, and not if a backup has it', async (t) => {
  const { folder, store } = world(t);
  const claim = await Claim.take(on(store), 'a');
  assert.ok(claim);
  assert.equal(await Claim.take(on(store), 'a'), undefined);
  await claim.assertHeld();
  await claim.release();
  writeFileSync(join(folder, 'a.snapshot'), 'earlier');
  assert.equal(await Claim.take(on(store), 'a'), undefined);
  assert.deepEqual(readdirSync(folder), ['a.snapshot']);
});

test('the leftovers of a save killed on this machine are removed at once', async (t) => {
  const at = world(t);
  await leftover(at, ['old.snapshot.part', 'other.snapshot', 'mine.txt'], ofDeadProcess);
  assert.deepEqual(await removeLeftovers(on(at.store), 'own'), ['old']);
  assert.deepEqual(readdirSync(at.folder), ['mine.txt', 'other.snapshot']);
});

test('a backup with metadata is complete, even if the save was killed afterwards', async (t) => {
  const at = world(t);
  await leftover(at, ['old.snapshot', 'old.json'], ofDeadProcess);
  writeFileSync(join(at.folder, 'old.json'), metadata);
  assert.deepEqual(await removeLeftovers(on(at.store), 'own'), []);
  assert.deepEqual(readdirSync(at.folder), ['old.json', 'old.snapshot']);
});

test('truncated metadata does not count as a backup', async (t) => {
  const at = world(t);
  await leftover(at, ['old.snapshot', 'old.json'], ofDeadProcess);
  writeFileSync(join(at.folder, 'old.json'), metadata.slice(0, 40));
  assert.deepEqual(await removeLeftovers(on(at.store), 'own'), ['old']);
  assert.deepEqual(readdirSync(at.folder), []);
});

test('a save that may still run is left alone', async (t) => {
  for (const change of [(text: string): string => text, ofOtherMachine, () => '{']) {
    const at = world(t);
    await leftover(at, ['old.snapshot.part'], change);
    assert.deepEqual(await removeLeftovers(on(at.store), 'own'), []);
    assert.deepEqual(readdirSync(at.folder), ['old.saving', 'old.snapshot.part']);
  }
});

test('a save on another machine is dead once its claim is old by the store clock', async (t) => {
  const at = world(t);
  await leftover(at, ['old.snapshot'], ofOtherMachine);
  const claim = await Claim.take(on(at.store), 'own');
  const hourAgo = Date.now() / 1_000 - 3_600;
  utimesSync(join(at.folder, 'old.saving'), hourAgo, hourAgo);
  assert.deepEqual(await removeLeftovers(on(at.store), 'own'), ['old']);
  assert.deepEqual(readdirSync(at.folder), ['own.saving']);
  await claim?.release();
});

test('a save that was considered dead cannot complete', async (t) => {
  const { folder, store } = world(t);
  const claim = await Claim.take(on(store), 'a');
  rmSync(join(folder, 'a.saving'));
  await assert.rejects(async () => await claim?.assertHeld(), /another save removed its files/);
});

test('a retry on another machine removes the leftovers of its own request at once', async (t) => {
  const at = world(t);
  await leftover(at, ['old.snapshot.part'], ofOtherMachine);
  assert.deepEqual(await removeLeftovers(on(at.store), 'own', 'job-2'), []);
  assert.deepEqual(await removeLeftovers(on(at.store), 'own', 'job-1'), ['old']);
  assert.deepEqual(readdirSync(at.folder), []);
});
