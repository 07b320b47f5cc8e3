import { assert } from '../../../base/assert.ts';
import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import type { Core } from './core.ts';
import type { StepResult } from './ready.ts';

/*
 * Linearizable reads on the leader (dissertation section 6.4): remember the commit index, make sure
 * that a quorum still follows, answer with that index.
 */

/**
 * Accepts a read, or postpones it until an entry of this term is committed: before that, the commit
 * index may lag behind what the previous leader acknowledged. This holds for a single voter too,
 * whose stored commit index may be stale after a restart.
 */
export function acceptRead(core: Core, m: Message): StepResult {
  if (m.entries.length !== 1) return 'accepted';
  if (core.readOnly.isFull) return 'dropped:uncommitted-limit';
  if (!core.hasCommittedInTerm) core.readOnly.postpone(m);
  else startRead(core, m);
  return 'accepted';
}

/** To be called when the leader committed an entry of its term. */
export function releasePostponedReads(core: Core): void {
  for (const request of core.readOnly.takePostponed()) startRead(core, request);
}

export function confirmReads(core: Core, from: bigint, context: Uint8Array): void {
  core.readOnly.acknowledge(from, context);
  answerConfirmed(core);
}

/** To be called when the configuration changed: fewer voters may suffice now. */
export function answerConfirmed(core: Core): void {
  for (const read of core.readOnly.takeConfirmed(core.tracker)) {
    answerRead(core, read.request, read.index);
  }
}

function startRead(core: Core, m: Message): void {
  // The follower's request shows that it was still in this term after its read began, just as an
  // answer to a heartbeat would. Only etcd-ts from 0.9 on names its term in the request
  // (docs/adr/0033-fewer-messages.md).
  if (core.tracker.isQuorum(core.id, m.logTerm === core.term ? m.from : core.id)) {
    answerRead(core, m, core.log.committed);
    return;
  }
  core.readOnly.add(m, core.log.committed, core.id);
  core.readsWaiting = true;
}

function answerRead(core: Core, request: Message, index: number): void {
  const entry = request.entries[0];
  assert(entry !== undefined, 'a read carries its id');
  if (request.from === core.id) {
    core.reads.push({ requestId: entry.data, index });
    return;
  }
  core.emit({
    type: MessageType.MsgReadIndexResp,
    to: request.from,
    index,
    commit: request.logTerm === 0 ? 0 : tellCommit(core, request.from),
    entries: request.entries,
  });
}

/**
 * The answer to a read carries the commit index, as a heartbeat does. Sending the index in an
 * append would take a third message, which could wait behind large entries.
 */
function tellCommit(core: Core, to: bigint): number {
  const progress = core.tracker.progress.get(to);
  if (progress === undefined) return 0;
  const commit = progress.cappedCommit(core.log.committed);
  progress.sentCommit = Math.max(progress.sentCommit, commit);
  return commit;
}
