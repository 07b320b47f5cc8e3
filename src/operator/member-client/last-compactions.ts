import type { Clock } from '../../base/clock.ts';
import { isFilling } from '../core/alarms.ts';
import type { MemberReport, MemberView } from '../core/observed.ts';

/**
 * How long a member's last compaction is cached. In some releases only the metrics show it, and
 * they are too large to read in every reconcile pass.
 */
const FRESH_MS = 300_000;

type Compaction = MemberReport['compaction'];
type Entry = { askedMs: number; compaction?: Compaction };

/**
 * Adds the last compaction to the reports of members that have used a quarter of their backend
 * quota.
 */
export class LastCompactions {
  readonly #clock: Clock;
  readonly #read: (memberName: string) => Promise<Compaction>;
  #known = new Map<string, Entry>();

  constructor(clock: Clock, read: (memberName: string) => Promise<Compaction>) {
    this.#clock = clock;
    this.#read = read;
  }

  /** No pass waits for the metrics. A later pass gets the answer. */
  follow(views: readonly MemberView[]): readonly MemberView[] {
    const before = this.#known;
    this.#known = new Map();
    return views.map((view) => {
      if (view.kind !== 'reported' || !isFilling(view.report)) return view;
      const entry = before.get(view.memberName) ?? { askedMs: -Infinity };
      this.#known.set(view.memberName, entry);
      if (this.#clock.monotonicMs() - entry.askedMs >= FRESH_MS) {
        void this.#refresh(view.memberName, entry);
      }
      return { ...view, report: { ...view.report, compaction: entry.compaction } };
    });
  }

  async #refresh(memberName: string, entry: Entry): Promise<void> {
    entry.askedMs = this.#clock.monotonicMs();
    entry.compaction = await this.#read(memberName).catch(() => entry.compaction);
  }
}
