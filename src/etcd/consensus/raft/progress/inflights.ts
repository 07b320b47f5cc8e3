import { assert } from '../../../../base/assert.ts';

export type InflightLimits = {
  /** The maximum number of non-empty MsgApp in flight to one follower. */
  readonly maxInflightMessages: number;
  /** Once this many bytes of entries are in flight, no further MsgApp is sent before an answer. */
  readonly maxInflightBytes: number;
};

/**
 * The last indexes of the MsgApp that are on their way to one follower, oldest first: a ring that
 * grows up to its limit, so that idle followers cost nothing.
 */
export class Inflights {
  readonly #limits: InflightLimits;
  #ring: number[] = [];
  /** The size of each message, at the same position in the ring as its index. */
  #sizes: number[] = [];
  #bytes = 0;
  #start = 0;
  #count = 0;

  constructor(limits: InflightLimits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    const { maxInflightMessages, maxInflightBytes } = this.#limits;
    return this.#count >= maxInflightMessages || this.#bytes >= maxInflightBytes;
  }

  /** `lastIndex` must not be smaller than the one added before it. */
  add(lastIndex: number, bytes: number): void {
    assert(!this.isFull, 'the inflight window is full');
    if (this.#count === this.#ring.length) this.#grow();
    const at = (this.#start + this.#count) % this.#ring.length;
    this.#ring[at] = lastIndex;
    this.#sizes[at] = bytes;
    this.#bytes += bytes;
    this.#count += 1;
  }

  /** An answer for `index` answers every earlier message too. */
  freeUpTo(index: number): void {
    const size = this.#ring.length;
    while (this.#count > 0 && (this.#ring[this.#start] as number) <= index) {
      this.#bytes -= this.#sizes[this.#start] as number;
      this.#start = this.#start + 1 === size ? 0 : this.#start + 1;
      this.#count -= 1;
    }
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }

  #grow(): void {
    const length = Math.min(this.#limits.maxInflightMessages, Math.max(8, this.#ring.length * 2));
    const grown = (ring: readonly number[]): number[] =>
      Array.from({ length }, (_, i) => ring[(this.#start + i) % ring.length] ?? 0);
    this.#ring = grown(this.#ring);
    this.#sizes = grown(this.#sizes);
    this.#start = 0;
  }
}
