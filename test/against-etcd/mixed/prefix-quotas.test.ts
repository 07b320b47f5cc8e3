/** A prefix quota is no part of the replicated state, so Go etcd can share a cluster with it. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { etcdTs } from '../../support/processes/launcher.ts';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { withCluster } from '../../support/processes/process-cluster.ts';
import { countedQuotas, QuotaFile } from '../../support/processes/quota-file.ts';

const skip = missingPeers('etcd', 'etcdctl');

test('with a full prefix ours refuses, Go etcd does not, and their hashes stay equal', {
  skip,
}, async (t) => {
  using file = new QuotaFile('quotas: [{ prefix: /a/, size: 10Ki }]');
  // Go etcd has no such flag, and does not read the variable.
  const runBy = ['env', `ETCDTS_PREFIX_QUOTA_FILE=${file.path}`] as const;
  await withCluster(t, { size: 2, kinds: ['etcd', 'etcd-ts'], runBy }, async (cluster) => {
    const [theirs, ours] = [cluster.member(0), cluster.member(1)];
    const etcdctl = (...args: string[]) =>
      cluster.run('etcdctl', [`--endpoints=${ours.endpoint}`, ...args]);
    let liveKeys = 0;
    for (const leader of [theirs, ours]) {
      await cluster.lead(leader);
      await cluster.client(theirs).put(`/a/${leader.name}`, 'v'.repeat(20_000));
      liveKeys += 1;
      await countedQuotas(cluster.client(ours), ([quota]) => quota?.liveKeys === liveKeys);
      const refused = await etcdctl('put', '/a/more', 'v');
      assert.equal(refused.code, 1);
      assert.match(
        refused.stderr,
        /ResourceExhausted.*database space exceeded: prefix "\/a\/" uses/,
      );
      assert.equal((await etcdctl('lock', '/a/lock', 'true')).code, 0);
      await cluster.client(ours).put(`/a/${leader.name}`, 'w'.repeat(20_100));
      await cluster.assertSameState();
    }
    await cluster.etcdctl('compaction', '--physical', '6');
    await cluster.assertSameState();
    assert.equal(await cluster.client(theirs).get('/a/more'), undefined);
    assert.equal(await cluster.etcdctl('alarm', 'list'), '');
  });
});

test('a takeover and a restore keep keys above the size, and count their history', {
  skip,
}, async (t) => {
  using file = new QuotaFile('quotas: [{ prefix: /a/, size: 1Ki }]');
  await withCluster(t, { size: 1, kind: 'etcd' }, async (cluster) => {
    const theirs = cluster.member(0);
    const client = cluster.client(theirs);
    for (const key of ['/a/1', '/a/1', '/a/2']) await client.put(key, 'v'.repeat(10_000));
    const snapshot = `${cluster.folder}/snapshot.db`;
    const restored = `${cluster.folder}/restored`;
    await cluster.etcdctl('snapshot', 'save', snapshot);
    await theirs.stop();
    const identity = [`--name=${theirs.name}`, `--initial-cluster=${cluster.initialCluster()}`];
    const place = [`--data-dir=${restored}`, `--initial-advertise-peer-urls=${theirs.peerUrl}`];
    execFileSync(etcdTs, ['db', 'restore', snapshot, ...identity, ...place], { stdio: 'pipe' });
    for (const dataDir of [theirs.config.dataDir, restored]) {
      const config = { ...theirs.config, dataDir, flags: [file.flag] };
      const ours = new MemberProcess({ ...config, kind: 'etcd-ts' });
      cluster.members[0] = ours;
      await cluster.restart(ours);
      const [quota] = await countedQuotas(client);
      assert.deepEqual([quota?.liveKeys, quota?.historyBytes], [2, 10_015]);
      await assert.rejects(client.put('/a/3', 'v'), /prefix "\/a\/" uses/);
      await cluster.etcdctl('compaction', '--physical', '4');
      await countedQuotas(client, ([compacted]) => compacted?.historyBytes === 0);
      await ours.stop();
    }
  });
});
