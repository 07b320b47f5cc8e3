/** Staged stories of a stream's records of users, which need hours or exact moments. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accessFilesIn } from '../../../src/backup/destination/access-names.ts';
import { readCatalog } from '../../../src/backup/history/catalog.ts';
import { remove } from '../../../src/backup/history/retention.ts';
import type { Wanted } from '../../../src/backup/history/select.ts';
import { ReportFile } from '../../../src/backup/save/report-file.ts';
import { runSave } from '../../../src/backup/save/save.ts';
import { keepStreaming } from '../../../src/backup/stream/stream.ts';
import { verifyDestination } from '../../../src/backup/verify/verify.ts';
import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { noOrigin } from '../../../src/etcd/storage/data-dir/origin.ts';
import { World } from '../event-queue.ts';
import { type Plan, Site } from './site.ts';
import { passwordOf } from './users.ts';

const calm = { isGo: false, hasWrongClocks: false, losesFiles: false, encrypts: false };
const minute = 60_000;

async function inSite(plan: Partial<Plan>, story: (site: Site) => Promise<void>): Promise<void> {
  const world = new World(1);
  await world.run(() => story(new Site(world, { ...calm, ...plan })));
  assert.equal(world.violation, undefined);
}

/** Gives the cluster these users, as `NAME:PASSWORD`. */
function setUsers({ members: { line }, world }: Site, ...all: readonly string[]): void {
  const users = all.map((text) => {
    const [name, password] = text.split(':').map(utf8Bytes) as [Uint8Array, Uint8Array];
    return { name, roles: [], login: { password, options: undefined } };
  });
  const authRevision = line.data.users.authRevision + 1;
  line.changeUsers({ authRevision, isEnabled: true, users, roles: [] }, world.nowMs);
}

function write({ members: { line }, world }: Site): void {
  line.write([{ key: 'a', value: `${line.data.revision}` }], world.nowMs);
}

async function startStream(site: Site, isRoot = true) {
  const program = Object.assign(site.start('stream'), { isRoot });
  const said: string[] = [];
  const status: Parameters<typeof keepStreaming>[3] = { stream: undefined };
  const work = { ...program.work, say: (line: string) => void said.push(line) };
  const settings = { lagMs: 10_000, frozenMs: 3_000, mergeEveryFiles: 64 };
  const ended = keepStreaming(work, program.source, settings, status);
  await site.world.sleep(minute);
  const stop = async (): Promise<void> => {
    program.stop();
    await ended;
  };
  return { said, status, stop };
}

async function restored(site: Site, wanted: Partial<Wanted> = {}): Promise<string> {
  const result = await site.restore({ point: { kind: 'latest' }, ...wanted });
  if (result instanceof Error) return result.message;
  return result.data.users.users.map((one) => `${utf8Text(one.name)}:${passwordOf(one)}`).join(' ');
}

function recordsIn({ place }: Site): readonly string[] {
  return accessFilesIn([...place.files.keys()].map((name) => ({ name }))).map(({ name }) => name);
}

for (const isGo of [false, true]) {
  const server = isGo ? 'Go etcd' : 'etcd-ts';

  test(`${server} without users gets no record, and its log does not grow while it is idle`, () =>
    inSite({ isGo }, async (site) => {
      const stream = await startStream(site);
      const { index } = site.members.line.data;
      await site.world.sleep(10 * minute);
      assert.deepEqual([recordsIn(site), site.members.line.data.index], [[], index]);
      await stream.stop();
    }));

  test(`unchanged users of ${server} are recorded once, and a stop records the last change`, () =>
    inSite({ isGo }, async (site) => {
      setUsers(site, 'ann:1', 'bob:2');
      const stream = await startStream(site);
      write(site);
      await site.world.sleep(5 * minute);
      assert.deepEqual([recordsIn(site).length, site.members.snapshots], [1, 1]);
      setUsers(site, 'bob:2');
      await stream.stop();
      assert.equal(await restored(site), 'bob:2');
    }));
}

test('passwords of Go etcd come from one snapshot an hour, also across restarts', () =>
  inSite({ isGo: true }, async (site) => {
    const { world, members } = site;
    setUsers(site, 'ann:1');
    let stream = await startStream(site);
    setUsers(site, 'ann:1', 'bob:2');
    await world.sleep(minute);
    assert.deepEqual([await restored(site), members.snapshots], ['ann:1 bob:2', 2]);
    setUsers(site, 'bob:2');
    await world.sleep(minute);
    await stream.stop();
    setUsers(site, 'ann:3', 'bob:2');
    stream = await startStream(site);
    await world.sleep(50 * minute);
    assert.deepEqual([await restored(site), members.snapshots], ['ann: bob:2', 2]);
    await world.sleep(10 * minute);
    assert.deepEqual([await restored(site), members.snapshots], ['ann:3 bob:2', 3]);
    await world.sleep(70 * minute);
    assert.equal(members.snapshots, 3);
    await stream.stop();
  }));

test("a user of Go etcd that is added again never gets the backup's password", () =>
  inSite({ isGo: true }, async (site) => {
    setUsers(site, 'ann:1', 'bob:2');
    const stream = await startStream(site);
    setUsers(site, 'bob:2');
    await site.world.sleep(5_000);
    setUsers(site, 'ann:3', 'bob:2');
    await stream.stop();
    assert.deepEqual([await restored(site), site.members.snapshots], ['ann: bob:2', 1]);
  }));

