import { type Message, MessageType } from '../../../proto/generated/raftpb.ts';
import { hasUnappliedConfChange } from './conf-change.ts';
import { type Core, idText } from './core.ts';
import { handleVoteRequest, requestVotes, startElection } from './election.ts';
import { becomeFollower } from './roles.ts';

/**
 * Starts an election before the election timeout, on the members' own evidence that the leader is
 * dead (docs/adr/0008-failover.md).
 *
 * A follower that suspects its leader still follows it, but grants pre-votes and asks for them. It
 * forgets the leader only once a quorum has granted its pre-vote, so a suspicion that no quorum
 * shares changes nothing. The suspicion ends with a message from a leader, or after one election
 * timeout.
 *
 * The followers of a dead leader all suspect it at the same moment. To avoid a split vote, each
 * grants a pre-vote only to a better candidate than itself. It rejects a worse candidate, and asks
 * for pre-votes again itself.
 */

/** Ticks that an election gets before it is tried again. It needs two syncs and a round trip. */
const ELECTION_TICKS = 3;

/** Returns false if there is no leader to suspect, or it is suspected already. */
export function suspectLeader(core: Core): boolean {
  if (core.role !== 'follower' || core.lead === 0n || core.suspicion !== undefined) return false;
  core.suspicion = {
    ticksLeft: core.config.electionTicks,
    term: core.term,
    waitTicks: 0,
    isAsking: false,
  };
  ask(core);
  return true;
}

/** Asks again on every tick, because the others may not have suspected the leader yet. */
export function tickSuspicion(core: Core): void {
  const { suspicion } = core;
  if (suspicion === undefined) return;
  suspicion.ticksLeft -= 1;
  suspicion.waitTicks -= 1;
  if (suspicion.ticksLeft > 0) ask(core);
  else core.suspicion = undefined;
}

/** Answers a pre-vote while this member suspects its leader. */
export function handleRivalPreVote(core: Core, m: Message): void {
  if (m.term <= core.term) return handleVoteRequest(core, m);
  if (mayStand(core) && isBetterThan(core, m)) {
    core.emit({ type: MessageType.MsgPreVoteResp, to: m.from, reject: true });
    return ask(core);
  }
  handleVoteRequest(core, m);
  if (!core.log.isUpToDate(m.logTerm, m.index)) return;
  if (core.role === 'pre-candidate') becomeFollower(core, core.term, 0n);
  waitForElection(core);
}

/** Counts a pre-vote for a follower. Refusals do not count: it has no candidacy to lose. */
export function countPreVote(core: Core, m: Message): void {
  if (core.suspicion?.isAsking !== true || m.reject || m.term !== core.term + 1) return;
  core.tracker.recordVote(m.from, true);
  if (core.tracker.tallyVotes().result === 'won' && mayStand(core)) startElection(core, 'election');
}

function ask(core: Core): void {
  const { suspicion } = core;
  if (suspicion === undefined) return;
  if (suspicion.term !== core.term) waitForElection(core);
  if (suspicion.waitTicks > 0 || !mayStand(core)) return;
  // A candidate sends its vote requests only after its sync. A slow disk is no reason to start the
  // election again.
  if (core.role === 'candidate' && core.tracker.tallyVotes().granted === 0) {
    return waitForElection(core);
  }
  if (core.lead === 0n) return startElection(core, 'pre-election');
  if (!suspicion.isAsking) {
    core.note(`${idText(core.id)} asks whether a quorum suspects leader ${idText(core.lead)}`);
    suspicion.isAsking = true;
  }
  core.tracker.resetVotes();
  core.tracker.recordVote(core.id, true);
  requestVotes(core, MessageType.MsgPreVote, core.term + 1, 'pre-election');
}

function waitForElection(core: Core): void {
  const { suspicion } = core;
  if (suspicion === undefined) return;
  suspicion.term = core.term;
  suspicion.waitTicks = ELECTION_TICKS;
  suspicion.isAsking = false;
}

function mayStand(core: Core): boolean {
  return core.isPromotable && !core.isLoading && !hasUnappliedConfChange(core);
}

/**
 * The candidate with the more recent log is better. With equal logs, the lower id is better. The
 * operator chooses a candidate by the same rule.
 */
function isBetterThan({ log, id }: Core, m: Message): boolean {
  if (log.lastTerm !== m.logTerm) return log.lastTerm > m.logTerm;
  return log.lastIndex === m.index ? id < m.from : log.lastIndex > m.index;
}
