import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { test } from 'node:test';
import type { WatchResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { until } from '../../support/until.ts';
import { rewindWorld } from '../backup/rewind-world.ts';
import { grant } from '../backup/streamed-writes.ts';

test('one prefix goes back by ordinary events, and its undo file brings it forward', async (t) => {
  const { world, client, rewind, write, keys, entries } = await rewindWorld(t);
  const lease = await grant(client, 600);
  await write({ '/a/was-leased': 'old' }, lease);
  const old = { '/a/\xff': '\x00\xfe', '/a/long': 'older', '/a/same': 'x', '/a/short': 'o' };
  const then = await write({ ...old, '/a/is-leased': 'old', '/a': 'old', '/b/1': 'old' });
  await write({ '/a/is-leased': 'new', '/a/lock': 'new' }, lease);
  await write({ '/a/\xff': undefined, '/a/long': 'new', '/a/short': 'new', '/a/more': 'new' });
  const now = await write({ '/a/was-leased': 'new', '/a': 'new', '/a0': 'new', '/b/1': 'new' });
  const present = await keys('/');

  const events: string[] = [];
  const watch = client.watch().on('error', () => {});
  t.after(() => watch.cancel());
  watch.on('data', (response: WatchResponse) => {
    for (const { type, kv } of response.events)
      events.push(`${type} ${Buffer.from(kv?.key ?? []).toString('latin1')}`);
  });
  const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
  watch.write({ createRequest: { ...all, startRevision: now + 1 } });

  const args = ['--prefix=/a/', `--to-revision=${then}`, '--undo-file=undo'];
  const unasked = await rewind(...args);
  assert.match(unasked.stderr, /no terminal to ask at: give --yes/);
  assert.equal(
    unasked.stdout,
    `Rewinding "/a/" from revision ${now} to revision ${then}:
  1 key to delete: "/a/more"
  2 keys to change: "/a/long", "/a/short"
  1 key to create: "/a/\\xff"
  1 key the same
  3 keys skipped for a lease, then or now: "/a/is-leased", "/a/was-leased", "/a/lock"
`,
  );
  assert.deepEqual(await keys('/'), present);

  const done = await rewind(...args, '--yes');
  assert.equal(done.code, 0, done.stderr);
  const { '/a/more': _, ...kept } = present;
  assert.deepEqual(await keys('/'), { ...kept, ...old });
  assert.equal((await entries('/a/is-leased'))[0]?.lease, lease);
  await write({ end: '' });
  await until('the last event', () => events.includes('0 end'));
  assert.deepEqual(events, ['1 /a/more', '0 /a/short', '0 /a/long', '0 /a/\xff', '0 end']);
  const files = readdirSync(world.folder).filter((name) => name.startsWith('undo'));
  assert.deepEqual(files, ['undo']);
  assert.equal(statSync(world.path('undo')).mode & 0o777, 0o600);

  const [, advice = ''] = /To undo it: etcd-ts backup rewind (.*)/.exec(done.stderr) ?? [];
  assert.equal((await rewind(...advice.split(' '), '--yes')).code, 0);
  assert.deepEqual(await keys('/'), present);
});
