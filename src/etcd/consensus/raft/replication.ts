import { emptyBytes } from '../../../base/bytes.ts';
import { type Entry, MessageType, type Snapshot } from '../../../proto/generated/raftpb.ts';
import { confStateOf } from './conf-state.ts';
import { type Core, idText } from './core.ts';
import { payloadSize } from './log/raft-log.ts';
import type { Progress } from './progress/progress.ts';
import { releasePostponedReads } from './read-index.ts';

/**
 * The leader's sending half (paper, 5.3). Handlers send nothing themselves. They set a follower's
 * `pendingSend`, and one flush per Ready turns those into as few messages as possible.
 */

/**
 * Appends to the leader's own log. The entries count towards a quorum once they are on its disk. A
 * proposal that already has the right term and index is stored without a copy.
 */
export function appendAsLeader(core: Core, proposals: readonly Entry[]): void {
  const { term } = core;
  const entries: Entry[] = [];
  let index = core.log.lastIndex;
  for (const proposal of proposals) {
    index += 1;
    const hasPlace = proposal.index === index && proposal.term === term;
    const { type, data } = proposal;
    entries.push(hasPlace ? proposal : { type, term, index, data });
  }
  core.log.append(entries);
}

/** Schedules an append to every other member. */
export function broadcastAppends(core: Core, mode: 'news' | 'always'): void {
  for (const [id, progress] of core.tracker.progress) {
    if (id !== core.id) progress.scheduleSend(mode);
  }
}

/**
 * Commits what a quorum holds, if it is of this term: an entry of an older term may still be
 * replaced although a quorum holds it (paper, 5.4.2 and figure 8).
 */
export function maybeCommit(core: Core): boolean {
  const index = core.tracker.quorumMatch();
  if (index <= core.log.committed || core.log.termAt(index) !== core.term) return false;
  if (isUrgent(core, index)) core.commitToTell = index;
  core.log.commitTo(index);
  broadcastAppends(core, 'news');
  releasePostponedReads(core);
  return true;
}

/**
 * True if followers must learn of this commit at once. A term's first commit tells them which
 * requests were lost with the previous leader. A removed member must hear of its removal now,
 * because its connection closes when the removal is applied.
 */
function isUrgent(core: Core, index: number): boolean {
  const { pendingConfIndex } = core;
  const commitsConfChange = pendingConfIndex > core.log.committed && pendingConfIndex <= index;
  return commitsConfChange || !core.hasCommittedInTerm;
}

/**
 * Sends the scheduled appends. Followers at the same position get the same array of entries, so
 * that the transport can encode it once.
 */
export function flushAppends(core: Core): void {
  for (const [id, progress] of core.tracker.progress) {
    const mode = progress.pendingSend;
    if (mode === 'none') continue;
    progress.pendingSend = 'none';
    let evenIfEmpty = mode === 'always';
    while (maybeSendAppend(core, id, progress, evenIfEmpty)) evenIfEmpty = false;
  }
  core.sharedEntries = noEntries;
  core.hasUnsentCommit &&= canAnyBumpCommit(core);
}

function canAnyBumpCommit({ id: self, log, tracker }: Core): boolean {
  for (const [id, progress] of tracker.progress) {
    if (id !== self && progress.canBumpCommit(log.committed)) return true;
  }
  return false;
}

/** The highest index that every member, learners included, is known to this leader to have. */
export function replicatedIndexOf({ log, tracker }: Core): number {
  let index = log.lastIndex;
  for (const { match } of tracker.progress.values()) index = Math.min(index, match);
  return index;
}

/** The lowest index sent so far, among the followers that are active and accept entries. */
export function sentIndexOf({ id: self, log, tracker }: Core): number {
  let index = log.lastIndex;
  for (const [id, { state, recentActive, wasActive, next }] of tracker.progress) {
    const isServed = id !== self && state === 'replicate' && (recentActive || wasActive);
    if (isServed) index = Math.min(index, next - 1);
  }
  return index;
}

