type Pause = { readonly startMs: number; readonly endMs: number };

/** Only a run of ever shorter pauses fills the list. The earliest is then forgotten. */
const pausesMax = 64;

/** The times in which the leader could apply no entries. */
export class Pauses {
  /** Ended pauses, each longer than all later ones. No other can be the longest since any time. */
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
