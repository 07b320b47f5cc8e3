import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { receiveAppend, receiveHeartbeat, receiveSnapshot } from './append-entries.ts';
import { type Core, idText } from './core.ts';
import { startElection } from './election.ts';
import type { StepResult } from './ready.ts';
import { countPreVote, tickSuspicion } from './suspicion.ts';

/** Extra election timeouts while loading a snapshot, which give the other members two attempts. */
const LOADING_ELECTIONS = 4;

/** Answers leader and candidates; learners are followers that never campaign. */
export function stepFollower(core: Core, m: Message): StepResult {
  switch (m.type) {
    case MessageType.MsgApp:
      hearLeader(core, m.from);
      receiveAppend(core, m);
      return 'accepted';
    case MessageType.MsgHeartbeat:
      hearLeader(core, m.from);
      receiveHeartbeat(core, m);
      return 'accepted';
    case MessageType.MsgSnap:
      hearLeader(core, m.from);
      receiveSnapshot(core, m);
      return 'accepted';
    case MessageType.MsgProp:
      return mayPropose(core) ? forward(core, m) : 'dropped:no-leader';
    case MessageType.MsgReadIndex:
    case MessageType.MsgTransferLeader:
      return forward(core, m);
    case MessageType.MsgReadIndexResp:
      receiveReadIndex(core, m);
      return 'accepted';
    case MessageType.MsgPreVoteResp:
      countPreVote(core, m);
      return 'accepted';
    case MessageType.MsgTimeoutNow:
      if (core.isLoading) return 'accepted';
      core.note(
        `${idText(core.id)} [term ${core.term}] received MsgTimeoutNow from ${idText(m.from)} and ` +
          'starts an election to get leadership.',
      );
      startElection(core, 'transfer');
      return 'accepted';
    default:
      return 'accepted';
  }
}

/**
 * The caller has evidence that the leader is dead. The member stays a follower in its term, keeps
 * its vote, and its election timer runs on; it only stops defending the leader, so it grants
 * pre-votes at once. A message of the leader makes it follow again. This cannot break safety:
 * leases only serve liveness here, because reads are confirmed by a quorum and never by a lease.
 */
export function forgetLeader(core: Core): boolean {
  if (core.role !== 'follower' || core.lead === 0n) return false;
  core.note(`${idText(core.id)} forgetting leader ${idText(core.lead)} at term ${core.term}`);
  core.lead = 0n;
  return true;
}

/** Advances the election timer of a follower or candidate. */
export function tickElection(core: Core): void {
  core.electionElapsed += 1;
  core.ticksSinceLeaderHeard += 1;
  tickSuspicion(core);
  const extraTicks = core.isLoading ? LOADING_ELECTIONS * core.config.electionTicks : 0;
  if (core.electionElapsed < core.electionTimeout + extraTicks || !core.isPromotable) return;
  core.electionElapsed = 0;
  startElection(core, core.config.preVote ? 'pre-election' : 'election');
}

function hearLeader(core: Core, lead: bigint): void {
  core.electionElapsed = 0;
  core.ticksSinceLeaderHeard = 0;
  core.lead = lead;
  core.suspicion = undefined;
}

/**
 * A forwarded proposal shows the peers that this member has run. The member's own disk must show
 * that first, by a term above 1 (a new cluster begins in term 1). Otherwise, after a crash, the
 * member would seem to have lost its log.
 */
function mayPropose({ stableTerm, term }: Core): boolean {
  return stableTerm > 1 || stableTerm === term;
}

/** Forwards a request unchanged, so that the leader answers its original sender. */
function forward(core: Core, m: Message): StepResult {
  if (core.lead === 0n) return 'dropped:no-leader';
  core.emit({
    ...m,
    to: core.lead,
    term: m.type === MessageType.MsgTransferLeader ? core.term : m.term,
  });
  return 'accepted';
}

function receiveReadIndex(core: Core, m: Message): void {
  const request = m.entries[0];
  if (m.entries.length !== 1 || request === undefined) return;
  core.log.commitTo(m.commit);
  core.reads.push({ requestId: request.data, index: m.index });
}
