/** Members that are restored one by one form a cluster only if they got the same data. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { revisionBump } from '../../../src/base/revision-bump.ts';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { patience } from './backup-commands.ts';
import { startStream, truthAt, untilWritten } from './streamed-writes.ts';

const skip = missingPeers('etcdctl');

async function prepare(t: TestContext) {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const source = await world.member('etcd-ts', 'source');
  await world.start(source);
  const a = await world.member('etcd-ts', 'a', { name: 'a' });
  const b = await world.member('etcd-ts', 'b', { name: 'b' });
  const initialCluster = `a=${a.peerUrl},b=${b.peerUrl}`;
  const restore = ({ config, peerUrl }: MemberProcess, ...what: readonly string[]) =>
    world.try(
      'etcd-ts',
      'backup',
      'restore',
      ...what,
      `--data-dir=${config.dataDir}`,
      `--name=${config.name}`,
      `--initial-cluster=${initialCluster}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
    );
  const start = (...members: readonly MemberProcess[]) => {
    for (const member of members) member.start(initialCluster, 'new');
  };
  return { world, place, source, a, b, restore, start };
}

/** The arguments of the command that the output suggests. */
function suggested(stderr: string): readonly string[] {
  return (/etcd-ts backup restore (.*)/.exec(stderr)?.[1] ?? assert.fail(stderr)).split(' ');
}

function clusterOf({ stdout }: { readonly stdout: string }): string {
  return /cluster (\w+)/.exec(stdout)?.[1] ?? assert.fail(stdout);
}

test('a destination that still grows is refused, with a command that gives all one revision', {
  skip,
}, async (t) => {
  const { world, place, source, a, b, restore, start } = await prepare(t);
  await using stream = startStream(source.endpoint, place);
  await stream.waitFor('saved ');
  await world.etcdctl(source, 'put', 'key', 'first');
  await untilWritten(place, 2);
  let isWriting = true;
  const writer = (async () => {
    while (isWriting) await world.etcdctl(source, 'put', 'key', 'later');
  })();
  try {
    const refused = await restore(a, place);
    assert.match(refused.stderr, /a stream still adds changes/);
    assert.equal(existsSync(a.config.dataDir), false);
    const what = suggested(refused.stderr);
    for (const member of [a, b]) assert.equal((await restore(member, ...what)).code, 0);
    start(a, b);
    await Promise.all([a.ready(), b.ready()]);
    const revision = Number(what[1]?.split('=')[1]) + revisionBump;
    assert.deepEqual(await truthAt(world, a, revision), await truthAt(world, b, revision));
  } finally {
    isWriting = false;
    await writer;
  }
});

test('members with other data at the same revision refuse each other', { skip }, async (t) => {
  const { world, place, source, a, b, restore, start } = await prepare(t);
  const save = () =>
    world.run('etcd-ts', 'backup', 'save', `--endpoints=${source.endpoint}`, place, ...patience);
  await world.etcdctl(source, 'put', 'key', 'value');
  await save();
  const files = readdirSync(place);
  const first = await restore(a, place);
  assert.deepEqual([first.code, readdirSync(place)], [0, files]);
  // A lease makes no revision.
  await world.etcdctl(source, 'lease', 'grant', '600');
  await save();
  assert.equal((await restore(b, place)).code, 0);
  start(a, b);
  const ended = await until('a member refuses', () => [a, b].find((one) => !one.isRunning));
  assert.match(ended.logTail(1), /gave different data must be restored again/);

  await Promise.all([a.kill('SIGKILL'), b.kill('SIGKILL')]);
  rmSync(b.config.dataDir, { recursive: true });
  assert.equal((await restore(b, ...suggested(first.stderr))).code, 0);
  start(a, b);
  await Promise.all([a.ready(), b.ready()]);
  assert.match(await world.etcdctl(b, 'lease', 'list'), /found 0 leases/);
});

test('members with other users at the same revision get other IDs, and the printed command pins them', {
  skip,
}, async (t) => {
  const { world, place, source, a, b, restore, start } = await prepare(t);
  await using stream = startStream(source.endpoint, place);
  await stream.waitFor('saved ');
  const addUser = async (name: string, authRevision: number): Promise<void> => {
    await world.etcdctl(source, 'user', 'add', `${name}:1`);
    await stream.waitFor(`.auth-${authRevision}-off.`);
  };
  await addUser('ann', 2);
  const first = await restore(a, place, '--to-revision=1');
  await addUser('bob', 3);
  assert.notEqual(clusterOf(await restore(b, place, '--to-revision=1')), clusterOf(first));

  rmSync(b.config.dataDir, { recursive: true });
  assert.equal(clusterOf(await restore(b, ...suggested(first.stderr))), clusterOf(first));
  start(a, b);
  await Promise.all([a.ready(), b.ready()]);
  for (const member of [a, b]) assert.equal(await world.etcdctl(member, 'user', 'list'), 'ann\n');
});

test('a member without the new password for root gets other IDs', { skip }, async (t) => {
  const { world, place, source, a, b, restore } = await prepare(t);
  await world.etcdctl(source, 'user', 'add', 'root:old');
  await world.run(
    'etcd-ts',
    'backup',
    'save',
    `--endpoints=${source.endpoint}`,
    place,
    ...patience,
  );
  writeFileSync(world.path('password'), 'new');
  const password = `--root-password-file=${world.path('password')}`;
  const first = await restore(a, place, password);
  const what = suggested(first.stderr);
  assert.notEqual(clusterOf(await restore(b, ...what)), clusterOf(first));

  rmSync(b.config.dataDir, { recursive: true });
  assert.equal(clusterOf(await restore(b, ...what, password)), clusterOf(first));
});
