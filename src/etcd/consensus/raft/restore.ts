import { assert } from '../../../base/assert.ts';
import type { ConfState, Snapshot } from '../../../proto/generated/raftpb.ts';
import { isJoint, restoreConfState } from './conf-state.ts';
import { type Core, idText } from './core.ts';

/**
 * Replaces the log with a leader's snapshot (paper, section 7). Returns false if the snapshot is
 * not ahead of the commit index, matches the log anyway, or does not include this member. The
 * configuration changes only on installation, since earlier entries may be applied until then.
 */
export function restoreSnapshot(core: Core, snapshot: Snapshot): boolean {
  const metadata = snapshot.metadata;
  const state = metadata?.confState;
  if (metadata === undefined || state === undefined) return false;
  const { index, term } = metadata;
  if (index <= core.log.committed || core.role !== 'follower') return false;
  if (isJoint(state) || !isMemberOf(state, core.id)) {
    core.note(`${idText(core.id)} ignores a snapshot whose configuration it cannot take part in`);
    return false;
  }
  const position = `[index: ${index}, term: ${term}]`;
  if (core.log.termAt(index) === term) {
    core.note(`${idText(core.id)} fast-forwarded commit to snapshot ${position}`);
    core.log.commitTo(index);
    return false;
  }
  core.log.restore(snapshot);
  core.note(`${idText(core.id)} restored snapshot ${position}`);
  return true;
}

/** Called once the state machine has been replaced by the snapshot. */
export function snapshotInstalled(core: Core, snapshot: Snapshot): void {
  const state = snapshot.metadata?.confState;
  assert(state !== undefined, 'a snapshot without a configuration is not restored');
  restoreConfState(core.tracker, state, core.log.lastIndex, core.config);
}

function isMemberOf(state: ConfState, id: bigint): boolean {
  return state.voters.includes(id) || state.learners.includes(id);
}
