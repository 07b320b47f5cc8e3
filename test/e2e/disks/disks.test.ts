/**
 * Real disks fill up far below the quota, and grow: XFS while in use, and ext4 by the commands
 * in the status. It needs the lab's storage classes.
 */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { Ledger } from '../../faults/crash/ledger.ts';
import { api, command, installOperator, kubectl, makeNamespace, until } from '../kubernetes.ts';
import { longPatienceMs, TestedCluster } from '../tested-cluster.ts';

const valueBytes = 16_000;
const writesAtOnce = 32;
const driver = await kubectl('get', 'csidriver', 'disks.lab.example', '--ignore-not-found');
const skip = driver === '' && "needs the lab's disks";

describe('full disks', { skip, concurrency: 2 }, () => {
  before(() => installOperator());

  test('XFS grows by itself, and keeps every key', async () => {
    const { cluster, ledger } = await start('xfs', 300);
    // The quota alone would cause an expansion at 192 MiB.
    await until('130 MiB are written', () => fill(cluster, ledger, 130));
    await until('larger disks', () => hasCapacity(cluster, 600));
    await assertHolds(cluster, ledger, 200);
  });

  test('ext4 grows by the commands in the status, and keeps every key', async () => {
    const { cluster, ledger } = await start('ext4', 128);
    await until('a full disk', async () => {
      await assert.rejects(fill(cluster, ledger, 128), /database space exceeded/);
      return /volume of \S+ is nearly full/.test(
        (await cluster.condition('Available'))?.message ?? '',
      );
    });
    const stopped = new Set<string | undefined>();
    while (stopped.size < 3) {
      const nextRemedy = async () =>
        (await cluster.status())?.remedies?.find(
          ({ cause, member }) => cause === 'VolumeCannotGrow' && !stopped.has(member),
        );
      const remedy = await until('a command for the next member', nextRemedy, longPatienceMs);
      assert.ok(remedy.member, `the command stops a single member: ${remedy.command}`);
      await command('sh', '-c', remedy.command);
      stopped.add(remedy.member);
    }
    await until('larger disks', () => hasCapacity(cluster, 256));
    await assertHolds(cluster, ledger, 85);
  });
});

async function start(storageClassName: string, sizeMib: number) {
  const cluster = new TestedCluster(`e2e-disks-${storageClassName}`);
  await makeNamespace(cluster.namespace);
  const autoGrow = { max: `${2 * sizeMib}Mi`, step: '100%' };
  await cluster.apply({
    size: 3,
    storageSpec: { storageClassName, volumeSizeRequest: `${sizeMib}Mi`, autoGrow },
  });
  await cluster.settled(3);
  return { cluster, ledger: new Ledger('disks/') };
}

/** Writes until that much is acknowledged in all, and rejects at the first error. */
function fill(cluster: TestedCluster, ledger: Ledger, totalMib: number): Promise<boolean> {
  return cluster.askOne(async (client) => {
    while (ledger.acknowledgedCount * valueBytes < totalMib * 1_024 ** 2) {
      const writes = Array.from({ length: writesAtOnce }, () =>
        ledger.writeNext(client, valueBytes),
      );
      // The ledger gets every answer before an error closes the client.
      await Promise.allSettled(writes);
      await Promise.all(writes);
    }
    return true;
  });
}

async function hasCapacity({ namespace }: TestedCluster, sizeMib: number): Promise<boolean> {
  const { items } = await api.list<V1PersistentVolumeClaim>(resources.volumeClaim, namespace, '');
  return (
    items.filter(({ status }) => status?.capacity?.['storage'] === `${sizeMib}Mi`).length === 3
  );
}

/** Writes more than a member accepts on the first disk, and reads all of it from every member. */
async function assertHolds(
  cluster: TestedCluster,
  ledger: Ledger,
  totalMib: number,
): Promise<void> {
  await cluster.settled(3);
  await until(`${totalMib} MiB are written`, () => fill(cluster, ledger, totalMib));
  await cluster.settled(3);
  assert.deepEqual(await cluster.ask((client) => ledger.complaints(client)), [[], [], []]);
}
