import type { MemberReport } from '../../../src/operator/core/observed.ts';

const quota = 100;
const data = 10;

/**
 * Models store sizes: every write leaves an old version, a full store stops all writes, and
 * compacted space stays in each member's file until it is defragmented.
 */
export class StoreModel {
  /** The member whose store differs, while the CORRUPT alarm lasts. */
  corrupt: bigint | undefined;
  #old = 0;
  #alarm: bigint | undefined;
  readonly #fileSizes = new Map<string, number>();

  get isFull(): boolean {
    return this.#alarm !== undefined;
  }

  write(leader: bigint): void {
    if (this.#alarm !== undefined) return;
    this.#old += 1;
    if (data + this.#old >= quota) this.#alarm = leader;
  }

  compact(): void {
    this.#old = 0;
  }

  disarm(): void {
    this.#alarm = undefined;
  }

  defragment(name: string): void {
    this.#fileSizes.set(name, data + this.#old);
  }

  report(
    name: string,
    memberId: bigint,
  ): Pick<MemberReport, 'dbSize' | 'dbSizeInUse' | 'dbSizeQuota' | 'alarms' | 'errors' | 'store'> {
    const dbSizeInUse = data + this.#old;
    const dbSize = Math.max(dbSizeInUse, this.#fileSizes.get(name) ?? 0);
    this.#fileSizes.set(name, dbSize);
    const errors = this.#alarm === undefined ? [] : [`memberID:${this.#alarm} alarm:NOSPACE`];
    const alarms = this.#alarm === memberId ? ['NOSPACE'] : [];
    const sizes = { dbSize, dbSizeInUse, dbSizeQuota: quota };
    if (this.corrupt === undefined) return { ...sizes, alarms, errors };
    const store = this.corrupt === memberId ? 'alone' : 'as-the-others';
    return {
      ...sizes,
      alarms: store === 'alone' ? [...alarms, 'CORRUPT'] : alarms,
      store,
      errors: [...errors, `memberID:${this.corrupt} alarm:CORRUPT`],
    };
  }
}
