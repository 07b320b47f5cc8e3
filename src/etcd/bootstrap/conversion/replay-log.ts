import { yieldToLoop } from '../../../base/end-of-turn.ts';
import { decodeMetadata } from '../../../proto/generated/etcdserverpb.ts';
import type { Entry } from '../../../proto/generated/raftpb.ts';
import { limits } from '../../config/limits.ts';
import type { Applied } from '../../state/apply/applied-index.ts';
import { Applier } from '../../state/apply/applier.ts';
import { loadState, type State } from '../../state/apply/state.ts';
import { SimpleTokens } from '../../state/auth/simple-token.ts';
import type { Backend } from '../../storage/backend/backend.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import type { Disk } from '../../storage/file-system/disk.ts';
import { Wal } from '../../storage/wal/wal.ts';

/** The part of a stopped member's log that is newer than its store. */
export type LogTail = {
  /** The encoded member and cluster ids. */
  readonly metadata: Uint8Array;
  readonly commit: number;
  /** Consecutive entries after the store's applied index. */
  readonly entries: readonly Entry[];
};

/** etcd's `--election-timeout`. */
export const electionTimeoutMsDefault = 1_000;

/** The shortest lease that etcd grants with this election timeout. */
export function leaseTtlSecondsMin(electionTimeoutMs: number): number {
  return Math.ceil((1.5 * electionTimeoutMs) / 1_000);
}

/**
 * Reads the entries after the applied index, without changing the log. The result is empty if the
 * store came from a leader's snapshot and is ahead of the log.
 */
export async function readTail(walDir: string, applied: Applied, disk: Disk): Promise<LogTail> {
  if (!(await Wal.exists(walDir, disk))) {
    throw new DbRefusal(`there is no log in ${walDir}; if it is elsewhere, say where`);
  }
  const markers = await Wal.readSnapshots(walDir, applied.index, disk);
  const marker = markers.findLast(({ index }) => index <= applied.index) ?? { index: 0, term: 0 };
  const { metadata, hardState, entries } = await Wal.read(walDir, marker, disk);
  const at = applied.index - marker.index;
  const isAhead = at > 0 && entries[at - 1]?.term !== applied.term;
  return { metadata, commit: hardState.commit, entries: isAhead ? [] : entries.slice(at) };
}

/** Tokens exist only in a running member's memory; a replay does not need them. */
const tokenOptions = { ttlMs: 1, tokensMax: 1 };

/**
 * Applies the entries that are known to be committed, as a starting member would. The log's commit
 * index is not synced on its own, so it can lag behind acknowledged writes. A sole voter needs no
 * other vote, so its whole log is committed. `flags` must be those that the member ran with,
 * because they change the results of some entries.
 */
export async function replayLog(
  backend: Backend,
  { metadata, commit, entries }: LogTail,
  flags: { readonly leaseTtlSecondsMin: number; readonly learnersMax: number },
): Promise<void> {
  const { NodeID: memberId } = decodeMetadata(metadata);
  const tokens = new SimpleTokens(tokenOptions);
  const state = loadState(backend, { ...flags, yieldToLoop, tokens });
  const applier = new Applier(state, { memberId, quotaBytes: undefined });
  const nobodyWaits = (): boolean => false;
  try {
    await state.store.resumeCompaction();
    for (let at = 0; at < entries.length; ) {
      const count = nextBatch(entries, at, commit, state, memberId);
      if (count === 0) break;
      at += applySome(applier, entries.slice(at, at + count), nobodyWaits);
      await yieldToLoop();
    }
  } finally {
    await state.store.stop();
  }
}

/** The number of entries from `at` to apply together; 0 if the rest may be uncommitted. */
function nextBatch(
  entries: readonly Entry[],
  at: number,
  commit: number,
  state: State,
  memberId: bigint,
): number {
  const left = entries.length - at;
  const committed = commit - (entries[at] as Entry).index + 1;
  if (committed > 0) return Math.min(left, committed, limits.raftApplyEntriesMax);
  const { voters } = state.membership.confState();
  // Apply one at a time, because each entry may add a voter.
  return voters.length === 1 && voters[0] === memberId ? 1 : 0;
}

/** Returns how many of the entries were applied. */
function applySome(applier: Applier, entries: readonly Entry[], isAwaited: () => boolean): number {
  try {
    return applier.applyBatch(entries, isAwaited, 0).length;
  } catch (cause) {
    const [first, last] = [entries[0]?.index, entries.at(-1)?.index];
    throw new DbRefusal(`the log's entries ${first} to ${last} cannot be applied`, { cause });
  }
}
