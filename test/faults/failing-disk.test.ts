/**
 * A real disk fails once under a member and then recovers. After a failed write the kernel marks
 * the pages clean, and serves bytes that never reached the disk until they are evicted.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess, ServerKind } from '../support/processes/member-process.ts';
import { missingPeers } from '../support/processes/peers.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';
import { missingForThinDisk, ThinDisk } from '../support/storage/thin-disk.ts';
import { until } from '../support/until.ts';
import { Ledger } from './crash/ledger.ts';
import { faultRandom, faultRounds } from './rounds.ts';

const skip = missingForThinDisk();
const skipGo = skip || missingPeers('etcd') || (faultRounds === 1 && 'only in make faults');
const valueBytes = 20_000;
const writersMax = 8;

/** Writes until the member ends or `count` writes are acknowledged. */
async function write(member: MemberProcess, ledger: Ledger, count: number): Promise<void> {
  const client = new EtcdClient(member.endpoint, 5_000);
  const enough = ledger.acknowledgedCount + count;
  const goesOn = (): boolean => member.isRunning && ledger.acknowledgedCount < enough;
  const writer = async (): Promise<void> => {
    while (goesOn()) await ledger.writeNext(client, valueBytes).catch(() => sleep(20));
  };
  await until(`${member.name} takes ${count} writes, or ends`, async () => {
    await Promise.all(Array.from({ length: writersMax }, writer));
    return true;
  });
  client.close();
}

async function assertKept(cluster: ProcessCluster, ledger: Ledger): Promise<void> {
  const complaints = await ledger.complaints(cluster.client(cluster.member(0)));
  assert.deepEqual(complaints.slice(0, 5), []);
}

/** Restarts the member without a reboot, writes, kills it, and then simulates a reboot. */
async function goOnAndRestart(
  t: TestContext,
  cluster: ProcessCluster,
  disk: ThinDisk,
  ledger: Ledger,
): Promise<void> {
  const member = cluster.member(0);
  await cluster.restart(member);
  await assertKept(cluster, ledger);
  await write(member, ledger, 200);
  await member.kill('SIGKILL');
  disk.remount();
  await cluster.restart(member);
  await assertKept(cluster, ledger);
  t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged`);
}

/** Where the records end: the rest of the file is zeros. */
function usedBytes(path: string): number {
  return readFileSync(path).findLastIndex((byte) => byte !== 0) + 1;
}

test('one write to the log fails, and the next restarts lose nothing', { skip }, async (t) => {
  for (let round = 0; round < faultRounds; round += 1) {
    await withCluster(t, { size: 1, flags: ['--max-wals=1'] }, async (cluster) => {
      const member = cluster.member(0);
      await member.stop();
      const wal = join(member.config.dataDir, 'member/wal');
      const before = join(cluster.folder, 'wal-before');
      execFileSync('cp', ['-a', wal, before]);
      await ThinDisk.with(cluster.folder, wal, 500, async (disk) => {
        execFileSync('cp', ['-a', '--sparse=never', `${before}/.`, wal]);
        const ledger = new Ledger('w/');
        await cluster.restart(member);
        await write(member, ledger, 50);
        const segment = join(wal, readdirSync(wal).findLast((name) => name.endsWith('.wal')) ?? '');
        disk.failFrom(segment, usedBytes(segment) + 1_000_000);
        await write(member, ledger, 10_000);
        assert.match(await member.exited(), /^code [1-9]/);
        disk.heal();
        await goOnAndRestart(t, cluster, disk, ledger);
        await member.kill('SIGKILL');
      });
    });
  }
});

type Failure = { readonly name: string; readonly fail: (disk: ThinDisk) => void };

const failures: readonly Failure[] = [
  { name: 'has no room for a while', fail: (disk) => disk.fillUp(10_000_000) },
  { name: 'leaves under load and comes back', fail: (disk) => disk.leave() },
];

/** Fails the disk under load. The member must exit, and resume once the disk has recovered. */
async function failUnderLoad(
  t: TestContext,
  kind: ServerKind,
  { name, fail }: Failure,
): Promise<void> {
  const random = faultRandom(t);
  for (let round = 0; round < faultRounds; round += 1) {
    await withCluster(t, { size: 1, kind, flags: ['--max-wals=1'] }, async (cluster) => {
      const member = cluster.member(0);
      await member.kill('SIGKILL');
      await ThinDisk.with(cluster.folder, member.config.dataDir, 700, async (disk) => {
        const ledger = new Ledger('w/');
        await cluster.restart(member);
        await write(member, ledger, 100 + random.below(300));
        const writing = write(member, ledger, 10_000);
        await sleep(random.below(300));
        fail(disk);
        await writing;
        assert.match(await member.exited(), /^(code [1-9]|SIG)/);
        disk.heal();
        if (name.startsWith('leaves')) disk.remount();
        await goOnAndRestart(t, cluster, disk, ledger);
        await member.kill('SIGKILL');
      });
    });
  }
}

for (const failure of failures) {
  test(`a disk that ${failure.name} loses nothing`, { skip }, async (t) => {
    await failUnderLoad(t, 'etcd-ts', failure);
  });

  // Informational only: Go etcd trusts the page cache, and some rounds corrupt its files.
  test(`Go etcd for comparison: a disk that ${failure.name}`, { skip: skipGo }, async (t) => {
    const end = await failUnderLoad(t, 'etcd', failure).then(
      () => 'lost nothing',
      (error: Error) => error.message.split('\n', 1)[0],
    );
    t.diagnostic(`Go etcd: ${end}`);
  });
}
