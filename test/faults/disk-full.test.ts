/**
 * A member refuses writes before its disk is full. If other files fill it, the member says what to
 * do, and recovers all its data once there is space.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { utf8Bytes } from '../../src/base/bytes.ts';
import {
  decodeTxnResponse,
  encodeCompactionRequest,
  encodeTxnRequest,
  type RequestOpInit,
} from '../../src/proto/generated/etcdserverpb.ts';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';
import { until } from '../support/until.ts';
import { Churn } from './churn.ts';
import { Ledger } from './crash/ledger.ts';
import { faultRandom, faultRounds } from './rounds.ts';
import { assertSoundStores } from './sound-stores.ts';

const skip = cannotMount();
const mib = 1024 * 1024;

/** Any file can fail first: the store, its checkpoint, the log or a snapshot. */
const saysWhatFailed = /cannot write to .*(state\.lmdb|checkpoint)|ENOSPC.*member\//;
const saysWhatToDo = /the volume of .* is full .* enlarge it .* start the member again/;

/** Mounting needs root, and some containers refuse it even then. */
function cannotMount(): string | false {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'needs root on Linux';
  const trial = join('/tmp', `faults-mount-${process.pid}`);
  mkdirSync(trial);
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', trial], { stdio: 'ignore' });
    execFileSync('umount', [trial]);
    return false;
  } catch {
    return 'tmpfs cannot be mounted here';
  } finally {
    rmSync(trial, { recursive: true });
  }
}

/** Runs `body` with a stopped member's data on a small file system. */
async function onSmallDisk(
  member: MemberProcess,
  megabytes: number,
  body: (dataDir: string) => Promise<void>,
): Promise<void> {
  const { dataDir } = member.config;
  mkdirSync(dataDir, { mode: 0o700, recursive: true });
  const options = `size=${megabytes}m,mode=0700`;
  execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', dataDir]);
  // Unmount lazily, because the member may still be running.
  const unmount = (): void => void execFileSync('umount', ['--lazy', dataDir]);
  process.once('exit', unmount);
  try {
    await body(dataDir);
  } finally {
    process.off('exit', unmount);
    unmount();
  }
}

/** Moves a member's data to a small file system, and starts it there. */
async function onSmallDiskWithData(
  cluster: ProcessCluster,
  member: MemberProcess,
  megabytes: number,
  body: (dataDir: string) => Promise<void>,
): Promise<void> {
  await member.kill('SIGKILL');
  const kept = join(cluster.folder, 'kept');
  execFileSync('cp', ['-a', member.config.dataDir, kept]);
  await onSmallDisk(member, megabytes, async (dataDir) => {
    execFileSync('cp', ['-a', join(kept, 'member'), dataDir]);
    await cluster.restart(member);
    await body(dataDir);
  });
}

/** Leaves `spareBytes` free, or nothing when the member writes meanwhile. */
function fillUp(dataDir: string, spareBytes: number, name = 'ballast'): void {
  const { bavail, bsize } = statfsSync(dataDir);
  const bytes = Math.max(0, bavail * bsize - spareBytes);
  try {
    writeFileSync(join(dataDir, name), Buffer.alloc(bytes));
  } catch (error) {
    if ((error as { code?: unknown }).code !== 'ENOSPC') throw error;
  }
}

async function healthOf(member: MemberProcess): Promise<string> {
  return await (await fetch(`${member.clientUrl}/health?exclude=NOSPACE`)).text();
}

const keyOf = (prefix: string, number: number) => utf8Bytes(`${prefix}/${number}`);

function txn(client: EtcdClient, count: number, op: (at: number) => RequestOpInit) {
  const success = Array.from({ length: count }, (_, at) => op(at));
  return client.call('/etcdserverpb.KV/Txn', encodeTxnRequest({ success }), decodeTxnResponse);
}

/** Puts `count` values, 20 at a time. */
async function putMany(client: EtcdClient, prefix: string, count: number, bytes: number) {
  const value = Buffer.alloc(bytes, 'v');
  for (let first = 0; first < count; first += 20) {
    await txn(client, 20, (at) => ({ requestPut: { key: keyOf(prefix, first + at), value } }));
  }
}

async function compact(client: EtcdClient): Promise<void> {
  const revision = (await client.range({ key: utf8Bytes('any') })).header?.revision ?? 0;
  const request = encodeCompactionRequest({ revision, physical: true });
  await client.call('/etcdserverpb.KV/Compact', request, () => undefined);
}

/** Leaves half of `count` values of 20 kB, between free pages that no larger value can use. */
async function leaveGaps(client: EtcdClient, count: number): Promise<void> {
  await putMany(client, 'old', count, 20_000);
  for (let first = 0; first < count; first += 200) {
    await txn(client, 100, (at) => ({ requestDeleteRange: { key: keyOf('old', first + 2 * at) } }));
  }
  await compact(client);
}

const noSpace = /database space exceeded/;

