/** A power cut hits all three members, on disks that have confirmed syncs without keeping them. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { loseSyncs } from '../../support/storage/damage.ts';
import { faultRandom } from '../rounds.ts';

const [earlyCount, count] = [20, 80];
const keyOf = (at: number): string => `k/${String(at).padStart(3, '0')}`;
const valueOf = (at: number): string => `<${at}>`.padEnd(1_024, 'v');
/** The first put has revision 2. */
const revisionOf = (at: number): number => at + 2;

/** Returns the revision at which surgery says that the data ends. */
async function cutLog({ config: { dataDir } }: MemberProcess): Promise<number> {
  const args = ['db', 'surgery', 'cut-log', dataDir, '--output', `${dataDir}-new`];
  const { stdout } = await promisify(execFile)(etcdTs, args);
  return Number(/the data ends at revision (\d+)/.exec(stdout)?.[1]);
}

test('three logs with holes give a cluster with exactly the writes that surgery names', async (t) => {
  const random = faultRandom(t);
  await withCluster(t, { size: 3 }, async (cluster) => {
    const members = [...cluster.members];
    const put = async (from: number, to: number) => {
      const client = cluster.client(await cluster.leader());
      for (let at = from; at < to; at += 1) await client.put(keyOf(at), valueOf(at));
      await cluster.assertSameState();
    };
    await put(0, earlyCount);
    for (const member of members) {
      const { dataDir } = member.config;
      await member.stop();
      cpSync(join(dataDir, 'member/state'), `${dataDir}-state`, { recursive: true });
      await cluster.restart(member);
    }
    await put(earlyCount, count);
    await Promise.all(members.map((member) => member.kill('SIGKILL')));

    const kept: number[] = [];
    for (const member of members) {
      const lost = earlyCount + random.below(count - earlyCount - 10);
      loseSyncs(member.config.dataDir, valueOf(lost));
      member.start(cluster.initialCluster(), 'existing');
      await member.exited();
      assert.match(member.logText(), /"exit-reason":"DamagedData"/);
      kept.push(await cutLog(member));
      assert.equal(kept.at(-1), revisionOf(lost) - 1);
    }

    const last = Math.max(...kept);
    const { config } = members[kept.indexOf(last)] ?? assert.fail();
    renameSync(config.dataDir, `${config.dataDir}-old`);
    renameSync(`${config.dataDir}-new`, config.dataDir);
    const flags = [...config.flags, '--force-new-cluster-once=a'];
    const survivor = new MemberProcess({ ...config, flags });
    t.after(() => survivor.kill('SIGKILL'));
    await cluster.restart(survivor);
    const client = cluster.client(survivor);
    const { kvs } = await client.range({ key: utf8Bytes('k/'), rangeEnd: utf8Bytes('k0') });
    assert.deepEqual(
      kvs.map(({ key, value, modRevision }) => [utf8Text(key), utf8Text(value), modRevision]),
      Array.from({ length: last - 1 }, (_, at) => [keyOf(at), valueOf(at), revisionOf(at)]),
    );
    const { header } = await client.put('k/next', '');
    assert.ok((header?.revision ?? 0) > revisionOf(count), 'no revision is used twice');
  });
});
