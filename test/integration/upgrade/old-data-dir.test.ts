/** What this version changes in the data directory of an earlier release. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { seededRandom } from '../../../src/base/random.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { Load } from '../../faults/crash/load.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { missingRelease } from '../../support/processes/released.ts';
import { testSeed } from '../../support/seed.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';

const skip = process.env['SERVER'] === 'etcd' ? 'a program of etcd-ts only' : missingRelease();
const announced = /will be rewritten once/;
const rewritten = /rewrote the store/;

/** Kills the member, and starts `kind` on its data with an empty log. */
async function switchTo(cluster: ProcessCluster, index: number, kind: ServerKind) {
  await cluster.member(index).kill('SIGKILL');
  const member = new MemberProcess({ ...cluster.member(index).config, kind });
  writeFileSync(member.config.logPath, '');
  cluster.members[index] = member;
  await cluster.restart(member);
  return member;
}

function storesOf({ config }: MemberProcess): readonly string[] {
  const state = join(config.dataDir, 'member/state');
  return readdirSync(state).map((name) => join(state, name, 'state.lmdb'));
}

test('an inherited store is rewritten once, and again only after a rollback', { skip }, (t) =>
  withCluster(t, { size: 1, kind: 'etcd-ts' }, async (cluster) => {
    const assertQuietStart = async (): Promise<void> => {
      const member = await switchTo(cluster, 0, 'etcd-ts');
      await member.stop();
      assert.doesNotMatch(member.logText(), announced);
    };
    await cluster.client(cluster.member(0)).put('a', 'kept');
    await assertQuietStart();
    for (let rollbacks = 0; rollbacks < 2; rollbacks += 1) {
      const old = await switchTo(cluster, 0, 'etcd-ts-0.8.0');
      const { hash } = await until('a hash', () => cluster.client(old).hashKv(0));
      await old.stop();
      // Whether a release leaks is a matter of chance, so this puts a secret into a page.
      const [path = ''] = storesOf(old);
      const bytes = readFileSync(path);
      bytes.write('a password', bytes.indexOf(Buffer.alloc(2_048), 2 * 4_096) + 512);
      writeFileSync(path, bytes);
      // This start is killed at once.
      await switchTo(cluster, 0, 'etcd-ts');
      const member = await switchTo(cluster, 0, 'etcd-ts');
      await until('the old file is gone', () => !existsSync(path));
      const hasSecret = (store: string): boolean => readFileSync(store).includes('a password');
      await until('one store is left', () => storesOf(member).length === 1);
      assert.deepEqual(storesOf(member).map(hasSecret), [false]);
      assert.equal((await until('a hash', () => cluster.client(member).hashKv(0))).hash, hash);
      await assertQuietStart();
    }
  }),
);

test('members that are upgraded together rewrite their stores under load', { skip }, (t) =>
  withCluster(t, { size: 3, kind: 'etcd-ts-0.8.0' }, async (cluster) => {
    const seed = testSeed();
    t.diagnostic(`SEED=${seed}`);
    await cluster.client(cluster.member(0)).put('a', 'kept');
    await Promise.all(cluster.members.map((member) => member.stop()));
    const members = await Promise.all([0, 1, 2].map((at) => switchTo(cluster, at, 'etcd-ts')));
    const ledger = new Ledger('w/');
    const load = new Load(
      ledger,
      () => members.map((one) => cluster.client(one)),
      seededRandom(seed),
    );
    load.start(2);
    t.after(() => load.stop());
    for (const member of members) await member.logs(rewritten);
    await load.stop();
    assert.ok(ledger.acknowledgedCount > 0);
    await cluster.assertSameState();
    for (const member of members) {
      assert.deepEqual(await ledger.complaints(cluster.client(member)), [], member.name);
    }
  }),
);

test('member/snap/db cannot be copied, Go etcd refuses the directory, and 0.8.0 starts', {
  skip: skip || missingPeers('etcd', 'etcd-3.6', 'etcdctl'),
}, async (t) => {
  const world = new DbWorld(t);
  const old = await world.member('etcd-ts-0.8.0', 'm');
  const ours = await world.member('etcd-ts', 'm', { like: old });
  const database = world.path('m/member/snap/db');
  const run = async (member: MemberProcess, ...args: readonly string[]): Promise<string> => {
    await world.start(member);
    const said = await world.etcdctl(member, ...args);
    await member.stop();
    return said;
  };
  await run(old, 'put', 'a', 'kept');
  assert.ok(existsSync(database));
  await run(ours, 'get', 'a');
  assert.deepEqual(readdirSync(world.path('m/member/snap')), ['.touch']);

  cpSync(world.path('m'), world.path('copy'), { recursive: true, dereference: true });
  for (const [kind, folder] of [
    ['etcd', 'm'],
    ['etcd-3.6', 'm'],
    ['etcd', 'copy'],
  ] as const) {
    const before = world.contents(world.path(folder));
    const go = await world.member(kind, folder, { like: old });
    await assert.rejects(world.start(go), /\.touch: is a directory/);
    assert.equal(world.contents(world.path(folder)), before);
  }
  assert.equal(await run(old, 'get', 'a'), 'a\nkept\n');
  assert.equal(await run(ours, 'get', 'a'), 'a\nkept\n');
  assert.equal(existsSync(database), false);
});
