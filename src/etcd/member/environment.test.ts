import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { configOf } from '../../../test/support/member/parsed-command.ts';
import { type EtcdDataDir, makeEtcdDataDir } from '../../../test/support/storage/etcd-data-dir.ts';
import { utf8Bytes } from '../../base/bytes.ts';
import { systemClock } from '../../base/clock.ts';
import { silentLog } from '../../base/log.ts';
import { messageWithCauses } from '../../base/text/error-text.ts';
import { ConfChangeType, encodeConfChange } from '../../proto/generated/raftpb.ts';
import { withStoppedMember } from '../db/stopped-member.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { Wal } from '../storage/wal/wal.ts';
import { systemEnvironment } from './environment.ts';

function learner(nodeId: bigint) {
  const context = utf8Bytes(`{"id":${nodeId},"peerURLs":["http://m${nodeId}:2380"]}`);
  const type = ConfChangeType.ConfChangeAddLearnerNode;
  return { type: 1, data: encodeConfChange({ type, nodeId, context }) };
}

/** The directory of an etcd that was asked for two learners, as only its log says. */
async function etcdData(t: TestContext, more: Partial<EtcdDataDir> = {}) {
  const dataDir = mkdtempSync(join(tmpdir(), 'environment-'));
  t.after(() => rmSync(dataDir, { recursive: true }));
  await makeEtcdDataDir({ dataDir, keys: 1, logged: [learner(7n), learner(8n)], ...more });
  const claim = async (flag: string) => {
    const ports = ['listen-peer', 'listen-client', 'advertise-client'].map(
      (what) => `--${what}-urls=http://127.0.0.1:0`,
    );
    const config = configOf([`--data-dir=${dataDir}`, ...ports, flag]);
    const { lock, dir } = await systemEnvironment.claim(config, silentLog);
    await lock.release();
    return dir;
  };
  const memberCount = () =>
    withStoppedMember({ dataDir, walDir: '', disk: nodeDisk, log: silentLog }, ({ buckets }) => {
      return [...(buckets.find(({ name }) => name === 'members')?.entries() ?? [])].length;
    });
  return { claim, memberCount, files: () => readdirSync(dataDir, { recursive: true }) };
}

test('flags that refuse a start leave etcd’s directory as it was, without a lock', async (t) => {
  const { claim, files } = await etcdData(t);
  const before = files();
  const rows = [
    ['--auth-token=jwt,priv-key=/no/key,sign-method=RS256', /failed to create the token provider/],
    ['--force-new-cluster-once=a/b', /expected a word/],
    ['--peer-trusted-ca-file=/no/ca', /no such file/],
  ] as const;
  for (const [flag, words] of rows) {
    assert.match(await claim(flag).then(() => 'claimed', messageWithCauses), words);
    assert.deepEqual(files(), before);
  }
});

for (const count of [1, 2]) {
  test(`--max-learners=${count} holds in a conversion`, async (t) => {
    const { claim, memberCount } = await etcdData(t);
    await claim(`--max-learners=${count}`);
    assert.equal(await memberCount(), 1 + count);
  });
}

test('an export replays the log with the limit of the member’s last start', async (t) => {
  const { claim, memberCount } = await etcdData(t);
  const { wal: walDir } = await claim('--max-learners=3');
  const opened = await Wal.open(walDir, { index: 1, term: 1 }, nodeDisk, silentLog, {
    clock: systemClock,
  });
  const { index = 0, term = 0 } = opened.entries.at(-1) ?? {};
  const entries = [9n, 10n].map((id, at) => ({ ...learner(id), term, index: index + at + 1 }));
  await opened.wal.append(entries, { ...opened.hardState, commit: index + 2 }, true);
  await opened.wal.close();
  assert.equal(await memberCount(), 4);
});

test('more learners than the flag allows refuse the conversion, not the start after it', async (t) => {
  const { claim, files } = await etcdData(t, { learners: [7, 8], appliedIndex: 3 });
  const before = files();
  const refusal = await claim('--max-learners=1').then(() => 'claimed', messageWithCauses);
  assert.match(refusal, /too many learner members in cluster: start with --max-learners=2/);
  assert.deepEqual(
    files().filter((name) => name !== 'member/lock'),
    before,
  );
  await claim('--max-learners=2');
});
