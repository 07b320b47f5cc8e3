import type { Action } from '../../../src/operator/core/action.ts';
import type { MemberReport } from '../../../src/operator/core/observed.ts';

const quota = 100;
const data = 10;

/**
 * Models store sizes: every write leaves an old version, a full store stops all writes, and
 * compacted space stays in each member's file until it is defragmented.
 */
export class StoreModel {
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

  execute(action: Extract<Action, { kind: 'compact' | 'disarm-alarm' | 'defragment' }>): boolean {
    if (action.kind === 'compact') this.#old = 0;
    else if (action.kind === 'disarm-alarm') this.#alarm = undefined;
    else this.#fileSizes.set(action.memberName, data + this.#old);
    return true;
  }

  report(
    name: string,
    memberId: bigint,
  ): Pick<MemberReport, 'dbSize' | 'dbSizeInUse' | 'dbSizeQuota' | 'alarms' | 'errors'> {
    const dbSizeInUse = data + this.#old;
    const dbSize = Math.max(dbSizeInUse, this.#fileSizes.get(name) ?? 0);
    this.#fileSizes.set(name, dbSize);
    const errors = this.#alarm === undefined ? [] : [`memberID:${this.#alarm} alarm:NOSPACE`];
    const alarms = this.#alarm === memberId ? ['NOSPACE'] : [];
    return { dbSize, dbSizeInUse, dbSizeQuota: quota, alarms, errors };
  }
}
