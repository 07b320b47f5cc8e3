import { assert, unreachable } from '../../../../base/assert.ts';
import { type InflightLimits, Inflights } from './inflights.ts';

/**
 * How a leader sends to one member:
 *
 *     probe ──(accepted)──▶ replicate ──(rejected or unreachable)──▶ probe
 *       │                       │
 *       └──(log compacted)──▶ snapshot ──(delivery reported)──▶ probe
 *                               └────────(answered)──────────▶ replicate
 *
 * probe: one message per heartbeat, to find where the logs agree. replicate: pipelined up to the
 * inflight window. snapshot: nothing until the snapshot was delivered or failed.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** What the next flush sends: nothing, new entries or commit if any, or even an empty append. */
export type PendingSend = 'none' | 'news' | 'always';

/** Always: match < next. In state snapshot: next = pendingSnapshot + 1. */
export class Progress {
  isLearner: boolean;
  /** The log is known to agree up to here. */
  match: number;
  /** The next entry to send. */
  next: number;
  state: ProgressState = 'probe';
  /** Index of the snapshot on its way, in state snapshot. */
  pendingSnapshot = 0;
  /** True if heard within this election timeout. Starts true, to give a new member time. */
  recentActive: boolean;
  /** True if heard within the election timeout before this one. */
  wasActive = false;
  /** True if heard since `Tracker.takeQuorumHeard` last found a quorum. */
  isHeard = false;
  /** The leader's ticks since the member last answered. */
  silentTicks = 0;
  /** Set after a probe and while the window is full; a heartbeat answer clears it. */
  isPaused = false;
  /**
   * True once a probe has carried the entries from `next`. Further probes there are empty: on a
   * slow link the first is still on its way, and each heartbeat would queue another copy.
   */
  hasProbed = false;
  /** The highest commit index that was sent, limited to what the follower could commit by then. */
  sentCommit = 0;
  /** The highest index whose commit a client of this member is waiting for. */
  awaitedCommit = 0;
  pendingSend: PendingSend = 'none';
  readonly inflights: Inflights;

  constructor(options: {
    match: number;
    next: number;
    isLearner: boolean;
    recentActive: boolean;
    limits: InflightLimits;
  }) {
    this.match = options.match;
    this.next = options.next;
    this.isLearner = options.isLearner;
    this.recentActive = options.recentActive;
    this.inflights = new Inflights(options.limits);
  }

  /** True when no MsgApp may be sent now. */
  get isThrottled(): boolean {
    return this.state === 'snapshot' || this.isPaused;
  }

  becomeProbe(): void {
    // A delivered snapshot is the best guess of where the logs agree.
    const from =
      this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) : this.match;
    this.#enter('probe');
    this.next = from + 1;
    this.sentCommit = Math.min(this.sentCommit, from);
  }

  becomeReplicate(): void {
    this.#enter('replicate');
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter('snapshot');
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** The snapshot did not arrive: probe from what is known, after the next heartbeat. */
  snapshotFailed(): void {
    this.pendingSnapshot = 0;
    this.becomeProbe();
    this.isPaused = true;
  }

  sentEntries(count: number, bytes: number): void {
    switch (this.state) {
      case 'replicate':
        if (count > 0) {
          this.next += count;
          this.inflights.add(this.next - 1, bytes);
        }
        // While the window of messages in flight is full, sending pauses. Each answer to a
        // heartbeat then lets one empty message through, in case every message in the window was
        // lost.
        this.isPaused = this.inflights.isFull;
        return;
      case 'probe':
        this.hasProbed ||= count > 0;
        this.isPaused = this.hasProbed;
        return;
      case 'snapshot':
        return assert(false, 'no entries are sent while a snapshot is pending');
      default:
        unreachable(this.state);
    }
  }

  /** Records that the follower has everything up to `index`. False if that was already known. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    this.isPaused = false;
    return true;
  }

  /**
   * The follower refused a message anchored at `rejected` and agrees at most up to `hint`. False
   * when the refusal is stale (reordered or duplicated).
   */
  maybeDecrease(rejected: number, hint: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      // Probes go one at a time, so only the answer to the last one counts.
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
      this.isPaused = false;
      this.hasProbed = false;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    return true;
  }

  /**
   * True if sending `commit` now could let the follower commit more than it has been told so far.
   */
  canBumpCommit(commit: number): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /**
   * Limits a commit index to what the member is known to share with the leader. Beyond that, the
   * member may hold different entries, which it must not commit.
   */
  cappedCommit(commit: number): number {
    return Math.min(this.match, commit);
  }

  /** Requests a send. A pending request is never downgraded. */
  scheduleSend(mode: 'news' | 'always'): void {
    if (this.pendingSend !== 'always') this.pendingSend = mode;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.hasProbed = false;
    this.pendingSnapshot = 0;
    this.inflights.clear();
  }
}
