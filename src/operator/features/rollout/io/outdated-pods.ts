import { hasOutdatedRevision } from '../../../core/member-health.ts';
import type { Observed } from '../../../core/observed.ts';

/** A StatefulSet's controller deletes a pod as soon as it has seen the change. Caches lag a little. */
const CONTROLLER_MS_MAX = 10_000;

/**
 * Times the pods that their StatefulSet's controller should have deleted. No object records when it
 * saw the change, so a new operator begins to count again.
 */
export class OutdatedPods {
  #sinceMs: ReadonlyMap<string, number> = new Map();

  /** The UIDs of those that have outlasted the controller's time. */
  lingering(
    { workloads, instances }: Pick<Observed, 'workloads' | 'instances'>,
    nowMs: number,
  ): readonly string[] {
    const outdated = instances.filter((pod) =>
      workloads.some((set) => set.memberName === pod.memberName && hasOutdatedRevision(pod, set)),
    );
    this.#sinceMs = new Map(outdated.map(({ uid }) => [uid, this.#sinceMs.get(uid) ?? nowMs]));
    return [...this.#sinceMs].flatMap(([uid, ms]) => (nowMs - ms >= CONTROLLER_MS_MAX ? uid : []));
  }
}
