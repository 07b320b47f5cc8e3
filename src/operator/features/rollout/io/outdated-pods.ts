import { hasOutdatedRevision } from '../../../core/pod-state.ts';
import { type Context, type FeatureIo } from '../../../feature.ts';

/**
 * The StatefulSet controller deletes a pod as soon as it has seen the change. This allows for
 * lagging caches.
 */
const CONTROLLER_MS_MAX = 10_000;

/**
 * Times the pods that the StatefulSet controller should have deleted. No object records when the
 * controller saw the change, so a restarted operator begins to count again.
 */
export function outdatedPodsIo({ clock }: Context): FeatureIo {
  let sinceMs: ReadonlyMap<string, number> = new Map();
  const recall: FeatureIo['recall'] = ({ workloads, pods }) => {
    const nowMs = clock.monotonicMs();
    const outdated = pods.filter((pod) =>
      workloads.some((set) => set.memberName === pod.memberName && hasOutdatedRevision(pod, set)),
    );
    sinceMs = new Map(outdated.map(({ uid }) => [uid, sinceMs.get(uid) ?? nowMs]));
    const late = [...sinceMs].filter(([, ms]) => nowMs - ms >= CONTROLLER_MS_MAX);
    return { lingeringPods: late.map(([uid]) => uid) };
  };
  return { recall };
}