/**
 * Heartbeats use two fields that etcd neither sets nor reads. `index` tells a follower which
 * entries every member has, so that it need not keep them. `reject` tells a follower that its
 * answers have not arrived for an election timeout.
 */
export function broadcastHeartbeats(core: Core, only?: readonly bigint[]): void {
  const context = core.readOnly.heartbeatContext();
  const index = replicatedIndexOf(core);
  for (const [id, progress] of core.tracker.progress) {
    if (id === core.id || only?.includes(id) === false) continue;
    const commit = progress.cappedCommit(core.log.committed);
    core.emit({
      type: MessageType.MsgHeartbeat,
      to: id,
      commit,
      index,
      reject: progress.silentTicks >= core.config.electionTicks,
      rejectHint: core.suspicionTimeoutMs,
      ...(context === undefined ? {} : { context }),
    });
    progress.sentCommit = commit;
  }
}

/** True when entries were sent, so that there may be room for more. */
function maybeSendAppend(
  core: Core,
  to: bigint,
  progress: Progress,
  evenIfEmpty: boolean,
): boolean {
  if (progress.isThrottled) return false;
  const { log } = core;
  const prevIndex = progress.next - 1;
  const prevTerm = log.termAt(prevIndex);
  if (prevTerm === undefined) {
    maybeSendSnapshot(core, to, progress);
    return false;
  }
  // With a full window, send only an occasional empty append. If the whole window was lost, its
  // rejection restarts replication.
  const isFull = progress.state === 'replicate' ? progress.inflights.isFull : progress.hasProbed;
  const entries =
    isFull || progress.next > log.lastIndex ? noEntries : entriesToSend(core, progress.next);
  const hasNews = entries.length > 0 || mayTellCommit(core, progress);
  if (!hasNews && !evenIfEmpty) return false;
  core.emit({
    type: MessageType.MsgApp,
    to,
    index: prevIndex,
    logTerm: prevTerm,
    entries,
    commit: log.committed,
  });
  let bytes = 0;
  for (const entry of entries) bytes += payloadSize(entry);
  progress.sentEntries(entries.length, bytes);
  progress.sentCommit = log.committed;
  return entries.length > 0;
}

function entriesToSend(core: Core, from: number): readonly Entry[] {
  if (core.sharedEntries[0]?.index === from) return core.sharedEntries;
  const { log, config } = core;
  core.sharedEntries = log.entriesFrom(from, log.lastIndex, config.maxMessageBytes, Infinity);
  return core.sharedEntries;
}

/** True when the follower could commit more than it was told, and should hear of it now. */
function mayTellCommit(core: Core, progress: Progress): boolean {
  if (!progress.canBumpCommit(core.log.committed)) return false;
  if (core.config.tellsCommitAtOnce) return true;
  const awaited = Math.max(core.commitToTell, progress.awaitedCommit);
  if (awaited > progress.sentCommit) return true;
  core.hasUnsentCommit = true;
  return false;
}

const noEntries: readonly Entry[] = [];

/**
 * Sends a snapshot to a follower whose next entry is compacted. Snapshots are costly, so a member
 * that does not answer heartbeats is skipped. The caller fills in the state and may advance the
 * position to what it has applied by then.
 */
function maybeSendSnapshot(core: Core, to: bigint, progress: Progress): void {
  if (!progress.recentActive) return;
  const index = core.log.applied;
  const snapshot: Snapshot = {
    data: emptyBytes,
    metadata: {
      index,
      term: core.log.termAt(index) ?? 0,
      confState: confStateOf(core.tracker),
    },
  };
  core.note(
    `${idText(core.id)} sends a snapshot at index ${index} to ${idText(to)}, ` +
      `which needs index ${progress.next}; the log starts at ${core.log.firstIndex}`,
  );
  progress.becomeSnapshot(index);
  core.emit({ type: MessageType.MsgSnap, to, snapshot });
}
