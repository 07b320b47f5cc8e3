/** Sources and replicas that look different for a while, or stand still, and must not stop. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { utf8Bytes as b } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { missingRelease } from '../../support/processes/released.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import {
  assertEqualSites,
  caughtUp,
  flagsOf,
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

test('a large deletion beside a put is replayed in either order, also by a member of 0.8', {
  skip: skip || missingRelease(),
}, async (t) => {
  const source = await startSource(t, {
    kind: 'etcd',
    without: { ...without, users: 'slow joins' },
  });
  const prefix = (text: string) => ({ key: b(`${text}/`), rangeEnd: b(`${text}0`) });
  // Their keys have 52 MB, which no list may have, and 18 MB, which none of 0.8 could.
  for (const [name, transactions] of [
    ['first', 52],
    ['later', 18],
  ] as const)
    for (let at = 0; at < transactions; at += 1) {
      const key = (i: number) => b(`${name}/${at}/${i}/`.padEnd(10_000, 'k'));
      const success = Array.from({ length: 100 }, (_, i) => ({ requestPut: { key: key(i) } }));
      await source.client().ask(KV.Txn, { success });
    }
  const replica = await startReplica(t, source);
  await replica.cluster.addMember('voter', 'etcd-ts-0.9.0');
  const marker = { requestPut: { key: b('marker') } };
  await source.client().ask(KV.Txn, { success: [{ requestDeleteRange: prefix('first') }, marker] });
  await source.client().ask(KV.Txn, { success: [marker, { requestDeleteRange: prefix('later') }] });
  startFollower(t, { source, replica });
  await assertEqualSites({ source, replica });
});

test("the lag grows after the follower's clock was set back", { skip }, async (t) => {
  const source = await startSource(t, { kind: 'etcd', without });
  const replica = await startReplica(t, source);
  const clock = join(replica.cluster.folder, 'clock.cjs');
  writeFileSync(
    clock,
    `let aheadMs = 7_200_000; const { now } = Date; Date.now = () => now() + aheadMs;
     process.on('SIGUSR2', () => (aheadMs = 0));`,
  );
  const env = { ...process.env, NODE_OPTIONS: `--require ${clock}` };
  const args = ['replica', 'follow', ...flagsOf({ source, replica })];
  await using follower = new RunningCommand(etcdTs, args, { env });
  const times = async () => {
    const { record } = await replica.client().ask(methods.Replica.ReplicaState, {});
    const { atMs = 0, completeMs = 0 } = record?.report ?? {};
    return { isAhead: atMs > Date.now(), completeMs, lagMs: atMs - completeMs };
  };
  await until('a report from the future', async () => (await times()).completeMs > Date.now());
  await source.cluster.member(0).kill('SIGKILL');
  process.kill(follower.pid ?? assert.fail(), 'SIGUSR2');
  await until('a lag by the right clock', async () => {
    const { isAhead, lagMs } = await times();
    return !isAhead && lagMs > 2_000;
  });
  assert.match(await replica.metrics(), /^etcd_ts_replica_lag_seconds ([2-9]|\d\d+)\b/m);
});

test("the status names the source's larger limits, from the seed and from later writes", {
  skip,
}, async (t) => {
  const flags = ['--max-request-bytes=10000000', '--max-txn-ops=1024'];
  const source = await startSource(t, { kind: 'etcd', flags, without });
  await source.client().put('large', 'x'.repeat(1_900_000));
  const sites = { source, replica: await startReplica(t, source) };
  const named = async () => (await replicaStatus(sites)).notes.join().match(/--max[\w-]+ is/g);
  assert.deepEqual(await named(), ['--max-request-bytes is']);
  startFollower(t, sites);
  const success = Array.from({ length: 300 }, (_, at) => ({ requestPut: { key: b(`k${at}`) } }));
  await source.client().ask(KV.Txn, { success });
  await caughtUp(sites);
  assert.deepEqual(await named(), ['--max-request-bytes is', '--max-txn-ops is']);
});
