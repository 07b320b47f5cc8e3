/** Changes a stopped member's store as a bug would: the records keep valid checksums. */
import assert from 'node:assert/strict';
import { emptyBytes } from '../../../src/base/bytes.ts';
import { silentLog } from '../../../src/base/log.ts';
import { openStore } from '../../../src/etcd/storage/backend/checksums/open-store.ts';
import { DataDir } from '../../../src/etcd/storage/data-dir/data-dir.ts';
import { nodeDisk } from '../../../src/etcd/storage/file-system/node-disk.ts';
import { changeStoredBytes, type DamagedMember } from './damage.ts';

/** Replaces `before` with `after`, which has the same length, in the keys' history and in roles. */
export async function miswrite(member: DamagedMember, before: string, after: string) {
  assert.ok(!member.isRunning && before.length === after.length);
  if (member.config.kind === 'etcd') return changeStoredBytes(member, before, after);
  const dir = await new DataDir(member.config.dataDir, '').currentState(nodeDisk);
  const store = await openStore({ dir, disk: nodeDisk, log: silentLog });
  try {
    const records = store.read((txn) =>
      (['history', 'authRoles'] as const).flatMap((bucket) =>
        Array.from(txn.range(bucket, emptyBytes, undefined), ([key, value]) => {
          return { bucket, key: Buffer.from(key), value: Buffer.from(value) };
        }),
      ),
    );
    const found = records.filter(({ value }) => value.includes(before));
    assert.ok(found.length > 0, `the store of ${member.name} does not have ${before}`);
    store.write((txn) => {
      for (const { bucket, key, value } of found) {
        value.write(after, value.indexOf(before));
        txn.put(bucket, key, value);
      }
    });
  } finally {
    await store.close();
  }
}
