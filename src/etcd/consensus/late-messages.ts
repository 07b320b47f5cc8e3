import type { Clock } from '../../base/clock.ts';
import { limits } from '../config/limits.ts';
import type { Raft } from './raft/raft.ts';

/**
 * Runs the timers for messages that a leader holds back because they are seldom needed. A timer is
 * stopped as soon as its message is no longer needed, so that it wakes no member
 * (docs/adr/0033-fewer-messages.md).
 */
export class LateMessages {
  readonly #raft: Raft;
  readonly #clock: Clock;
  readonly #handIn: (input: () => void) => void;
  #stopCommitTimer: (() => void) | undefined;
  #stopReadTimer: (() => void) | undefined;
  #timedRead = 0;

  constructor(raft: Raft, clock: Clock, handIn: (input: () => void) => void) {
    this.#raft = raft;
    this.#clock = clock;
    this.#handIn = handIn;
  }

  /** To be called after raft's output was taken. */
  update(): void {
    const { hasUnsentCommit, partlyAskedRead } = this.#raft;
    if (hasUnsentCommit) this.#stopCommitTimer ??= this.#timeCommit();
    else this.#forgetCommit();
    if (partlyAskedRead === this.#timedRead) return;
    this.#forgetRead();
    this.#timedRead = partlyAskedRead;
    if (partlyAskedRead === 0) return;
    this.#stopReadTimer = this.#clock.every(limits.raftReadPatienceMs, () =>
      this.#handIn(() => this.#raft.askAllFollowers()),
    );
  }

  stop(): void {
    this.#forgetCommit();
    this.#forgetRead();
  }

  /** Followers normally learn the commit index from the next append. */
  #timeCommit(): () => void {
    const index = this.#raft.commitIndex;
    return this.#clock.every(limits.raftCommitNewsMs, () => {
      this.#forgetCommit();
      this.#handIn(() => this.#raft.sendCommit(index));
    });
  }

  #forgetCommit(): void {
    this.#stopCommitTimer?.();
    this.#stopCommitTimer = undefined;
  }

  #forgetRead(): void {
    this.#stopReadTimer?.();
    this.#stopReadTimer = undefined;
  }
}
