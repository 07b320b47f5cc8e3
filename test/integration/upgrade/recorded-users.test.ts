/** The operator backs up and restores members of 0.8 with this version's commands. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { missingRelease } from '../../support/processes/released.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { startStream } from '../backup/streamed-writes.ts';

const skip = missingRelease() || missingPeers('etcdctl');

test('a member of 0.8.0 is backed up with its users, and starts on the restored data', {
  skip,
}, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const source = await world.member('etcd-ts-0.8.0', 'source');
  await world.start(source);
  for (const name of ['ann', 'bob']) await world.etcdctl(source, 'user', 'add', `${name}:1`);
  await using stream = startStream(source.endpoint, place);
  await stream.waitFor('saved ');
  await world.etcdctl(source, 'user', 'delete', 'ann');
  await world.etcdctl(source, 'put', 'key', 'value');
  await stream.waitFor('.auth-4-off.');
  assert.equal(await stream.stop(), 0, stream.output);

  const member = await world.member('etcd-ts-0.8.0', 'restored');
  await world.run('etcd-ts', 'backup', 'restore', place, '--latest', ...world.restoreFlags(member));
  await world.start(member);
  assert.equal(await world.etcdctl(member, 'user', 'list'), 'bob\n');
  await world.etcdctl(member, 'put', 'other', 'later');
  const keys = await world.etcdctl(member, 'get', '--from-key', 'a');
  assert.equal(keys, 'key\nvalue\nother\nlater\n');
});
