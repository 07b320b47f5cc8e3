/** A restore gives the users and roles that went with its keys. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import type { MemberProcess, ServerKind } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { until } from '../../support/until.ts';
import { patience } from './backup-commands.ts';
import { startStream } from './streamed-writes.ts';

const skip = missingPeers('etcd', 'etcdctl');
const asRoot = '--user=root:secret';

async function prepare(t: TestContext, kind: ServerKind) {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const source = await world.member(kind, 'source');
  await world.start(source);
  const ctl = (line: string): Promise<string> => world.etcdctl(source, ...line.split(' '));
  const addReader = async (name: string, password: string): Promise<void> => {
    await ctl(`user add ${name}:${password}`);
    await ctl(`user grant-role ${name} reading`);
  };
  const restore = async (name: string, ...flags: readonly string[]) => {
    const member = await world.member('etcd-ts', name);
    const args = ['backup', 'restore', place, ...flags, ...world.restoreFlags(member)];
    const { code, stderr } = await world.try('etcd-ts', ...args);
    assert.equal(code, 0, stderr);
    await world.start(member);
    return { member, stderr };
  };
  /** Those of these logins that can read the key; an empty one is a client without a login. */
  const readers = async ({ endpoint }: MemberProcess, ...logins: readonly string[]) => {
    const found: string[] = [];
    for (const login of logins) {
      const to = [`--endpoints=${endpoint}`, `--user=${login}`, ...patience];
      const { code, stderr } = await world.try('etcdctl', ...to, 'get', 'key');
      if (code === 0) found.push(login);
      else assert.match(stderr, /authentication failed|permission denied|user name is empty/);
    }
    return found;
  };
  await ctl('user add root:secret');
  await ctl('user grant-role root root');
  await ctl('role add reading');
  await ctl('role grant-permission reading read key');
  for (const name of ['ann', 'bob', 'eve']) await addReader(name, '1');
  return { world, place, source, ctl, addReader, restore, readers };
}

test('deleted users, revoked roles, new passwords and the switch come back, encrypted', {
  skip,
}, async (t) => {
  const { world, place, source, ctl, addReader, restore, readers } = await prepare(t, 'etcd-ts');
  const identity = await generateIdentity();
  writeFileSync(world.path('key'), identity);
  const encryptTo = `--encrypt-to=${await identityToRecipient(identity)}`;
  await using stream = startStream(source.endpoint, place, asRoot, encryptTo);
  await stream.waitFor('saved ');
  await ctl('auth enable');
  await ctl('put key early');
  await ctl('put key early-too');
  await until('it is stored', () => readdirSync(place).some((name) => /Z\.\d+-3\./.test(name)));
  await ctl('user delete ann');
  await ctl('user revoke-role bob reading');
  await ctl('user delete eve');
  await addReader('eve', '2');
  assert.equal(await stream.stop(), 0, stream.output);
  const records = readdirSync(place).filter((name) => name.includes('.users-'));
  assert.ok(records.length > 1);
  for (const name of records) assert.match(readFileSync(join(place, name), 'latin1'), /^age-enc/);

  const logins = ['', 'ann:1', 'bob:1', 'eve:1', 'eve:2'];
  const latest = await restore('latest', '--latest', '--identity-file=key');
  assert.deepEqual(await readers(latest.member, ...logins), ['eve:2']);
  assert.doesNotMatch(latest.stderr, /password/);
  const early = await restore('early', '--to-revision=2', '--identity-file=key');
  assert.deepEqual(await readers(early.member, ...logins), ['ann:1', 'bob:1', 'eve:1']);
  await world.run('etcd-ts', 'backup', 'verify', place, '--identity-file=key');
  assert.match(await world.run('etcd-ts', 'backup', 'list', place), /latest users and roles: /);
});

test('Go etcd gives rights by its API and passwords by a snapshot, and lacking ones are named', {
  skip,
}, async (t) => {
  const { world, place, source, ctl, addReader, restore, readers } = await prepare(t, 'etcd');
  await ctl('auth enable');
  await using stream = startStream(source.endpoint, place, asRoot);
  await stream.waitFor('saved ');
  const recorded = async (): Promise<void> => {
    const revision = /AuthRevision: (\d+)/.exec(await ctl('auth status'))?.[1];
    await stream.waitFor(`.auth-${revision}-on.`);
  };
  await addReader('cat', '1');
  await stream.waitFor('recorded users and roles');
  // The next snapshot is an hour away.
  await ctl('user delete ann');
  await ctl('user revoke-role bob reading');
  await ctl('user delete eve');
  await recorded();
  await addReader('eve', '2');
  assert.equal(await stream.stop(), 0, stream.output);

  // As the operator does, with the password in root's Secret.
  writeFileSync(world.path('password'), 'new');
  const { member, stderr } = await restore('latest', '--root-password-file=password');
  assert.match(stderr, /no password of "eve": /);
  const logins = ['', 'ann:1', 'bob:1', 'cat:1', 'eve:1', 'eve:2', 'root:secret', 'root:new'];
  assert.deepEqual(await readers(member, ...logins), ['cat:1', 'root:new']);
});
