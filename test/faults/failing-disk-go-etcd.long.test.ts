/**
 * Go etcd on the disks of failing-disk.test.ts, for comparison. It trusts the page cache, and some
 * rounds corrupt its files, so what follows the disk's failure is reported and not judged.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingPeers } from '../support/processes/peers.ts';
import { missingForThinDisk } from '../support/storage/thin-disk.ts';
import { failUnderLoad, failures } from './disk-failure.ts';

const skip = missingForThinDisk() || missingPeers('etcd');

for (const failure of failures) {
  test(`Go etcd serves until it meets a disk that ${failure.name}`, { skip }, async (t) => {
    const fail = t.mock.fn(failure.fail);
    const end = await failUnderLoad(t, 'etcd', { ...failure, fail }).then(
      () => 'lost nothing',
      (error: Error) => error.message.split('\n', 1)[0],
    );
    assert.ok(fail.mock.callCount() > 0, `before the disk failed: ${end}`);
    t.diagnostic(`Go etcd: ${end}`);
  });
}
