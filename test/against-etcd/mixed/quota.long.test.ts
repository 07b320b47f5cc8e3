/** Keys that fit a quota under etcd can outgrow it in our store. etcd's cluster must not suffer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemberProcess } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';

const skip = missingPeers('etcd', 'etcdctl');
const flags = [`--quota-backend-bytes=${8 * 2 ** 20}`];

/** Values a little larger than a page cost us most, and leave etcd below its quota. */
async function fill(cluster: ProcessCluster): Promise<void> {
  const client = cluster.client(cluster.member(0));
  for (let i = 0; i < 1_080; i += 20) {
    const keys = Array.from({ length: 20 }, (_, j) => `key-${i + j}`);
    await Promise.all(keys.map((key) => client.put(key, 'v'.repeat(4_500))));
  }
}

/** The same member with the quota that it named when it exited. */
async function withNamedQuota(refused: MemberProcess): Promise<MemberProcess> {
  assert.equal(await refused.exited(), 'code 1');
  const named = /--quota-backend-bytes=\d+/.exec(refused.logTail(1))?.[0];
  assert.ok(named !== undefined, refused.logTail());
  return new MemberProcess({ ...refused.config, flags: [named] });
}

test('a learner exits with the quota that it needs, and raises no alarm', { skip }, async (t) => {
  await withCluster(t, { size: 1, kind: 'etcd', flags }, async (cluster) => {
    await fill(cluster);
    await assert.rejects(cluster.addMember('learner', 'etcd-ts'), /ended/);
    await cluster.client(cluster.member(0)).put('after', 'the refusal');
    const learner = await withNamedQuota(cluster.member(1));
    cluster.members[1] = learner;
    await cluster.restart(learner);
    await cluster.promote(learner);
    await until('a write', () => cluster.client(learner).put('after', 'the promotion'));
    await cluster.assertSameState();
    assert.equal(await cluster.etcdctl('alarm', 'list'), '');
  });
});

test('etcd goes on after a refused conversion, and the named quota is enough', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 1, kind: 'etcd', flags }, async (cluster) => {
    await fill(cluster);
    const theirs = cluster.member(0);
    await theirs.stop();
    const refused = new MemberProcess({ ...theirs.config, kind: 'etcd-ts' });
    await assert.rejects(cluster.restart(refused), /ended/);
    const ours = await withNamedQuota(refused);
    await cluster.restart(theirs);
    await cluster.etcdctl('put', 'after', 'the refusal');
    await theirs.stop();
    cluster.members[0] = ours;
    await cluster.restart(ours);
    assert.match(await cluster.etcdctl('put', 'after', 'more', '--prev-kv'), /the refusal/);
  });
});
