import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import type { Core } from './core.ts';
import { restoreSnapshot } from './restore.ts';

/* The receiving half of replication: what a follower does with its leader's messages. */

/**
 * Handles the leader's entries (paper, figure 2). An acceptance promises that the log is durable up
 * to its index, so it is sent after the next write. A rejection is sent at once.
 */
export function receiveAppend(core: Core, m: Message): void {
  const { log } = core;
  if (!isContiguous(m)) return;
  if (m.index < log.committed) {
    core.emitAfterAppend({ type: MessageType.MsgAppResp, to: m.from, index: log.committed });
    return;
  }
  if (log.maybeAppend(m.index, m.logTerm, m.entries)) {
    const index = m.index + m.entries.length;
    const commit = Math.min(m.commit, index);
    const isOnlyCommit =
      m.index === index && index === core.acceptedIndex && commit > log.committed;
    log.commitTo(commit);
    // The answer would only repeat the previous one. If that answer was lost, the leader asks again
    // after a heartbeat.
    if (isOnlyCommit) return;
    core.acceptedIndex = index;
    core.emitAfterAppend({ type: MessageType.MsgAppResp, to: m.from, index });
    return;
  }
  // Our entries with a higher term than the leader's at this position cannot match, so the hint
  // skips them: one round trip per term instead of one per entry.
  const hint = log.findConflictByTerm(m.index, m.logTerm);
  core.emit({
    type: MessageType.MsgAppResp,
    to: m.from,
    index: m.index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  });
}

/** The context is echoed byte for byte: its meaning belongs to the leader. */
export function receiveHeartbeat(core: Core, m: Message): void {
  core.log.commitTo(m.commit);
  core.heardReplicatedIndex = m.index;
  core.emit({ type: MessageType.MsgHeartbeatResp, to: m.from, context: m.context });
}

/**
 * The answer waits until the snapshot is installed. A snapshot that this member does not need is
 * answered too.
 */
export function receiveSnapshot(core: Core, m: Message): void {
  const restored = m.snapshot !== undefined && restoreSnapshot(core, m.snapshot);
  const index = restored ? core.log.lastIndex : core.log.committed;
  core.emitAfterAppend({ type: MessageType.MsgAppResp, to: m.from, index });
}

/** True if the entries' indexes continue from the position in the message. */
function isContiguous(m: Message): boolean {
  const count = m.entries.length;
  if (count === 0) return true;
  return m.entries[0]?.index === m.index + 1 && m.entries[count - 1]?.index === m.index + count;
}
