/** A stream's records of users, beside the members and the backup commands of 0.8.0. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { missingPeers } from '../../support/processes/peers.ts';
import { missingRelease, releasedProgram } from '../../support/processes/released.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { listed, patience } from '../backup/backup-commands.ts';
import { startStream } from '../backup/streamed-writes.ts';

const skip = missingRelease() || missingPeers('etcdctl');

test('users of a 0.8.0 member are recorded, and its commands pass the records by', {
  skip,
}, async (t) => {
  const world = new DbWorld(t);
  const place = world.path('backups');
  const records = () => readdirSync(place).filter((name) => name.includes('.auth-'));
  const old = async (...args: readonly string[]): Promise<void> => {
    await using command = new RunningCommand(releasedProgram('0.8.0'), ['backup', ...args]);
    assert.equal(await command.ended(), 0, command.output);
    assert.doesNotMatch(command.output, /DAMAGED/);
  };
  const source = await world.member('etcd-ts-0.8.0', 'source');
  await world.start(source);
  for (const name of ['ann', 'bob']) await world.etcdctl(source, 'user', 'add', `${name}:1`);
  await using stream = startStream(source.endpoint, place);
  await stream.waitFor('saved ');
  await world.etcdctl(source, 'user', 'delete', 'ann');
  await world.etcdctl(source, 'put', 'key', 'value');
  await stream.waitFor('.auth-4-off.');
  assert.equal(await stream.stop(), 0, stream.output);

  const written = records();
  await old('list', place);
  await old('verify', place);
  await old('prune', place, '--keep=1');
  await old('restore', place, '--latest', `--data-dir=${world.path('by-old')}`);
  assert.deepEqual(records(), written);
  const member = await world.member('etcd-ts', 'restored');
  await world.run('etcd-ts', 'backup', 'restore', place, '--latest', ...world.restoreFlags(member));
  await world.start(member);
  assert.equal(await world.etcdctl(member, 'user', 'list'), 'bob\n');

  // 0.8.0 removes a series without its records, and the next prune of this version takes those.
  await old('prune', place, `--drop-history=${(await listed(world, place))[0]?.history}`);
  assert.deepEqual(records(), written);
  const to = [`--endpoints=${source.endpoint}`, ...patience];
  await world.run('etcd-ts', 'backup', 'save', place, '--keep=1', ...to);
  assert.deepEqual(records(), []);
});
