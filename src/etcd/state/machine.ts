import { type Clock, systemClock } from '../../base/clock.ts';
import { systemTurns, type Turns } from '../../base/end-of-turn.ts';
import { type Limits, limits } from '../config/limits.ts';
import type { Backend } from '../storage/backend/backend.ts';
import type { Store } from '../storage/backend/checksums/checked-backend.ts';
import { LmdbBackend, type LmdbOptions } from '../storage/backend/lmdb/lmdb-backend.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { volumeSpace } from '../storage/file-system/volume-space.ts';
import { type BboltFile, openBbolt } from '../storage/snap/bbolt-reader.ts';
import type { BucketImport } from './apply/state-import.ts';
import { fillState } from './fill-state.ts';

/** What a member's state takes from the machine that it runs on. */
export type Machine = {
  readonly clock: Clock;
  readonly turns: Turns;
  readonly disk: Disk;
  readonly stores: Stores;
  readonly limits: Limits;
};

/** The files that do not go through `Disk`, because they are mapped or read synchronously. */
export interface Stores {
  /**
   * Opens the store in a folder at its last checkpoint (the last state known to be on disk). Opens
   * an empty store if there is no checkpoint.
   */
  open(options: LmdbOptions): Promise<Store>;
  /**
   * Builds a durable store in a new folder from etcd's buckets, and lets `change` add to it. After
   * a crash or an abort the folder is useless.
   */
  fill(
    options: LmdbOptions & { readonly signal: AbortSignal },
    source: BucketImport,
    change: (backend: Backend) => void,
  ): Promise<void>;
  openBbolt(path: string): BboltFile;
  /** The room left on the volume of this folder. */
  freeBytes(dir: string): Promise<number>;
}

export const systemMachine: Machine = {
  clock: systemClock,
  turns: systemTurns,
  disk: nodeDisk,
  limits,
  stores: {
    open: (options) => LmdbBackend.open(options),
    fill: ({ dir, ...options }, source, change) =>
      fillState({ ...options, path: dir }, source, change),
    openBbolt,
    freeBytes: async (dir) => (await volumeSpace(dir)).freeBytes,
  },
};
