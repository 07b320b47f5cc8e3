import type { Log } from '../../base/log.ts';
import { memoryShare } from '../../base/system/memory-share.ts';
import type { ConfState } from '../../proto/generated/raftpb.ts';
import type { Sharing } from '../scheduling/sharing.ts';
import { withChecksums } from '../storage/backend/checksums/checked-backend.ts';
import type { LmdbOptions } from '../storage/backend/lmdb/lmdb-backend.ts';
import { ReplaceableBackend } from '../storage/backend/replaceable-backend.ts';
import { WriteBehindBackend } from '../storage/backend/write-behind/write-behind.ts';
import { type DataDir, isOutline } from '../storage/data-dir/data-dir.ts';
import { Applier } from './apply/applier.ts';
import { loadState, type State } from './apply/state.ts';
import type { SimpleTokens } from './auth/simple-token.ts';
import type { LeaseCheckpoints } from './lease/lessor.ts';
import type { Machine } from './machine.ts';
import type { CompactionBatch } from './mvcc/compaction.ts';
import type { StoreObserver } from './mvcc/store.ts';
import type { StateMeter } from './state-meter.ts';
import type { StoreChecker } from './store-checker.ts';
import type { StoreDamage } from './store-damage.ts';

/** The log position that the state has applied. */
export type AppliedPosition = {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState;
};

export type OpenState = State & {
  readonly backend: ReplaceableBackend;
  readonly applier: Applier;
};

export type StateSettings = Machine & {
  readonly dir: DataDir;
  /** False disables syncing, so a power loss can destroy all data. */
  readonly isSynced?: boolean;
  readonly log: Log;
  readonly leaseTtlSecondsMin: number;
  readonly leaseCheckpoints?: LeaseCheckpoints;
  readonly compactionBatch?: CompactionBatch;
  readonly rereadsHistory?: boolean;
  readonly sharing?: Sharing;
  readonly waitsForDisk?: () => boolean;
  readonly quotaBytes: number | undefined;
  readonly learnersMax: number;
  /** Tokens belong to the process. They survive a snapshot that has the same auth revision. */
  readonly tokens: SimpleTokens;
  readonly meter?: StateMeter;
  /**
   * `--store-check-interval`. Without it, the store is not checked for damage in the background.
   */
  readonly storeCheckMs?: number;
};

/** The settings, plus the parts that a new state takes over from the state that it replaces. */
export type CheckedSettings = StateSettings & {
  readonly damage: StoreDamage;
  readonly checker: StoreChecker;
};

/** The list cache may use this fraction of a container's memory: 12 of 192 MiB. */
const listCacheMemoryShare = 1 / 16;

/** Opens the state in one folder, with an applier for it. `opened` runs before the first read. */
export async function openState(
  settings: CheckedSettings,
  path: string,
  memberId: bigint,
  opened?: (backend: ReplaceableBackend) => Promise<void>,
): Promise<OpenState> {
  const { disk, log, clock, stores, limits, meter, checker: listener } = settings;
  const { yieldToLoop } = settings.turns;
  const open = async (dir: string): Promise<WriteBehindBackend> => {
    const store = await stores.open({ ...storeOptions(settings, dir), keepsChecksums: true });
    return new WriteBehindBackend(withChecksums(store, listener), clock, { limits });
  };
  const freeBytes = (dir: string): Promise<number> => stores.freeBytes(dir);
  const options = { disk, log, open, yieldToLoop, freeBytes, limits, listener };
  const backend = await ReplaceableBackend.open(path, options);
  await opened?.(backend);
  const measured = backend.measureSlack();
  // The quota does not count the unused room in half-empty pages, which `measured` estimates.
  // Without that estimate, the first write to a store that has room could raise NOSPACE.
  if (backend.sizeBytes() > (settings.quotaBytes ?? Infinity) / 2) await measured;
  const { listCache } = limits;
  const state = loadState(backend, {
    ...settings,
    ...meter?.stateOptions,
    yieldToLoop,
    isLoading: isOutline(path),
    listCache: { ...listCache, bytesMax: memoryShare(listCache.bytesMax, listCacheMemoryShare) },
    readBounds: { ...limits.readSlice, answerBytesMax: limits.answerBytesMax },
    observer: storeObserver(settings),
  });
  return withApplier({ ...state, backend }, settings, memberId);
}

export function withApplier(
  state: State & { readonly backend: ReplaceableBackend },
  { quotaBytes, limits, log }: StateSettings,
  memberId: bigint,
): OpenState {
  const changesMax = limits.applyChangesMax;
  return { ...state, applier: new Applier(state, { memberId, quotaBytes, changesMax, log }) };
}

export function storeOptions(settings: StateSettings, dir: string): LmdbOptions {
  const { disk, log, meter, isSynced = true } = settings;
  const quotaBytes = settings.quotaBytes ?? Number.POSITIVE_INFINITY;
  return { dir, disk, log, isSynced, quotaBytes, commitMeter: meter?.commits };
}

export function positionOf({ applier, membership }: OpenState): AppliedPosition {
  return {
    index: applier.appliedIndex,
    term: applier.appliedTerm,
    confState: membership.confState(),
  };
}

function storeObserver({ log, meter }: StateSettings): StoreObserver {
  return {
    hashed: (seconds) => meter?.hashedHistory(seconds),
    hashKept: ({ hash, hashRevision, compactRevision }) =>
      log.info('storing new hash', {
        hash,
        revision: hashRevision,
        'compact-revision': compactRevision,
      }),
    swept: (orphans) => {
      if (orphans === 0) return log.info('checked the store for versions of deleted keys: none');
      log.warn(
        'removed versions of deleted keys that an earlier compaction had missed. Backups made ' +
          'from this member, and members that got a snapshot from it, may hold those keys: see ' +
          'docs/damaged-data.md',
        { versions: orphans },
      );
    },
  };
}
