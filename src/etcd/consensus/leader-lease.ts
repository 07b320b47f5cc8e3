/** A leader that handled a tick within this many heartbeats counts as active (etcd issue 15247). */
const AWAKE_HEARTBEATS = 3;
/** The part of the election timeout that is set aside for the time that an answer travels. */
const MARGIN_HEARTBEATS = 2;

/**
 * Tells whether a leader may renew leases without asking a quorum. A new leader extends all leases
 * by one election timeout, and ForgetLeader can get it elected at once. So the old leader must stop
 * renewing within one election timeout of its last contact with a quorum, although it takes up to
 * twice as long to step down.
 */
export class LeaderLease {
  readonly #awakeMs: number;
  readonly #unheardMsMax: number;
  #tickMs: number;
  /** A quorum has answered after this time. */
  #heardMs: number;
  /**
   * The time of the election, or of the last tick at which a quorum had been heard. The next quorum
   * that is heard has answered after this time.
   */
  #listeningMs: number;
  /**
   * The end of the process's last pause. Answers that are read after a pause may be older than it.
   */
  #pausedMs = Number.NEGATIVE_INFINITY;
  #confirmedMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: number, heartbeatMs: number, electionTimeoutMs: number) {
    this.#awakeMs = AWAKE_HEARTBEATS * heartbeatMs;
    this.#unheardMsMax = electionTimeoutMs - MARGIN_HEARTBEATS * heartbeatMs;
    this.#tickMs = nowMs;
    this.#heardMs = nowMs;
    this.#listeningMs = nowMs;
  }

  /** The first tick after a pause may come before the messages that depose this leader. */
  isValid(nowMs: number): boolean {
    const isAwake = this.#pausedMs <= this.#confirmedMs && nowMs - this.#tickMs < this.#awakeMs;
    return isAwake && nowMs - this.#heardMs < this.#unheardMsMax;
  }

  /** Returns true if the tick is late, because the process was paused. */
  ticked(nowMs: number, isQuorumHeard: boolean): boolean {
    const isLate = nowMs - this.#tickMs >= this.#awakeMs;
    if (isLate) this.#pausedMs = nowMs;
    this.#tickMs = nowMs;
    if (isQuorumHeard) {
      this.#heardMs = Math.max(this.#heardMs, this.#listeningMs);
      this.#listeningMs = nowMs;
    }
    return isLate;
  }

  elected(nowMs: number): void {
    this.#heardMs = nowMs;
    this.#listeningMs = nowMs;
  }

  /** Records that a quorum has answered a request that was sent at `askedMs`. */
  confirmed(askedMs: number): void {
    this.#confirmedMs = Math.max(this.#confirmedMs, askedMs);
    this.#heardMs = Math.max(this.#heardMs, askedMs);
  }
}
