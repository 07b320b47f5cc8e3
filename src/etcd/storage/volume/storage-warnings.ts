import type { StorageFacts } from './storage-facts.ts';

/** These names are also the values of the metric's `warning` label. */
export const storageWarningNames = [
  'ext4-fast-commit',
  'network-file-system',
  'container-layer',
  'memory',
  'slow-disk',
] as const;

export type StorageWarningName = (typeof storageWarningNames)[number];

/** A reason to move or change a member's storage. The member keeps serving. */
export type StorageWarning = {
  readonly name: StorageWarningName;
  readonly path: string;
  /** The finding, its consequence and the remedy. */
  readonly message: string;
};

/** File systems served over a network or by a virtual machine's host. Every `fuse.…` counts too. */
const remoteFileSystems = new Set(
  (
    '9p afs beegfs ceph cifs coda davfs drvfs fuse gfs2 glusterfs gpfs lustre ncpfs nfs nfs4 ' +
    'ocfs2 orangefs pvfs2 smb3 smbfs vboxsf virtiofs vmhgfs'
  ).split(' '),
);
const layeredFileSystems = new Set(['aufs', 'overlay', 'overlayfs']);
const memoryFileSystems = new Set(['ramfs', 'tmpfs']);

/** The warnings that apply to one folder's file system. */
export function fileSystemWarnings(facts: StorageFacts): readonly StorageWarning[] {
  const { path, fileSystem, source } = facts;
  const found = (name: StorageWarningName, message: string): StorageWarning[] => [
    { name, path, message },
  ];
  if (layeredFileSystems.has(fileSystem)) {
    return found(
      'container-layer',
      `${path} is in the writable layer of a container (${fileSystem}): it goes away with the ` +
        'container; mount a volume there',
    );
  }
  if (memoryFileSystems.has(fileSystem)) {
    return found(
      'memory',
      `${path} is in memory (${fileSystem}): it goes away with the machine or pod; use a disk, ` +
        'unless the other members are meant to bring this one back',
    );
  }
  if (remoteFileSystems.has(fileSystem) || fileSystem.startsWith('fuse.')) {
    return found(
      'network-file-system',
      `${path} is on ${fileSystem} (${source}): locks and syncs may not hold there, and the log ` +
        'waits for the network; use a local disk or a block device',
    );
  }
  if (hasFastCommitProblem(facts)) {
    return found(
      'ext4-fast-commit',
      `${path} is on ext4 with fast_commit under kernel ${facts.kernel}, which can lose synced ` +
        'data in a power loss; update the kernel to 5.10.94, 5.15.27, 5.17 or newer, or run ' +
        `tune2fs -O ^fast_commit ${source} while it is not mounted`,
    );
  }
  return [];
}

/** True if the fast-commit bug may apply but only root could confirm it. */
export function isFastCommitUnknown(facts: StorageFacts): boolean {
  return facts.fastCommit === 'unknown' && hasFastCommitBugs(facts.kernel);
}

export function mayHaveFastCommitProblem(facts: StorageFacts): boolean {
  return isFastCommitUnknown(facts) || hasFastCommitProblem(facts);
}

function hasFastCommitProblem(facts: StorageFacts): boolean {
  return facts.fastCommit === 'on' && hasFastCommitBugs(facts.kernel);
}

/**
 * Fast commits came with 5.10. Two faults let fdatasync return before the file's size was durable.
 * Both are repaired in Linux 5.10.94, 5.15.27 and 5.17 (bbolt's issue 562), but not in the kernel
 * series between those.
 */
function hasFastCommitBugs(kernel: string): boolean {
  const [, majorText, minorText, patchText = '0'] = /^(\d+)\.(\d+)(?:\.(\d+))?/.exec(kernel) ?? [];
  if (majorText === undefined || Number(majorText) !== 5) return false;
  const minor = Number(minorText);
  const patch = Number(patchText);
  if (minor < 10 || minor >= 17) return false;
  if (minor === 10) return patch < 94;
  if (minor === 15) return patch < 27;
  return true;
}

/** Thresholds for a slow disk. They apply to the median sync time, so outliers do not count. */
export type SlowDiskBounds = {
  readonly syncsKept: number;
  /** The minimum number of samples for a verdict. */
  readonly syncsMin: number;
  /** The disk counts as slow from this median on. */
  readonly slowMs: number;
  /** A slow disk counts as fine again below this median. */
  readonly fineMs: number;
};

/** The durations of the latest WAL syncs. */
export class SyncTimes {
  readonly #bounds: SlowDiskBounds;
  readonly #ms: number[] = [];
  #next = 0;

  constructor(bounds: SlowDiskBounds) {
    this.#bounds = bounds;
  }

  note(ms: number): void {
    this.#ms[this.#next] = ms;
    this.#next = (this.#next + 1) % this.#bounds.syncsKept;
  }

  /** Returns undefined if there are too few samples. */
  medianMs(): number | undefined {
    if (this.#ms.length < this.#bounds.syncsMin) return undefined;
    const sorted = [...this.#ms].sort((a, b) => a - b);
    return sorted[sorted.length >> 1];
  }
}

/** `before`: whether the disk counted as slow until now. */
export function slowDiskWarning(
  path: string,
  medianMs: number | undefined,
  before: boolean,
  { slowMs, fineMs }: SlowDiskBounds,
): StorageWarning | undefined {
  if (medianMs === undefined || medianMs < (before ? fineMs : slowMs)) return undefined;
  const message =
    `${path} is on a slow disk: a sync takes ${medianMs.toFixed(0)} ms, and every write waits ` +
    `for one; it should take less than ${fineMs} ms. Use a faster disk, or one that nothing else writes to`;
  return { name: 'slow-disk', path, message };
}
