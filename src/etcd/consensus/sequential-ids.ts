import { bigOf, lowHalf } from '../../proto/wire.ts';

/**
 * etcd's ids for requests and leases: 16 bits of the member id, then a 48-bit counter. The counter
 * starts at the low 40 bits of the start time in milliseconds, shifted by 8, so ids do not collide
 * with those of other members or earlier runs.
 */
export class SequentialIds {
  /** The low 16 bits of the member's id become the high 16 bits of every generated id. */
  readonly #prefix: number;
  #counter: number;

  constructor(memberId: bigint, startedWallMs: number) {
    this.#prefix = (lowHalf(memberId) & 0xffff) * 2 ** 16;
    this.#counter = (startedWallMs % 2 ** 40) * 2 ** 8;
  }

  next(): bigint {
    this.#counter = (this.#counter + 1) % 2 ** 48;
    return bigOf(this.#prefix + Math.floor(this.#counter / 2 ** 32), this.#counter % 2 ** 32);
  }
}
