/** Which history a backup joins, when not every member can tell where the data came from. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { currentOf } from '../../../src/backup/history/lines.ts';
import { ReportFile } from '../../../src/backup/save/report-file.ts';
import { runSave } from '../../../src/backup/save/save.ts';
import { keepStreaming } from '../../../src/backup/stream/stream.ts';
import { noOrigin } from '../../../src/etcd/storage/data-dir/origin.ts';
import { World } from '../event-queue.ts';
import type { Member } from './members.ts';
import { historiesIn } from './promises.ts';
import { Site } from './site.ts';

const plan = { isGo: false, hasWrongClocks: false, losesFiles: false, encrypts: false };

async function inSite(story: (site: Site) => Promise<void>, isGo = false): Promise<void> {
  const world = new World(1);
  await world.run(() => story(new Site(world, { ...plan, isGo })));
  assert.equal(world.violation, undefined);
}

/** Returns the milliseconds that it took. */
async function save(site: Site): Promise<number> {
  const { work, source } = site.start('save');
  const startMs = site.world.nowMs;
  const request = { verifies: false, keep: undefined, request: '', report: new ReportFile('') };
  await runSave(work, source, request);
  return site.world.nowMs - startMs;
}

async function stream(site: Site): Promise<void> {
  const program = site.start('stream');
  const pace = { lagMs: 1_000, frozenMs: 3_000, mergeEveryFiles: 64 };
  const ended = keepStreaming(program.work, program.source, pace, { stream: undefined });
  await site.world.sleep(60_000);
  program.stop();
  await ended.catch(() => {});
}

/** Only the first member's origin names the source; the others have joined it. */
async function restoreInPlace(site: Site): Promise<void> {
  const { members, world } = site;
  members.line.write([{ key: 'a', value: '1', lease: 0n }], world.nowMs);
  await save(site);
  const restored = await site.restore({ point: { kind: 'latest' } }, 1_000);
  if (restored instanceof Error) throw restored;
  const { choice, data } = restored;
  const origin = { ...noOrigin, source: choice.history.id, revision: choice.revision };
  site.begin({ clusterId: 1n, began: 'restored', data, states: new Map() }, origin);
  members.all = members.all.map((one, at) =>
    at === 0 || one.origin === undefined ? one : { ...one, origin: { ...noOrigin, id: `j${at}` } },
  );
}

function stop({ members }: Site, at: number): Member {
  return Object.assign(members.all[at] as Member, { isUp: false });
}

for (const backUp of [save, stream]) {
  test(`a ${backUp.name} waits for the restarting founder, and makes no fork`, () =>
    inSite(async (site) => {
      await restoreInPlace(site);
      const founder = stop(site, 0);
      void site.world.sleep(30_000).then(() => (founder.isUp = true));
      await backUp(site);
      const histories = await historiesIn(site);
      assert.deepEqual(
        currentOf(histories).map(({ began, parent }) => [began, parent?.history]),
        [['restored', histories[0]?.id]],
      );
    }));
}

test('a founder that stays away delays only the first backup, by two minutes', () =>
  inSite(async (site) => {
    await restoreInPlace(site);
    stop(site, 0);
    const firstMs = await save(site);
    assert.ok(firstMs > 120_000 && firstMs < 135_000, `${firstMs} ms`);
    assert.ok((await save(site)) < 10_000);
  }));

test('no backup waits for another member, for Go etcd, or in a new destination', async () => {
  for (const isGo of [false, true]) {
    await inSite(async (site) => {
      await restoreInPlace(site);
      stop(site, isGo ? 0 : 2);
      assert.ok((await save(site)) < 10_000);
    }, isGo);
  }
  await inSite(async (site) => {
    await restoreInPlace(site);
    site.place.files.clear();
    stop(site, 0);
    assert.ok((await save(site)) < 10_000);
  });
});

test('backups from Go etcd and from etcd-ts in one cluster have one history', () =>
  inSite(async (site) => {
    const { members, world } = site;
    const write = () => members.line.write([{ key: 'a', value: '1', lease: 0n }], world.nowMs);
    members.all = members.all.map((one, at) => (at === 2 ? one : { ...one, origin: undefined }));
    // No hash can be compared across the compaction.
    write();
    await save(site);
    write();
    write();
    members.line.compact(members.line.data.revision, true);
    stop(site, 1);
    await save(site);
    const histories = await historiesIn(site);
    assert.deepEqual(
      histories.map(({ backups }) => backups.map(({ metadata }) => metadata.member)),
      [['m1', 'm2']],
    );
  }));

test('a time that only the restored cluster covers needs no choice of a cluster', () =>
  inSite(async (site) => {
    const { members, world } = site;
    members.line.write([{ key: 'a', value: '1', lease: 0n }], world.nowMs);
    await save(site);
    const restored = await site.restore({ point: { kind: 'latest' } }, 1_000);
    if (restored instanceof Error) throw restored;
    const { choice, data } = restored;
    const origin = { ...noOrigin, source: choice.history.id, revision: choice.revision };
    site.begin({ clusterId: 2n, began: 'restored', data, states: new Map() }, origin);
    for (const atMs of [20_000, 40_000]) {
      const change = { key: 'a', value: `${atMs}`, lease: 0n };
      void world.sleep(atMs).then(() => members.line.write([change], world.nowMs));
    }
    const atMs = site.wallMs(world.nowMs + 30_000);
    await stream(site);
    const again = await site.restore({ point: { kind: 'time', atMs } }, 0);
    if (again instanceof Error) throw again;
    assert.deepEqual(
      [again.choice.history.clusterId, again.choice.revision],
      ['2', data.revision + 1],
    );
  }));
