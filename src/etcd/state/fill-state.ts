import { utf8Bytes } from '../../base/bytes.ts';
import { yieldToLoop } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import { memoryShare } from '../../base/system/memory-share.ts';
import type { ConfState } from '../../proto/generated/raftpb.ts';
import { limits } from '../config/limits.ts';
import type { WriteTxn } from '../storage/backend/backend.ts';
import { BulkLoad } from '../storage/backend/bulk-load/bulk-load.ts';
import type { Store } from '../storage/backend/checksums/checked-backend.ts';
import { openStore } from '../storage/backend/checksums/open-store.ts';
import { createEmptyStore } from '../storage/backend/lmdb/lmdb-backend.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import { type Applied, writeApplied } from './apply/applied-index.ts';
import { BulkTarget } from './apply/import-target.ts';
import { loadState } from './apply/state.ts';
import { type BucketImport, Importer } from './apply/state-import.ts';
import { SimpleTokens } from './auth/simple-token.ts';
import { confStateJson } from './membership/member-json.ts';
import { confStateKey } from './membership/membership.ts';

/**
 * A bulk load fills a new store by writing its pages directly, and holds the key index in memory
 * meanwhile. This is the most that one step adds to that index. A key with its record takes less
 * than 5 KiB.
 */
const stepBytesMax = limits.bulkLoadStep.records * 5 * 1024;

export function bulkLoadBytesMax(): number {
  return memoryShare(limits.bulkLoadBytesMax, 1 / 16);
}

export type FillOptions = {
  readonly path: string;
  readonly disk: Disk;
  readonly log: Log;
  /** Defaults to the value in limits.ts, or less in a small container. */
  readonly heldBytesMax?: number;
  readonly isSynced?: boolean;
  /** If it aborts, the work rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
};

/** Builds a durable store from etcd's buckets with a bulk load, then runs `change`. */
export async function fillState<T>(
  { path, disk, log, signal, isSynced = true, heldBytesMax = bulkLoadBytesMax() }: FillOptions,
  source: BucketImport,
  change: (backend: Store) => Promise<T> | T,
): Promise<T> {
  const options = { dir: path, disk, log };
  await createEmptyStore(options);
  const importer = new Importer(source);
  const pause = async (): Promise<void> => {
    await yieldToLoop();
    signal?.throwIfAborted();
  };
  const load = await BulkLoad.open(disk, path, heldBytesMax + stepBytesMax);
  await loadInBulk(importer, load, heldBytesMax, pause);
  const backend = await openStore({ ...options, isSynced });
  try {
    const result = await change(backend);
    assertLoads(backend);
    return result;
  } finally {
    await backend.close();
  }
}

async function loadInBulk(
  importer: Importer,
  load: BulkLoad,
  heldBytesMax: number,
  pause: () => Promise<void>,
): Promise<void> {
  const target = new BulkTarget(load, importer.index);
  try {
    while (!importer.isDone) {
      if (load.heldBytes >= heldBytesMax) await load.spill();
      importer.step(target, limits.bulkLoadStep);
      await load.flush();
      await pause();
    }
    await load.finish(pause);
  } finally {
    await load.close();
  }
}

/** Records the log position that the store corresponds to. */
export function writePosition(txn: WriteTxn, applied: Applied, confState: ConfState): void {
  writeApplied(txn, applied);
  txn.put('meta', confStateKey, utf8Bytes(confStateJson(confState)));
}

/**
 * Loads the state as a member would, so an unreadable alarm or user fails now and not at startup.
 */
function assertLoads(backend: Store): void {
  const tokens = new SimpleTokens({ ttlMs: 1, tokensMax: 1 });
  loadState(backend, { leaseTtlSecondsMin: 1, yieldToLoop, tokens });
}
