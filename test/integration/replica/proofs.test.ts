/** Sources and replicas that look different for a while, or stand still, and must not stop. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Bytes as b } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/etcd/proto/generated/descriptors.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import {
  assertEqualSites,
  caughtUp,
  replicaStatus,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const skip = missingPeers('etcd', 'etcdctl');
const { KV } = methods;
const without = { link: 'the amount of data is the subject', leases: 'they play no part' };
const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

test('an emptied source does not stop its replica while it compacts', { skip }, async (t) => {
  // The compaction deletes a few records, and then rests for longer than the test.
  const flags = ['--compaction-batch-limit=5', '--compaction-sleep-interval=1h'];
  const source = await startSource(t, { kind: 'etcd', flags, without });
  const sites = { source, replica: await startReplica(t, source) };
  const success = Array.from({ length: 100 }, (_, at) => ({ requestPut: { key: b(`k${at}`) } }));
  await source.client().ask(KV.Txn, { success });
  await source.client().ask(KV.DeleteRange, everything);
  startFollower(t, sites);
  await caughtUp(sites);
  await source.client().ask(KV.Compact, { revision: 3 });
  const { role } = await until('the comparison', async () => {
    const status = await replicaStatus(sites);
    return (status.role !== 'replica' || /empty source/.test(status.unverified ?? '')) && status;
  });
  assert.equal(role, 'replica');
  await source.client().put('a', 'again');
  await until('a check', async () => (await replicaStatus(sites)).verifiedRevision === 4);
});

test('a full replica compacts as far as it has come, and then catches up', { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const replica = await startReplica(t, source, { flags: ['--quota-backend-bytes=16000000'] });
  const sites = { source, replica };
  const follower = startFollower(t, sites);
  while (!follower.output.includes('database space exceeded')) {
    await source.client().put('a', 'x'.repeat(500_000));
    const revision = await source.revision();
    await until('the put or its refusal', async () => {
      return follower.output.includes('space exceeded') || (await replica.revision()) === revision;
    });
  }
  const reached = await replica.revision();
  await source.client().put('a', 'beyond');
  for (const [asked, repeated] of [
    [reached - 10, reached - 10],
    [await source.revision(), reached],
  ] as const) {
    await source.client().ask(KV.Compact, { revision: asked, physical: true });
    await until(`the replica compacts at ${repeated}`, async () => {
      return (await replica.client().hashKv(0)).compactRevision === repeated;
    });
  }
  await replica.etcdctl('defrag');
  await replica.etcdctl('alarm', 'disarm');
  await assertEqualSites(sites);
});
