import { join } from 'node:path';
import { revisionBump } from '../../base/revision-bump.ts';
import type { Entry } from '../../proto/generated/raftpb.ts';
import { type BootOptions, boot, continueLogAt } from '../bootstrap/boot.ts';
import { cutLog } from '../bootstrap/cut-log.ts';
import { requireOwnData } from '../bootstrap/own-data.ts';
import { membersOf } from '../consensus/replicated-log.ts';
import type { LiveState } from '../state/live-state.ts';
import { recordLogIdentity } from '../state/log-identity.ts';
import { beginForcedOrigin, writeOrigin } from '../storage/data-dir/origin.ts';

/** Bounds what one transaction holds in memory. */
const BATCH_ENTRIES_MAX = 64;

/**
 * Implements `--force-new-cluster-once`. It makes this member the only one, applies its whole log,
 * and then bumps the revision (makes it jump ahead). The lost members may have served later
 * revisions, and a watch that resumed after such a revision would skip new writes. After the bump,
 * that watch fails as compacted instead. A replica (a live copy of another cluster) keeps its
 * revision, because it must continue with that cluster's next one.
 *
 * The member has not served yet, so after a crash all of this is simply done again. The revision
 * may then be bumped twice.
 */
export async function recoverQuorum(
  state: LiveState,
  options: Omit<BootOptions, 'state'>,
): Promise<void> {
  const { dir, disk, dialer, clock, log } = options;
  const config = { ...options.config, forceNewCluster: true };
  const folder = join(dir.root, 'member');
  const origin = await beginForcedOrigin(disk, folder, state.current.store.currentRevision);
  const lost = config.forceNewClusterCutsLog ? await cutLog(dir.wal, state.position()) : undefined;
  if (lost !== undefined) log.warn('cut the log at its hole', { lost });
  const booted = await boot({ ...options, config, state: state.position() });
  try {
    await requireOwnData(config, booted, membersOf(state, booted), dialer, clock);
    state.identify(booted.memberId);
    recordLogIdentity(state.current.backend, booted.wal.metadata);
    if (state.loading !== undefined) await state.load(() => {});
    await applyAll(state, booted.entries, clock.monotonicMs());
    if (state.current.replica.isActive) {
      await state.bumpRevision(undefined);
      await continueLogAt(state.position(), booted);
      return log.info('kept the revision, because this member is a replica');
    }
    const { currentRevision } = state.current.store;
    const bumpedRevision = Math.max(currentRevision, config.forceNewClusterBumpFrom) + revisionBump;
    if (!Number.isSafeInteger(bumpedRevision))
      throw new Error(
        `revision ${bumpedRevision} is too large: lower --force-new-cluster-bump-from`,
      );
    await state.bumpRevision(bumpedRevision);
    await continueLogAt(state.position(), booted);
    await writeOrigin(disk, folder, { ...origin, bumpedRevision });
    log.info('bumped the revision and compacted the earlier ones, so that clients resync', {
      'last-revision': currentRevision,
      revision: bumpedRevision,
    });
  } finally {
    await booted.wal.close();
  }
}

async function applyAll(state: LiveState, entries: readonly Entry[], nowMs: number): Promise<void> {
  const { applier, backend, store } = state.current;
  // The compaction that comes with the bump also does the work of any compaction in the log.
  store.pauseCompaction();
  const unapplied = entries.filter(({ index }) => index > applier.appliedIndex);
  for (let at = 0; at < unapplied.length; ) {
    await backend.room();
    at += applier.applyBatch(
      unapplied.slice(at, at + BATCH_ENTRIES_MAX),
      () => false,
      nowMs,
    ).length;
  }
}
