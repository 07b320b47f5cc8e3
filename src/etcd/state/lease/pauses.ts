type Pause = { readonly startMs: number; readonly endMs: number };

/** Only a series of ever shorter pauses can fill the list. The earliest pause is then forgotten. */
const pausesMax = 64;

/** Records the periods in which the leader could not apply entries. */
export class Pauses {
  /**
   * Pauses that have ended, each longer than all later ones. A pause that is followed by a longer
   * one is dropped, because it can never be the longest since any given time.
   */
  #ended: readonly Pause[] = [];
  #startMs: number | undefined;

  get isPaused(): boolean {
    return this.#startMs !== undefined;
  }

  set(isPaused: boolean, nowMs: number): void {
    const startMs = this.#startMs;
    this.#startMs = isPaused ? (startMs ?? nowMs) : undefined;
    if (isPaused || startMs === undefined) return;
    const longer = this.#ended.filter((pause) => pause.endMs - pause.startMs > nowMs - startMs);
    this.#ended = [...longer, { startMs, endMs: nowMs }].slice(-pausesMax);
  }

  /** The length of the longest pause, of which only the part after `sinceMs` counts. */
  longestMs(sinceMs: number, nowMs: number): number {
    let longestMs = this.#startMs === undefined ? 0 : nowMs - Math.max(this.#startMs, sinceMs);
    for (const { startMs, endMs } of this.#ended) {
      longestMs = Math.max(longestMs, endMs - Math.max(startMs, sinceMs));
    }
    return longestMs;
  }
}