test('a member whose disk is full refuses writes, starts, and keeps everything', {
  skip,
}, async (t) => {
  const random = faultRandom(t);
  await withCluster(t, { size: 1, flags: ['--snapshot-count=50'] }, async (cluster) => {
    const member = cluster.member(0);
    await member.kill('SIGKILL');
    const ledger = new Ledger('w/');
    const complaints = async () => (await ledger.complaints(cluster.client(member))).slice(0, 5);
    await onSmallDisk(member, 180, async (dataDir) => {
      for (let round = 0; round < faultRounds; round += 1) {
        await cluster.restart(member);
        await putMany(cluster.client(member), 'unneeded', 20, 20_000);
        for (let i = 0; i < 20; i += 1) await ledger.writeNext(cluster.client(member), 20_000);
        fillUp(dataDir, 2_000_000 + random.below(2_000_000));
        assert.match(await healthOf(member), /"false".*the volume of .* enlarge the volume/);
        await assert.rejects(cluster.client(member).put('more', 'data'), noSpace);

        await member.kill('SIGKILL');
        await cluster.restart(member);
        assert.deepEqual(await complaints(), []);
        assert.equal(await cluster.ctl('del', '--prefix', 'unneeded/'), '20\n');
        await compact(cluster.client(member));

        // A stop leaves nothing that the start could remove.
        await member.stop();
        fillUp(dataDir, 0, 'more-ballast');
        member.start(cluster.initialCluster(), 'new');
        assert.equal(await member.exited(), 'code 1');
        assert.match(member.logTail(1), saysWhatToDo);

        for (const name of ['ballast', 'more-ballast']) rmSync(join(dataDir, name));
        await cluster.restart(member);
        await cluster.ctl('alarm', 'disarm');
        await cluster.client(member).put('more', 'data');
        assert.deepEqual(await complaints(), []);
        await assertSoundStores(t, [member]);
      }
    });
    assert.ok(ledger.acknowledgedCount > 0, 'some writes were acknowledged');
  });
});

test("values that fit no free pages get NOSPACE before a follower's volume is full", {
  skip,
}, async (t) => {
  const flags = [`--quota-backend-bytes=${150 * mib}`];
  await withCluster(t, { size: 2, flags }, async (cluster) => {
    const [leader, member] = [cluster.member(0), cluster.member(1)];
    await onSmallDiskWithData(cluster, member, 230, async () => {
      await cluster.lead(leader);
      const client = cluster.client(leader);
      await leaveGaps(client, 2_400);
      await assert.rejects(putMany(client, 'new', 4_000, 50_000), noSpace);
      const { dbSizeInUse, errors, header } = await cluster.client(member).status();
      assert.ok(dbSizeInUse < 140 * mib, 'the quota was not reached');
      assert.deepEqual(errors, [`memberID:${header?.memberId} alarm:NOSPACE`]);
      assert.match(await healthOf(member), /"true"/);

      await cluster.ctl('del', '--prefix', 'new/');
      await compact(cluster.client(member));
      await cluster.ctl('alarm', 'disarm');
      await putMany(client, 'later', 20, 20_000);
      await cluster.assertSameState();
    });
  });
});

test('a file that outgrows the quota beside free pages is defragmented', async (t) => {
  const flags = [`--quota-backend-bytes=${170 * mib}`];
  await withCluster(t, { size: 1, flags }, async (cluster) => {
    const client = cluster.client(cluster.member(0));
    await leaveGaps(client, 7_600);
    await putMany(client, 'new', 600, 50_000);
    await until('the file has shrunk', async () => (await client.status()).dbSize < 130 * mib);
    assert.deepEqual((await client.status()).errors, []);
  });
});

test('a cluster goes on when the disk of one member is full, and takes it back', {
  skip,
}, async (t) => {
  const random = faultRandom(t);
  const flags = ['--snapshot-count=50', '--snapshot-catchup-entries=10'];
  await withCluster(t, { size: 3, flags }, async (cluster) => {
    const member = cluster.member(2);
    const others = [cluster.member(0), cluster.member(1)];
    await onSmallDiskWithData(cluster, member, 180, async (dataDir) => {
      const churn = new Churn(t, cluster.members, random);
      fillUp(dataDir, 1_000_000);
      const ledger = new Ledger('w/');
      const client = new EtcdClient((others[0] as MemberProcess).endpoint, 5_000);
      let isRunning = true;
      void member.exited().then(() => (isRunning = false));
      await until('the full member stops', async () => {
        while (isRunning) await ledger.writeNext(client, 20_000);
        return true;
      });
      for (let i = 0; i < 20; i += 1) await ledger.writeNext(client, 1_000);
      assert.match(member.logTail(8), saysWhatFailed);
      assert.match(member.logTail(1), saysWhatToDo);
      rmSync(join(dataDir, 'ballast'));
      await cluster.restart(member);
      assert.deepEqual((await ledger.complaints(cluster.client(member))).slice(0, 5), []);
      client.close();
      await churn.finish(t);
    });
  });
});
