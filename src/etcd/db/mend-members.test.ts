import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { makeEtcdDataDir, memberId } from '../../../test/support/storage/etcd-data-dir.ts';
import { silentLog } from '../../base/log.ts';
import { LmdbBackend } from '../backend/lmdb-backend.ts';
import { nodeDisk } from '../io/node-disk.ts';
import { Membership } from '../membership/membership.ts';
import { importEtcd } from './import-etcd.ts';

test('the members in the log of etcd 3.5 override those in its database', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'mend-members-'));
  const dataDir = join(folder, 'theirs');
  await makeEtcdDataDir({ dataDir, keys: 1, hasWrongMembers: true });
  const state = join(folder, 'state');
  const target = { walPath: join(folder, 'wal'), statePath: () => state };
  const flags = { walDir: '', walDirFlag: '--wal-dir', leaseTtlSecondsMin: 2 };
  await importEtcd({ dataDir, ...flags, log: silentLog }, target);
  const options = { dir: state, disk: nodeDisk, log: silentLog };
  const backend = await LmdbBackend.open(options);
  t.after(async () => {
    await backend.close();
    rmSync(folder, { recursive: true });
  });
  const membership = Membership.load(backend.latest);
  assert.deepEqual(membership.confState().voters, [memberId]);
  assert.deepEqual(membership.members().length, 1);
  assert.ok(membership.isRemoved(42n));
});
