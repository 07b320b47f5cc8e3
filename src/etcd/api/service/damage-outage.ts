import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { formatId } from '../../../proto/ids.ts';
import type { MemberHealth } from '../../consensus/member-health.ts';
import type { StoreDamage } from '../../state/store-damage.ts';
import type { ServingStatus } from './serving-status.ts';

export type DamageOutageOptions = {
  readonly damage: StoreDamage;
  readonly health: Pick<MemberHealth, 'isDamaged' | 'substitutes'>;
  readonly serving: ServingStatus;
  readonly otherVoters: () => readonly bigint[];
  /**
   * Whether that voter serves and has found no damage. It answers in bounded time, and never
   * rejects.
   */
  readonly serves: (id: bigint) => Promise<boolean>;
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly log: Log;
};

/**
 * Treats known damage in this member's store as an outage (a state in which the member cannot serve
 * and is unready) for as long as another voter serves. Otherwise this member is the best that
 * clients can get, and it stays ready.
 *
 * The other voters are asked repeatedly whether they serve, and only a voter's latest answer
 * counts. If older answers counted too, as they do for other outages, all members would become
 * unready when they find damage one after the other.
 */
export class DamageOutage {
  readonly #options: DamageOutageOptions;
  readonly #serving = new Set<bigint>();
  /** Each voter gets one question at a time. */
  readonly #pending = new Set<bigint>();
  #stopListening: (() => void) | undefined;
  #stopAsking: (() => void) | undefined;
  #resumeServing: (() => void) | undefined;

  constructor(options: DamageOutageOptions) {
    this.#options = options;
  }

  start(): void {
    this.#stopListening = this.#options.damage.onChange(() => this.#follow());
    this.#follow();
  }

  stop(): void {
    this.#stopListening?.();
    this.#stopAsking?.();
    this.#stopAsking = undefined;
  }

  #follow(): void {
    const { damage, clock, electionTimeoutMs } = this.#options;
    if (damage.finding !== undefined) {
      this.#stopAsking ??= clock.every(electionTimeoutMs / 3, () => this.#ask());
      return this.#ask();
    }
    this.#stopAsking?.();
    this.#stopAsking = undefined;
    this.#serving.clear();
    this.#decide();
  }

  #ask(): void {
    const { otherVoters, serves } = this.#options;
    const voters = otherVoters();
    for (const id of this.#serving) if (!voters.includes(id)) this.#serving.delete(id);
    this.#decide();
    for (const id of voters.filter((one) => !this.#pending.has(one))) {
      this.#pending.add(id);
      void serves(id).then((isServing) => this.#answered(id, isServing));
    }
  }

  #answered(id: bigint, isServing: boolean): void {
    this.#pending.delete(id);
    if (this.#stopAsking === undefined) return;
    if (isServing) this.#serving.add(id);
    else this.#serving.delete(id);
    this.#decide();
  }

  #decide(): void {
    const { health, serving, damage, log } = this.#options;
    health.isDamaged = damage.finding !== undefined;
    health.substitutes = [...this.#serving];
    if (this.#serving.size > 0 && this.#resumeServing === undefined) {
      log.warn('not ready: the store is damaged, and another member serves', {
        serving: health.substitutes.map(formatId),
      });
      this.#resumeServing = serving.suspend();
    } else if (this.#serving.size === 0 && this.#resumeServing !== undefined) {
      if (damage.finding !== undefined)
        log.warn('serving from a damaged store: no other member is known to serve');
      this.#resumeServing();
      this.#resumeServing = undefined;
    }
  }
}
