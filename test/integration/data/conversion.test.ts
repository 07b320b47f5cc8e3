/** Migrating from Go etcd takes only a change of binary, and can be undone. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { DbWorld, fill } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';

/** The same member on the same data and ports, with another program. */
async function changeBinary(
  world: DbWorld,
  member: MemberProcess,
  kind: ServerKind,
  flags: readonly string[] = [],
): Promise<MemberProcess> {
  const { dataDir } = member.config;
  return await world.member(kind, dataDir.slice(world.folder.length + 1), { like: member, flags });
}

async function facts(world: DbWorld, member: MemberProcess): Promise<Record<string, unknown>> {
  return {
    ...(await world.facts(member)),
    members: await world.etcdctl(member, 'member', 'list'),
  };
}

const kept = 'before-etcd-ts';

/** File contents by name, excluding segments that etcd preallocated but never used. */
function filesOf(world: DbWorld, dataDir: string): readonly (readonly [string, string])[] {
  const member = join(dataDir, 'member');
  const names = readdirSync(member, { recursive: true, withFileTypes: true })
    .filter(
      (entry) => entry.isFile() && !entry.name.endsWith('.tmp') && !entry.name.includes('lock'),
    )
    .map((entry) => join(entry.parentPath, entry.name));
  return names.sort().map((path) => [path.slice(member.length), world.contents(path)]);
}

async function takesOverKilled(t: TestContext, kind: ServerKind): Promise<void> {
  const world = new DbWorld(t);
  const theirs = await world.member(kind, 'm');
  const { dataDir } = theirs.config;
  await world.start(theirs);
  await fill(world, theirs);
  for (let i = 0; i < 8; i += 1) await world.etcdctl(theirs, 'put', `last${i}`, 'in the log');
  const before = await facts(world, theirs);
  await theirs.kill('SIGKILL');
  const files = filesOf(world, dataDir);

  const ours = await changeBinary(world, theirs, 'etcd-ts');
  await world.start(ours);
  assert.deepEqual(await facts(world, ours), before);
  assert.deepEqual(filesOf(world, join(dataDir, kept)), files, 'their files are untouched');
  assert.deepEqual(readdirSync(dataDir).sort(), [kept, 'member']);
  await ours.logs(/"kept":"[^"]*before-etcd-ts".*etcd's own files are kept/);
  await world.etcdctl(ours, 'put', 'later', 'with etcd-ts');
  const later = await facts(world, ours);
  await ours.kill('SIGKILL');
  await world.start(ours);
  assert.deepEqual(await facts(world, ours), later);
  await ours.stop();

  const back = await world.member(kind, join('m', kept), { like: theirs });
  await world.start(back);
  assert.deepEqual(await facts(world, back), before);
  await back.stop();
  await world.start(ours);
  assert.deepEqual(await facts(world, ours), later, 'nothing was written there');
  await ours.stop();
  await world.start(back);
  await world.etcdctl(back, 'put', 'back', 'with etcd');
  await back.kill('SIGKILL');
  ours.start(`m=${ours.peerUrl}`, 'new');
  assert.equal(await ours.exited(), 'code 1');
  assert.match(ours.logTail(), /etcd has run on its old files .* with the data of etcd: mv /);
}

for (const kind of ['etcd', 'etcd-3.6'] as const) {
  const skip = missingPeers(kind, 'etcdctl');
  test(`the data of a killed ${kind} moves to etcd-ts and back`, { skip }, (t) =>
    takesOverKilled(t, kind),
  );
}

test('etcd 3.6 takes back all data once the version is lowered, as the log says', {
  skip: missingPeers('etcd-3.6', 'etcdctl', 'etcdutl'),
}, async (t) => {
  const world = new DbWorld(t);
  const theirs = await world.member('etcd-3.6', 'm');
  await world.start(theirs);
  await theirs.logs(/set initial cluster version/);
  await theirs.stop();
  const ours = await changeBinary(world, theirs, 'etcd-ts');
  await world.start(ours);
  await ours.logs(/too: etcdctl downgrade enable 3\.6 while .* stop it, etcd-ts db export /);
  await world.etcdctl(ours, 'put', 'later', 'with etcd-ts');
  const reach = async (version: string): Promise<void> => {
    await until(`the store has version ${version}`, async () => {
      const status = await world.etcdctl(ours, 'endpoint', 'status', '-w=json');
      if (status.includes(`"storageVersion":"${version}"`)) return true;
      throw new Error(`${status}\n${ours.logTail()}`);
    });
  };
  await reach('3.7.0');
  await world.etcdctl(ours, 'downgrade', 'enable', '3.6');
  await reach('3.6.0');
  await ours.stop();
  await world.run('etcd-ts', 'db', 'export', 'm', 'back.db');
  const back = await world.member('etcd-3.6', 'back');
  await world.run('etcdutl', 'snapshot', 'restore', 'back.db', ...world.restoreFlags(back));
  await world.start(back);
  assert.match(await world.etcdctl(back, 'get', 'later'), /with etcd-ts/);
});

const skip = missingPeers('etcd', 'etcdctl', 'etcdutl');

test('a member starts on what etcdutl restored', { skip }, async (t) => {
  const world = new DbWorld(t);
  const source = await world.member('etcd', 'source');
  await world.start(source);
  await fill(world, source);
  const before = await world.facts(source);
  await world.etcdctl(source, 'snapshot', 'save', world.path('saved.db'));
  await source.stop();
  const restored = await world.member('etcd-ts', 'restored');
  const flags = world.restoreFlags(restored);
  await world.run('etcdutl', 'snapshot', 'restore', world.path('saved.db'), ...flags);
  await world.start(restored);
  assert.deepEqual(await world.facts(restored), before);
  assert.ok(existsSync(world.path(`restored/${kept}/member/snap/db`)));
});

test('a cluster of three moves by changing one binary after the other', { skip }, async (t) => {
  await withCluster(t, { size: 3, kind: 'etcd' }, async (cluster) => {
    for (let i = 0; i < 10; i += 1) await cluster.etcdctl('put', `k${i}`, `value ${i}`);
    const list = await cluster.etcdctl('member', 'list');
    for (const [at, theirs] of cluster.members.entries()) {
      await theirs.kill(at === 1 ? 'SIGKILL' : 'SIGTERM');
      await cluster.leader();
      await cluster.etcdctl('put', `without-${at}`, 'by the others');
      const ours = new MemberProcess({ ...theirs.config, kind: 'etcd-ts' });
      cluster.members[at] = ours;
      await cluster.restart(ours);
      await cluster.etcdctl('put', `with-${at}`, 'by all');
      await cluster.assertSameState();
    }
    assert.equal(await cluster.etcdctl('member', 'list'), list);
    const keys = await cluster.etcdctl('get', '', '--prefix', '--keys-only');
    assert.equal(keys.split('\n').filter((line) => line !== '').length, 16);
  });
});
