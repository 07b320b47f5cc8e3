import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { hashSync, verifySync } from '@node-rs/bcrypt';
import { keyBucket } from '../../../test/support/storage/etcd-data-dir.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { decodeUser, encodeUser } from '../../proto/generated/authpb.ts';
import { withBbolt } from '../bootstrap/conversion/with-bbolt.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { type BboltSource, planBbolt, streamBbolt } from '../storage/snap/bbolt-writer.ts';
import { withTrailer, writeChunks } from '../storage/snap/snapshot-file.ts';
import { runDb } from './db.ts';

const dir = mkdtempSync(join(tmpdir(), 'root-password-'));
after(() => rmSync(dir, { recursive: true }));
const oldHash = utf8Bytes(hashSync('old', { cost: 4 }));

async function db(...argv: string[]): Promise<{ code: number; err: string }> {
  let err = '';
  const code = await runDb(argv, {
    out: { write: () => {} },
    err: { write: (text) => (err += text) },
  });
  return { code, err };
}

/** A snapshot with these users, at auth revision 7. */
async function snapshotOf(...names: string[]): Promise<string> {
  const users = names.map((name) => {
    const user = { name: utf8Bytes(name), password: oldHash, roles: ['root'] };
    return [user.name, encodeUser(user)] as const;
  });
  const revision = [utf8Bytes('authRevision'), Buffer.from('0000000000000007', 'hex')] as const;
  const source: BboltSource = {
    buckets: [
      { name: 'auth', entries: () => [revision] },
      { name: 'authUsers', entries: () => users },
      { name: 'key', entries: () => keyBucket(2) },
      { name: 'meta', entries: () => [] },
    ],
  };
  const path = join(mkdtempSync(join(dir, 'saved-')), 'db');
  await writeChunks(nodeDisk, path, withTrailer(streamBbolt(source, planBbolt(source))));
  return path;
}

function passwordFlag(text: string): string {
  const path = join(mkdtempSync(join(dir, 'secret-')), 'password');
  writeFileSync(path, text);
  return `--root-password-file=${path}`;
}

/** Restores one of two members, and reads back its users. */
async function restored(snapshot: string, name: 'a' | 'b', ...flags: string[]) {
  const data = join(mkdtempSync(join(dir, 'member-')), 'data');
  const { code, err } = await db(
    'restore',
    snapshot,
    `--data-dir=${data}`,
    `--name=${name}`,
    ...flags,
    '--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2',
    `--initial-advertise-peer-urls=http://127.0.0.1:${name === 'a' ? 1 : 2}`,
  );
  assert.equal(code, 0, err);
  assert.equal((await db('export', data, `${data}.db`)).code, 0);
  return await withBbolt(`${data}.db`, (file) => {
    const [, revision] = [...file.entries('auth')].at(-1) ?? [];
    const hashes = [...file.entries('authUsers')].map(([, user]) =>
      Buffer.from(decodeUser(user).password).toString(),
    );
    return { hashes, revision: Number(Buffer.from(revision ?? []).readBigUInt64BE()), err };
  });
}

test('members restored one by one get the same new password for root, and for no other user', async () => {
  const snapshot = await snapshotOf('app', 'root');
  const flags = [passwordFlag('néw one\n'), '--bump-revision=1000', '--mark-compacted'];
  const first = await restored(snapshot, 'a', ...flags);
  assert.deepEqual(await restored(snapshot, 'b', ...flags), first);
  const [app = '', root = ''] = first.hashes;
  assert.deepEqual([verifySync('old', app), verifySync('néw one', root)], [true, true]);
  // A JSON web token is stale if it names a lower revision.
  assert.equal(first.revision, 1_008);
});

test('the password may come from the environment, and stays without either', async (t) => {
  const snapshot = await snapshotOf('root');
  t.after(() => delete process.env['ETCD_TS_RESTORE_ROOT_PASSWORD']);
  process.env['ETCD_TS_RESTORE_ROOT_PASSWORD'] = 'new';
  const { hashes, revision } = await restored(snapshot, 'a');
  assert.deepEqual([verifySync('new', hashes[0] ?? ''), revision], [true, 8]);
  process.env['ETCD_TS_RESTORE_ROOT_PASSWORD'] = '';
  const same = await restored(snapshot, 'a');
  assert.deepEqual([verifySync('old', same.hashes[0] ?? ''), same.revision], [true, 7]);
});

test('a snapshot without root gets none, and the restore says so', async () => {
  const { hashes, err } = await restored(await snapshotOf(), 'a', passwordFlag('new'));
  assert.deepEqual(hashes, []);
  assert.match(err, /has no user root/);
});

test('an unusable password is refused before anything is made', async () => {
  const data = join(dir, 'never');
  for (const [flag, words] of [
    [passwordFlag('\n'), /is empty/],
    [passwordFlag('a\nb'), /more than one line/],
    [passwordFlag('x'.repeat(73)), /more than 72 bytes/],
    [`--root-password-file=${dir}/missing`, /--root-password-file: .*missing/],
  ] as const) {
    const { code, err } = await db('restore', await snapshotOf('root'), `--data-dir=${data}`, flag);
    assert.deepEqual([code, existsSync(data)], [128, false]);
    assert.match(err, words);
  }
});
