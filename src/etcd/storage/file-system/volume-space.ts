import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { readIfThere } from '../../../base/system/read-if-there.ts';

export type VolumeSpace = { readonly freeBytes: number; readonly totalBytes: number };

const extType = 0xef53;
/** ext4 keeps these blocks for its own metadata, even from root. */
const extKept = { share: 1 / 50, blocksMax: 4_096 };

let isHostRoot: boolean | undefined;

/** The size of a folder's volume, and how much of it this process can still write. */
export async function volumeSpace(dir: string): Promise<VolumeSpace> {
  // Root in a user namespace may be an ordinary user to the file system.
  isHostRoot ??=
    process.geteuid?.() === 0 && /^\s*0\s+0\s/m.test(readIfThere('/proc/self/uid_map') ?? '');
  return spaceFor(await statfs(dir), isHostRoot);
}

/**
 * Root can also use ext4's reserved blocks, which `bfree` includes. On other file systems, `bfree`
 * may include blocks that even root cannot use.
 */
export function spaceFor(
  stats: BlockSizes & Pick<StatsFs, 'type' | 'blocks' | 'bfree' | 'bavail'>,
  isRoot: boolean,
): VolumeSpace {
  const { type, blocks, bfree, bavail } = stats;
  const kept = Math.min(Math.ceil(extKept.share * blocks), extKept.blocksMax);
  const free = isRoot && type === extType ? Math.max(bavail, bfree - kept) : bavail;
  return { freeBytes: free * blockBytes(stats), totalBytes: blocks * blockBytes(stats) };
}

type BlockSizes = { readonly bsize: number; readonly frsize?: number };

/**
 * The unit of the block counts is `frsize`. Older Node.js lacks it, so `bsize` is the fallback,
 * although `bsize` is far larger on virtiofs.
 */
export function blockBytes({ bsize, frsize }: BlockSizes): number {
  return frsize || bsize;
}
