/**
 * A real disk fails once under a member and then recovers. After a failed write the kernel marks
 * the pages clean, and serves bytes that never reached the disk until they are evicted.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  fdatasyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { canWriteBack, writeBack } from '../../src/etcd/storage/file-system/range-writeback.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { missingForThinDisk, ThinDisk } from '../support/storage/thin-disk.ts';
import { until } from '../support/until.ts';
import { Ledger } from './crash/ledger.ts';
import { failUnderLoad, failures, goOnAndRestart, write } from './disk-failure.ts';
import { faultRounds } from './rounds.ts';

const skip = missingForThinDisk();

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
      });
    });
  }
});

test('the first write to new blocks of a growing segment fails, and no restart loses anything', {
  skip,
}, async (t) => {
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
      await write(member, ledger, 60, 300_000);
      const segment = join(wal, readdirSync(wal).findLast((name) => name.endsWith('.wal')) ?? '');
      assert.ok(statSync(segment).size < 8_000_000, 'the second segment has no zeros');
      disk.fillUp(1_000_000);
      await write(member, ledger, 10_000, 300_000);
      assert.match(await member.exited(), /^code [1-9]/);
      disk.heal();
      await goOnAndRestart(t, cluster, disk, ledger);
    });
  });
});

test('a write that fails while it is sent ahead of a sync still fails that sync', {
  skip,
}, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'sent-ahead-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, 'disk'));
  await ThinDisk.with(folder, join(folder, 'disk'), 100, async (disk) => {
    const [own, other] = ['w', 'r'].map((mode) => openSync(join(folder, 'disk/file'), mode));
    assert.ok(own !== undefined && other !== undefined && canWriteBack());
    try {
      disk.fillUp(0);
      writeSync(own, Buffer.alloc(1_000_000, 1));
      await writeBack(other, [{ position: 0, bytes: 1_000_000 }]);
      // Had the pages not been sent yet, the sync would now write them and succeed.
      disk.heal();
      assert.throws(() => fdatasyncSync(own), /EIO|ENOSPC/);
    } finally {
      for (const fd of [own, other]) closeSync(fd);
    }
  });
});

for (const failure of failures) {
  test(`a disk that ${failure.name} loses nothing`, { skip }, async (t) => {
    await failUnderLoad(t, 'etcd-ts', failure);
  });
}

test('a member on a frozen file system answers reads, and writes once it is thawed', {
  skip,
}, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    await member.stop();
    await ThinDisk.with(cluster.folder, member.config.dataDir, 200, async (disk) => {
      await cluster.restart(member);
      const client = cluster.client(member);
      await client.put('before', 'frost');
      await disk.whileFrozen(async () => {
        client.put('during', 'frost').catch(() => {});
        // Only lmdb knows that a key is absent.
        for (let i = 0; i < 20; i += 1)
          assert.equal(await client.get(`absent${i}`, true), undefined);
        assert.equal(await client.get('before', true), 'frost');
        assert.equal(await client.get('during', true), undefined);
        await client.status();
      });
      await until('the member writes', () => client.put('after', 'frost').then(() => true));
      await member.stop();
    });
  });
});

test('a new log on a mount point is refused with the folder to use', { skip }, async (t) => {
  await withCluster(t, { size: 1 }, async (cluster) => {
    const member = cluster.member(0);
    await member.stop();
    const wal = join(member.config.dataDir, 'member/wal');
    rmSync(join(wal, '../state'), { recursive: true });
    await ThinDisk.with(cluster.folder, wal, 200, async () => {
      await assert.rejects(cluster.restart(member), /ended/);
      assert.match(member.logTail(2), /is a mount point: .* --wal-dir=.*member\/wal\/wal/);
    });
  });
});
