import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { limits } from '../config/limits.ts';
import type { ReplicatedLog } from '../consensus/replicated-log.ts';
import type { OpenedMember } from './open-member.ts';

/**
 * A rewrite is the defragmentation of a store from an earlier release (see `rewriteOldStore`). This
 * is what it needs of the member.
 */
export interface RewrittenMember {
  readonly quotaBytes: number | undefined;
  lacksChecksums(): boolean;
  /** How many members of the cluster have a lower id. */
  rank(): number;
  inUseBytes(): number;
  freeBytes(): Promise<number>;
  /** True while a leader's snapshot arrives, which needs the room and replaces the store anyway. */
  isReceiving(): Promise<boolean>;
  defragment(): Promise<void>;
}

/**
 * Members that start together rewrite their stores one after another. Each gets as much time as a
 * copy takes on a slow disk.
 */
const turn = { msMin: 3_000, bytesPerMs: 16 * 1024 };
const lookMs = 10_000;
const remindMs = 3_600_000;
/** An attempt may have copied the whole store before it failed. */
const retryMs = { first: 60_000, most: 6 * 3_600_000 };
/**
 * The free space that a rewrite waits for. It is more than a requested defragmentation needs, so
 * that the volume is not reported as full.
 */
const room = { storeShare: 5 / 4, spareBytes: 1.5 * limits.defragmentSpareBytes };
/** Compaction pauses during the copy, so the writes of that time must fit into the quota. */
const quotaShareMax = 0.9;

/**
 * Defragments a store that an earlier release has written, so that its records gain checksums. The
 * copy also drops the contents of freed memory, such as passwords, that releases up to 0.7 left in
 * the unused parts of pages. A crash leaves the old store, and the next start begins again. Never
 * rejects.
 */
export async function rewriteOldStore(
  member: RewrittenMember,
  clock: Clock,
  log: Log,
  stopping: AbortSignal,
): Promise<void> {
  if (!member.lacksChecksums()) return;
  let waitMs = turn.msMin + member.rank() * (turn.msMin + member.inUseBytes() / turn.bytesPerMs);
  log.info('the store will be rewritten once, to give its records checksums', {
    'in-seconds': Math.round(waitMs / 1_000),
  });
  let [nextRetryMs, remindAtMs] = [retryMs.first, -Infinity];
  for (;;) {
    await clock.after(waitMs, stopping).catch(() => {});
    if (stopping.aborted || !member.lacksChecksums()) return;
    waitMs = lookMs;
    try {
      if (await member.isReceiving()) continue;
      const reason = await shortageOf(member);
      if (stopping.aborted) return;
      if (reason === undefined) {
        await member.defragment();
        return log.info('rewrote the store, whose records now have checksums');
      }
      if (clock.monotonicMs() < remindAtMs) continue;
      remindAtMs = clock.monotonicMs() + remindMs;
      log.warn(
        'the rewrite of the store waits for room, and until then its records have no checksums',
        { reason },
      );
    } catch (error) {
      if (stopping.aborted) return;
      [waitMs, nextRetryMs] = [nextRetryMs, Math.min(2 * nextRetryMs, retryMs.most)];
      log.warn('failed to rewrite the store', { 'retry-in-seconds': waitMs / 1_000, error });
    }
  }
}

async function shortageOf(member: RewrittenMember): Promise<string | undefined> {
  const [inUseBytes, freeBytes] = [member.inUseBytes(), await member.freeBytes()];
  const neededBytes = Math.ceil(room.storeShare * inUseBytes) + room.spareBytes;
  if (freeBytes < neededBytes) {
    return (
      `it needs ${humanBytes(neededBytes)}, and the volume has ${humanBytes(freeBytes)} free: ` +
      'enlarge the volume, or delete keys and compact'
    );
  }
  if (inUseBytes <= quotaShareMax * (member.quotaBytes ?? Infinity)) return undefined;
  return (
    `the store uses over ${100 * quotaShareMax} % of its quota: raise the quota, delete keys and ` +
    'compact, or run `etcdctl defrag` at a quiet time'
  );
}

export function rewrittenMember(
  { config, dir, state, boot, environment }: OpenedMember,
  replicatedLog: ReplicatedLog,
): RewrittenMember {
  return {
    quotaBytes: config.quotaBytes,
    lacksChecksums: () => state.current.backend.hasChecksums === false,
    rank: () => replicatedLog.members().filter(({ id }) => id < boot.memberId).length,
    inUseBytes: () => state.current.backend.sizeInUseBytes(),
    freeBytes: () => environment.stores.freeBytes(dir.state),
    isReceiving: () => dir.hasReceivedDatabase(environment.disk),
    defragment: () => state.defragment(),
  };
}
