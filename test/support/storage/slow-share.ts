import type { Clock } from '../../../src/base/clock.ts';
import { DiskShare } from '../../../src/etcd/storage/file-system/disk-share.ts';

/** The share of a disk that has just proved slow, and on which each write of the log stays so. */
export function slowShare(clock: Clock): DiskShare {
  let idleMs = 0;
  const share = new DiskShare(clock, () => (idleMs += 100));
  for (let write = 0; write < 3; write += 1) {
    share.logWriteBegan();
    share.logWriteEnded(0);
  }
  return share;
}