test('the passwords of an idle cluster cost one file, and do not wake its stream', () =>
  inSite({ isGo: true }, async (site) => {
    const stream = await startStream(site);
    for (const password of [1, 2]) {
      setUsers(site, `ann:${password}`);
      await site.world.sleep(minute);
    }
    await site.world.sleep(55 * minute);
    const { versions } = site.place;
    await site.world.sleep(10 * minute);
    assert.equal(await restored(site), 'ann:2');
    // The metadata may be due as well.
    assert.ok(site.place.versions - versions <= 2);
    await stream.stop();
  }));

test('a change during an interruption counts from its beginning', () =>
  inSite({}, async (site) => {
    setUsers(site, 'ann:1', 'bob:2');
    const first = await startStream(site);
    const before = site.wallMs() - 10_000;
    await first.stop();
    setUsers(site, 'bob:2');
    await site.world.sleep(10 * minute);
    const during = site.wallMs() - minute;
    await (await startStream(site)).stop();
    assert.equal(await restored(site, { point: { kind: 'time', atMs: before } }), 'ann:1 bob:2');
    assert.equal(await restored(site, { point: { kind: 'time', atMs: during } }), 'bob:2');
  }));

test('a time takes the users of its own history, though the parent has the same revision', () =>
  inSite({}, async (site) => {
    setUsers(site, 'ann:1', 'bob:2');
    write(site);
    const stream = await startStream(site);
    const result = await site.restore({ point: { kind: 'latest' } });
    if (result instanceof Error) throw result;
    const { clusterId, states } = site.members.line;
    const origin = { ...noOrigin, source: result.choice.history.id, revision: 2 };
    site.begin({ clusterId, began: 'restored', data: result.data, states }, origin);
    setUsers(site, 'bob:2');
    await site.world.sleep(2 * minute);
    const atMs = site.wallMs() - 30_000;
    await stream.stop();
    assert.equal(await restored(site, { point: { kind: 'time', atMs } }), 'bob:2');
    assert.equal(await restored(site, { history: result.choice.history.id }), 'ann:1 bob:2');
  }));

test('a stream that is not root warns once, stays healthy, and keeps the changes', () =>
  inSite({}, async (site) => {
    setUsers(site, 'ann:1');
    await (await startStream(site)).stop();
    const { said, status, stop } = await startStream(site, false);
    write(site);
    await site.world.sleep(30 * minute);
    assert.deepEqual([status.stream?.isStarting, status.stream?.stall], [false, undefined]);
    assert.equal(said.filter((line) => line.includes('are not recorded')).length, 1);
    await stop();
    const result = await site.restore({ point: { kind: 'latest' } });
    assert.equal(result instanceof Error ? result : result.data.revision, 2);
  }));

test('a stream that resumes after one that was not root gives its first revision the users', () =>
  inSite({}, async (site) => {
    setUsers(site, 'ann:1', 'bob:2');
    const first = await startStream(site, false);
    setUsers(site, 'bob:2');
    write(site);
    await site.world.sleep(minute);
    await first.stop();
    write(site);
    await (await startStream(site)).stop();
    assert.equal(await restored(site, { point: { kind: 'revision', revision: 2 } }), 'bob:2');
  }));

test('pruning removes the records before the oldest backup, and none of a series that it missed', () =>
  inSite({}, async (site) => {
    const { world, place } = site;
    const stream = await startStream(site);
    for (const name of ['ann', 'bob', 'cat']) {
      setUsers(site, `${name}:1`);
      await world.sleep(minute);
      write(site);
    }
    await world.sleep(minute);
    const { work, source } = site.start('save');
    const keep = { keep: 1, keepWithinMs: 0 };
    const before = recordsIn(site);
    await runSave(work, source, { verifies: false, keep, request: '', report: new ReportFile('') });
    await stream.stop();
    assert.deepEqual([before.length, recordsIn(site)], [3, before.slice(2)]);
    await verifyDestination(site.start('verify', true).work, undefined);

    const missing = [...place.files.keys()].filter((name) => /\.stream$|Z\.\d+-/.test(name));
    const list = async () =>
      (await work.store.list()).filter(({ name }) => !missing.includes(name));
    const catalog = await readCatalog({ ...work.store, list });
    assert.equal(catalog.leftovers.length, 1);
    for await (const _ of remove(work, catalog, { backups: [], changes: [] }));
    assert.deepEqual(recordsIn(site), before.slice(2));
  }));

for (const how of ['missing', 'damaged']) {
  test(`a ${how} record fails verify and the restore, until the snapshot's users are asked for`, () =>
    inSite({}, async (site) => {
      setUsers(site, 'ann:1', 'bob:2');
      const stream = await startStream(site);
      setUsers(site, 'bob:2');
      await stream.stop();
      const name = recordsIn(site).at(-1) ?? '';
      if (how === 'missing') site.place.files.delete(name);
      else site.place.files.set(name, { bytes: Buffer.from('x'), modifiedMs: 0 });
      assert.match(await restored(site), new RegExp(`is ${how}.*--users-from=snapshot`));
      assert.equal(await restored(site, { usersFrom: 'snapshot' }), 'ann:1 bob:2');
      const { work } = site.start('verify', true);
      await assert.rejects(verifyDestination(work, undefined), new RegExp(`DAMAGED.*${name}`));
    }));
}
