/** A member under load on a real disk that fails and then recovers. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { EtcdClient } from '../support/etcd-client.ts';
import type { MemberProcess, ServerKind } from '../support/processes/member-process.ts';
import { type ProcessCluster, withCluster } from '../support/processes/process-cluster.ts';
import { ThinDisk } from '../support/storage/thin-disk.ts';
import { until } from '../support/until.ts';
import { Churn } from './churn.ts';
import { Ledger } from './crash/ledger.ts';
import { faultRandom, faultRounds } from './rounds.ts';

const writersMax = 8;

/** Writes until the member ends or `count` writes are acknowledged. */
export async function write(
  member: MemberProcess,
  ledger: Ledger,
  count: number,
  valueBytes = 20_000,
): Promise<void> {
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

/** Restarts the member without a reboot, writes, kills it, simulates a reboot and stops it. */
export async function goOnAndRestart(
  t: TestContext,
  cluster: ProcessCluster,
  disk: ThinDisk,
  ledger: Ledger,
): Promise<void> {
  const member = cluster.member(0);
  await cluster.restart(member);
  await assertKept(cluster, ledger);
  const churn = new Churn(t, cluster.members, faultRandom(t));
  await write(member, ledger, 200);
  await member.kill('SIGKILL');
  disk.remount();
  await cluster.restart(member);
  await assertKept(cluster, ledger);
  await churn.finish(t);
  t.diagnostic(`${ledger.acknowledgedCount} writes acknowledged`);
}

type Failure = { readonly name: string; readonly fail: (disk: ThinDisk) => void };

export const failures: readonly Failure[] = [
  { name: 'has no room for a while', fail: (disk) => disk.fillUp(10_000_000) },
  { name: 'leaves under load and comes back', fail: (disk) => disk.leave() },
];

/** Fails the disk under load. The member must exit, and resume once the disk has recovered. */
export async function failUnderLoad(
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
      });
    });
  }
}
