import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { publishedData } from '../../../../test/support/member/v2-entries.ts';
import {
  type EtcdDataDir,
  makeEtcdDataDir,
  memberId,
} from '../../../../test/support/storage/etcd-data-dir.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { silentLog } from '../../../base/log.ts';
import { messageWithCauses } from '../../../base/text/error-text.ts';
import { ConfChangeType, encodeConfChange } from '../../../proto/generated/raftpb.ts';
import { readApplied } from '../../state/apply/applied-index.ts';
import { Membership } from '../../state/membership/membership.ts';
import { LmdbBackend } from '../../storage/backend/lmdb/lmdb-backend.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { importEtcd } from './import-etcd.ts';

async function imported(t: TestContext, etcd: Partial<EtcdDataDir>, without?: string) {
  const folder = mkdtempSync(join(tmpdir(), 'repair-members-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const dataDir = join(folder, 'theirs');
  await makeEtcdDataDir({ dataDir, keys: 1, ...etcd });
  if (without !== undefined) rmSync(join(dataDir, without));
  const state = join(folder, 'state');
  const target = { walPath: join(folder, 'wal'), statePath: () => state };
  const flags = { walDir: '', walDirFlag: '--wal-dir', leaseTtlSecondsMin: 2, learnersMax: 1 };
  await importEtcd({ dataDir, ...flags, log: silentLog }, target);
  const backend = await LmdbBackend.open({ dir: state, disk: nodeDisk, log: silentLog });
  const found = { ...Membership.load(backend.latest).roster(), ...readApplied(backend.latest) };
  await backend.close();
  return found;
}

const own = { id: memberId, name: 'ours', peerUrls: ['http://127.0.0.1:2380'], isLearner: false };
const snapFile = 'member/snap/0000000000000001-0000000000000001.snap';

function change(type: number, nodeId: bigint, host: string) {
  const context = utf8Bytes(`{"id":${nodeId},"peerURLs":["http://${host}:2380"]}`);
  return { type: 1, data: encodeConfChange({ type, nodeId, context }) };
}

test('the members in the log of etcd 3.5 override those in its database', async (t) => {
  for (const without of [undefined, snapFile]) {
    const { members, removed } = await imported(t, { hasWrongMembers: true }, without);
    assert.deepEqual([members, removed], [[{ ...own, clientUrls: [] }], [42n]]);
  }
});

test('names and URLs that etcd 3.5 has only in its log are found, before and after its database’s end', async (t) => {
  const logged = [
    { type: 0, data: publishedData(memberId, 'renamed') },
    change(ConfChangeType.ConfChangeUpdateNode, memberId, 'moved'),
    // The database lacks this one, so etcd had refused it.
    change(ConfChangeType.ConfChangeAddLearnerNode, 7n, 'refused'),
  ];
  const urls = { peerUrls: ['http://moved:2380'], clientUrls: ['http://renamed:2379'] };
  const expected = [{ ...own, name: 'renamed', ...urls }];
  assert.deepEqual((await imported(t, { logged, appliedIndex: 4 })).members, expected);
  assert.deepEqual((await imported(t, { logged: logged.slice(0, 2) })).members, expected);
});

test('a directory that etcdctl 3.4 restored gets its member, or is refused', async (t) => {
  const restored = { isRestoredByOldEtcdctl: true };
  const { members, term } = await imported(t, restored);
  assert.deepEqual([members, term], [[{ ...own, name: '', clientUrls: [] }], 1]);
  const refusal = await imported(t, restored, snapFile).then(() => '', messageWithCauses);
  assert.match(refusal, /peer URLs are stored nowhere/);
});
