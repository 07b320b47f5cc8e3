import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { formatId } from '../../proto/ids.ts';
import type { Config } from '../config/config.ts';
import type { PeerTransport } from '../consensus/peer/transport.ts';
import type { ReplicatedLog } from '../consensus/replicated-log.ts';

/** The running member, as far as joining and leaving the cluster need it. */
export interface Participant {
  readonly config: Config;
  readonly replicatedLog: ReplicatedLog;
  readonly peers: PeerTransport;
  readonly isStopping: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

/** Interval and timeout of a starting member's wait for a connected peer. */
const PEER_POLL_MS = 50;
const PEER_WAIT_MS = 5_000;

/** Interval and maximum number of a single member's election attempts. */
const ALONE_POLL_MS = 5;
const ALONE_TRIES = 100;

/**
 * etcd's initial-election-tick-advance. A member that starts alone need not wait for a leader that
 * cannot exist. A member whose peers answer would hear from an existing leader within two ticks, so
 * it waits no longer than that.
 */
export async function advanceElectionTicks(member: Participant): Promise<void> {
  const { config, replicatedLog, peers, clock } = member;
  const { loop } = replicatedLog;
  const ticks = config.electionTimeoutTicks;
  if (replicatedLog.members().length === 1) {
    await leadAlone(member);
    return;
  }
  const deadlineMs = clock.monotonicMs() + PEER_WAIT_MS;
  while (clock.monotonicMs() < deadlineMs && !member.isStopping) {
    const isConnected = replicatedLog
      .members()
      .some(({ id }) => id !== loop.memberId && peers.activeSinceMs(id) !== undefined);
    if (isConnected) {
      loop.advanceTicks(Math.max(ticks - 2, 0));
      return;
    }
    await clock.after(PEER_POLL_MS);
  }
}

/**
 * Campaigns at once: no other member can lead, so the election timeout serves no purpose. Retries,
 * because raft refuses until the configuration in the log is applied.
 */
async function leadAlone(member: Participant): Promise<void> {
  const { replicatedLog, clock } = member;
  const { loop } = replicatedLog;
  for (let tries = 0; tries < ALONE_TRIES; tries += 1) {
    if (loop.status().leader !== 0n || member.isStopping) return;
    loop.campaign();
    await clock.after(ALONE_POLL_MS);
  }
}

/**
 * Publishes this member's name and client URLs through the log, retrying until that succeeds. If
 * they are unchanged it returns at once: clients may need this member to get a leader elected.
 */
export async function publish(member: Participant): Promise<void> {
  const { config, replicatedLog, clock, log } = member;
  const { loop } = replicatedLog;
  const attributes = { name: config.name, clientUrls: config.advertiseClientUrls };
  const known = new AbortController();
  const check = (): void => {
    const self = replicatedLog.members().find(({ id }) => id === loop.memberId);
    const isKnown =
      self?.name === attributes.name && self.clientUrls.join() === attributes.clientUrls.join();
    if (isKnown) known.abort();
  };
  check();
  if (known.signal.aborted) return;
  const request = { memberID: loop.memberId, memberAttributes: attributes };
  // An entry that arrives inside a snapshot is not applied here, so its proposal gets no answer.
  replicatedLog.on('peersUpdated', check);
  try {
    while (!member.isStopping && !known.signal.aborted) {
      try {
        await loop.propose({ clusterMemberAttrSet: request }, known.signal);
        break;
      } catch (error) {
        if (known.signal.aborted) break;
        log.warn('failed to publish local member to cluster through raft', { error });
        await clock.after(config.heartbeatIntervalMs);
      }
    }
  } finally {
    replicatedLog.off('peersUpdated', check);
  }
  if (!member.isStopping) log.info('published local member to cluster through raft', attributes);
}

/**
 * Resolves with true once a leader with a quorum has answered this member, and the member has
 * applied all that was committed by then. Resolves with false if the member stops first.
 */
export async function awaitRejoined(member: Participant): Promise<boolean> {
  const { config, replicatedLog, clock, log } = member;
  while (!member.isStopping) {
    try {
      await replicatedLog.loop.readBarrier();
      return true;
    } catch (error) {
      if (member.isStopping) break;
      log.warn('not ready yet: this member has not caught up with a leader', { error });
      await clock.after(config.electionTimeoutMs);
    }
  }
  return false;
}

/** A voter that is loading a snapshot declines, and each attempt can take an election timeout. */
const HAND_OVER_TRIES = 2;

/**
 * Transfers leadership to the connected voter with the longest log, or else to the next. If none
 * takes it, the others hold an election after this member has stopped.
 */
export async function handOverLeadership(member: Participant): Promise<void> {
  const { config, replicatedLog, peers, clock, log } = member;
  const { loop } = replicatedLog;
  const voters = replicatedLog
    .members()
    .filter(({ id, isLearner }) => id !== loop.memberId && !isLearner)
    .filter(({ id }) => peers.activeSinceMs(id) !== undefined)
    .map(({ id }) => ({ id, match: loop.matchIndexOf(id) ?? 0 }))
    .sort((a, b) => b.match - a.match);
  for (const { id } of voters.slice(0, HAND_OVER_TRIES)) {
    if (loop.status().role !== 'leader') return;
    log.info('handing leadership over before stopping', { to: formatId(id) });
    try {
      const late = clock.timeout(config.electionTimeoutMs);
      await loop.transferLeadership(id, late);
      // The barrier passes after the new leader's first commit. Until then every write waits for an
      // acknowledgement, perhaps from this member, which the work of stopping would delay.
      return await loop.readBarrier(late).catch(() => {});
    } catch (error) {
      log.warn('could not hand leadership over', { to: formatId(id), error });
    }
  }
}
