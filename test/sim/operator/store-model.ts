import type { MemberReport } from '../../../src/operator/core/observed.ts';
import type { Pod } from './objects.ts';

const quota = 100;
/** Stands for a quota with room for the outgrown data. */
export const largerQuotaOption = '--quota-backend-bytes=10000000000';
const largerQuota = 300;

/**
 * Models store sizes: every write leaves an old version, a full store stops all writes, and
 * compacted space stays in each member's file until it is defragmented.
 */
export class StoreModel {
  /** The member whose store differs, while the CORRUPT alarm lasts. */
  corrupt: bigint | undefined;
  /** Set once the data alone fills the usual quota. */
  isOutgrown = false;
  /** While this is set, compactions and defragmentations return only once it is settled. */
  slowDisk: Promise<void> | undefined;
  #old = 0;
  #alarm: bigint | undefined;
  readonly #fileSizes = new Map<string, number>();

  readonly #pods: () => ReadonlyMap<string, Partial<Pod>>;

  constructor(pods: () => ReadonlyMap<string, Partial<Pod>>) {
    this.#pods = pods;
  }

  get #data(): number {
    return this.isOutgrown ? quota : 10;
  }

  #quotaOf(name: string): number {
    // The old members of a takeover have no pod of ours.
    const containers = this.#pods().get(name)?.manifest?.spec?.containers ?? [];
    return containers.some(({ args }) => args?.includes(largerQuotaOption)) ? largerQuota : quota;
  }

  get isFull(): boolean {
    return this.#alarm !== undefined;
  }

  write(leader: bigint): void {
    if (this.#alarm !== undefined) return;
    this.#old += 1;
    const size = this.#data + this.#old;
    if (size < quota) return;
    // A pod on a dead node is still listed, but raises no alarm.
    if ([...this.#pods()].some(([name, { stale }]) => !stale && size >= this.#quotaOf(name)))
      this.#alarm = leader;
  }

  /** The bytes of live keys, and of old versions. */
  get contents() {
    return { liveBytes: this.#data, historyBytes: this.#old };
  }

  compact(): void {
    this.#old = 0;
  }

  disarm(): void {
    this.#alarm = undefined;
  }

  defragment(name: string): void {
    this.#fileSizes.set(name, this.#data + this.#old);
  }

  /** The store of the only voter is a quorum by itself, so no comparison finds it wrong. */
  report(
    name: string,
    memberId: bigint,
    voterCount: number,
  ): Pick<MemberReport, 'dbSize' | 'dbSizeInUse' | 'dbSizeQuota' | 'alarms' | 'errors' | 'store'> {
    const dbSizeInUse = this.#data + this.#old;
    const dbSize = Math.max(dbSizeInUse, this.#fileSizes.get(name) ?? 0);
    this.#fileSizes.set(name, dbSize);
    const errors = this.#alarm === undefined ? [] : [`memberID:${this.#alarm} alarm:NOSPACE`];
    const alarms = this.#alarm === memberId ? ['NOSPACE'] : [];
    const sizes = { dbSize, dbSizeInUse, dbSizeQuota: this.#quotaOf(name) };
    if (this.corrupt === undefined) return { ...sizes, alarms, errors };
    const isAlarmed = this.corrupt === memberId;
    return {
      ...sizes,
      alarms: isAlarmed ? [...alarms, 'CORRUPT'] : alarms,
      store: isAlarmed && voterCount > 1 ? 'alone' : 'as-the-others',
      errors: [...errors, `memberID:${this.corrupt} alarm:CORRUPT`],
    };
  }
}
