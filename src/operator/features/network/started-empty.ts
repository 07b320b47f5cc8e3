import { bootstrapSource } from '../../core/active-restore.ts';
import type { PlanInput } from '../../core/step.ts';
import { annotationKeys } from '../../resources/labels.ts';

/**
 * Whether this operator saw the cluster start without data. Data from anywhere else may have
 * clients in other namespaces already. The answer is final once a member exists. The status and
 * the peer Service both record it, and either is enough.
 */
export function hasStartedEmpty({ cluster, observed, settings, state }: PlanInput): boolean {
  const { spec, status } = cluster;
  const isRecorded =
    status?.network?.startedEmpty ??
    observed.objects.some(
      ({ content }) => content?.metadata?.annotations?.[annotationKeys.startedEmpty] === 'true',
    );
  if (!settings.runsInPod || status?.clusterID) return isRecorded;
  const source = bootstrapSource(cluster);
  if (!state.hasFormed && observed.workloads.length === 0) {
    const hasData = spec.bootstrap?.adopt !== undefined || observed.keptVolumes.length > 0;
    return !hasData && (source === undefined || source.allowsEmpty === true);
  }
  if (!source?.allowsEmpty || spec.restore) return isRecorded;
  // An empty start is allowed after the founder has found no backup, and one may turn up after all.
  const hasRestored = observed.pods.some(({ restored }) => restored !== undefined);
  return !hasRestored && (isRecorded || !state.hasFormed);
}
