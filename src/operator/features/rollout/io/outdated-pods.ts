import type { Clock } from '../../../../base/clock.ts';
import type { Observed } from '../../../core/observed.ts';
import { hasOutdatedRevision } from '../../../core/pod-state.ts';
import type { FeatureIo } from '../../../feature.ts';

/** A StatefulSet's controller deletes a pod as soon as it has seen the change. Caches lag a little. */
const CONTROLLER_MS_MAX = 10_000;

/**
 * Times the pods that their StatefulSet's controller should have deleted. No object records when it
 * saw the change, so a new operator begins to count again.
 */
export class OutdatedPods implements FeatureIo {
  readonly #clock: Clock;
  #sinceMs: ReadonlyMap<string, number> = new Map();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  recall({ workloads, pods }: Observed): Partial<Observed> {
    const nowMs = this.#clock.monotonicMs();
    const outdated = pods.filter((pod) =>
      workloads.some((set) => set.memberName === pod.memberName && hasOutdatedRevision(pod, set)),
    );
    this.#sinceMs = new Map(outdated.map(({ uid }) => [uid, this.#sinceMs.get(uid) ?? nowMs]));
    const late = [...this.#sinceMs].filter(([, ms]) => nowMs - ms >= CONTROLLER_MS_MAX);
    return { lingeringPods: late.map(([uid]) => uid) };
  }
}
