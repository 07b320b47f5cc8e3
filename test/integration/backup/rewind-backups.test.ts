/** One prefix out of backups and their stream: as an export, and for a rewind. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { listed } from './backup-commands.ts';
import { heldRewind, manyKeys, rewindWorld } from './rewind-world.ts';
import { compact, grant, startStream, untilWritten } from './streamed-writes.ts';

const skip = missingPeers('etcd', 'etcdctl');

for (const kind of ['etcd-ts', 'etcd'] as const) {
  test(`${kind}: an export from backups equals the cluster's, and names no neighbor`, {
    skip,
  }, async (t) => {
    const { world, member, client, backup, rewind, write, keys } = await rewindWorld(t, kind);
    const place = world.path('backups');
    await write({ '/a/z': 'first', '/a/\xff': '\xfe', '/a/gone': '', '/a0neighbor': 'neighbor' });
    await write({ '/a/lock': '' }, await grant(client, 600));
    const saved = await write({ '/a/gone': undefined, '/a/b': 'x', '/neighbor/1': 'neighbor' });
    await using stream = startStream(member.endpoint, place);
    await until('the first backup', async () => (await listed(world, place)).length > 0);
    await world.etcdctl(member, 'user', 'add', 'neighbor:word');
    await write({ '/a/held': '' }, await grant(client, 700));
    for (let i = 0; i < 6; i += 1) await write({ [`/a/large${i}`]: `${i}`.repeat(900_000) });
    const middle = await write({ '/a/z': 'second', '/a/b': undefined, '/neighbor/2': 'neighbor' });
    const old = await keys();
    const last = await write({ '/a/z': undefined, '/a/gone': 'back', '/neighbor/1': 'later' });
    await untilWritten(place, last);
    await stream.stop();

    const location = (await listed(world, place))[0]?.location ?? '';
    await backup('save', place);
    for (const [revision, ...how] of [
      [saved, `--from=${location}`],
      [saved, `--from=${place}`, `--backup=${location.split('/').at(-1)}`],
      [saved - 1, `--from=${place}`, `--to-revision=${saved - 1}`],
      [middle, `--from=${place}`, `--to-revision=${middle}`],
      [last, `--from=${place}`],
    ] as const) {
      const live = await backup('export', '--prefix=/a/', `--rev=${revision}`, '-');
      // It is given no endpoint.
      const made = await world.try('etcd-ts', 'backup', 'export', '--prefix=/a/', ...how, '-');
      assert.equal(made.code, 0, made.stderr);
      assert.ok(made.stdout === live.stdout, `${how.join(' ')}: ${made.stdout.slice(0, 2_000)}`);
      assert.doesNotMatch(made.stdout + made.stderr, /neighbor|Warning/);
    }
    const none = await backup('export', '--prefix=/none/', `--from=${place}`, '-');
    assert.match(none.stdout, /^\{"format".*\n\{"end":true,"keys":0\}\n$/);

    await compact(client, last);
    const from = [`--from=${place}`, `--to-revision=${middle}`];
    const done = await rewind('--prefix=/a/', ...from, '--undo-file=undo', '--yes');
    assert.equal(done.code, 0, done.stderr);
    assert.deepEqual([await keys(), await client.get('/neighbor/1')], [old, 'later']);

    const damage = (path: string) => writeFileSync(path, readFileSync(path).fill(7, 50, 60));
    damage((await listed(world, place)).find((one) => one.location !== location)?.location ?? '');
    const older = await backup('export', '--prefix=/a/gone', `--from=${place}`, '-');
    assert.match(older.stdout, /^.*\n\{"key":"\/a\/gone","value":"back".*\n\{"end".*\n$/);
    assert.match(older.stderr, /a nearer backup is damaged/);
    damage(location);
    const broken = await backup('export', '--prefix=/a/', `--from=${place}`, '-');
    assert.deepEqual([broken.code, broken.stdout], [1, '']);
    assert.match(broken.stderr, /checksum/);
  });
}

test('the files of a rewind are encrypted if the backups are, or on request', async (t) => {
  const w = await rewindWorld(t);
  const { world, backup, rewind, write, keys } = w;
  const identity = await generateIdentity();
  writeFileSync(world.path('key'), identity);
  const encryptTo = `--encrypt-to=${await identityToRecipient(identity)}`;
  const isEncrypted = (name: string): boolean =>
    readFileSync(world.path(name), 'latin1').startsWith('age-encryption.org/');
  const then = await write(manyKeys('/a/', 60, 'o'.repeat(10_000)));
  const old = await keys();
  await backup('save', encryptTo, 'backups');
  await write(manyKeys('/a/', 60, 'new'));
  const present = await keys();

  const args = ['--prefix=/a/', '--from=backups', '--undo-file=undo', '--yes'];
  assert.match((await rewind(...args)).stderr, /is encrypted to age1.*--identity-file/);
  await (await heldRewind(t, w, 100_000, ...args, '--identity-file=key')).kill();
  assert.deepEqual(['undo', 'undo.target'].map(isEncrypted), [true, true]);
  // The newest backup now has the half-done state, which the repeated command must not take.
  await backup('save', encryptTo, 'backups');
  assert.equal((await rewind(...args, '--identity-file=key')).code, 0);
  assert.deepEqual(await keys(), old);

  await rewind('--file=undo', '--identity-file=key', '--undo-file=second', '--yes');
  assert.deepEqual([await keys(), isEncrypted('second')], [present, true]);

  // A rewind from the live history needs no private key, not even to be repeated.
  const live = ['--prefix=/a/', `--to-revision=${then}`, '--yes'];
  assert.match((await rewind(...live, '--undo-file=backups/u')).stderr, /this would not be/);
  await (await heldRewind(t, w, 100_000, ...live, encryptTo, '--undo-file=third')).kill();
  assert.equal((await rewind(...live, encryptTo, '--undo-file=third')).code, 0);
  assert.deepEqual([await keys(), isEncrypted('third')], [old, true]);

  await rewind('--file=undo', '--identity-file=key', '--undo-file=plain', '--unencrypted', '--yes');
  assert.equal(isEncrypted('plain'), false);
});

test('a repeated rewind that must read the backups again refuses a newer one', async (t) => {
  const w = await rewindWorld(t);
  const encryptTo = `--encrypt-to=${await identityToRecipient(await generateIdentity())}`;
  const then = await w.write(manyKeys('/a/', 60, 'o'.repeat(10_000)));
  const old = await w.keys();
  await w.backup('save', 'backups');
  await w.write(manyKeys('/a/', 60, 'new'));
  const args = ['--prefix=/a/', '--from=backups', '--undo-file=undo', '--yes', encryptTo];
  await (await heldRewind(t, w, 100_000, ...args)).kill();
  await w.backup('save', 'backups');
  assert.match(
    (await w.rewind(...args)).stderr,
    new RegExp(`give --to-revision=${then}, or a key`),
  );
  assert.equal((await w.rewind(...args, `--to-revision=${then}`)).code, 0);
  assert.deepEqual(await w.keys(), old);
});
