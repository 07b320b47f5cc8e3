import { hasProtection, type Protection, recordOf } from '../../../base/reports/protections.ts';
import { volumeNamed } from '../../core/action.ts';
import { bootstrapSource } from '../../core/active-restore.ts';
import { clientDefaultOf } from '../../core/client-tls.ts';
import { isBackingOff } from '../../core/refusals.ts';
import { act, type PlanInput, proceed, subReconciler } from '../../core/step.ts';
import { annotationKeys } from '../../resources/labels.ts';

/**
 * Whether the cluster's data began empty under an operator that has the default NetworkPolicy
 * (default-policy.ts). Any other data may already have clients in other namespaces. The answer is
 * final once the cluster has formed. The status, the peer Service and the claims all record it, and
 * any one record is enough.
 */
export function hasStartedEmpty(input: PlanInput): boolean {
  const isOnService = input.observed.objects.some(
    ({ content }) => content?.metadata?.annotations?.[annotationKeys.startedEmpty] === 'true',
  );
  const isReported = input.cluster.status?.network?.startedEmpty ?? (isOnService || undefined);
  return hasStartedWith(input, 'networkPolicy', isReported);
}

/**
 * Whether the cluster's data began with this protective default, such as https. `isReported` is
 * what the other records say; it is undefined if only the claims can tell.
 */
export function hasStartedWith(
  { cluster, observed, settings, state }: PlanInput,
  protection: Protection,
  isReported: boolean | undefined,
): boolean {
  const { spec, status } = cluster;
  const isMarked = (volume: { readonly protections?: string | undefined }): boolean =>
    hasProtection(volume.protections, protection);
  const isRecorded = isReported ?? observed.volumes.some(isMarked);
  if (!settings.runsInPod || status?.clusterID) return isRecorded;
  if (!state.hasFormed && observed.workloads.length === 0) {
    const earlier = [...observed.keptVolumes, ...observed.volumes.filter(({ origin }) => origin)];
    if (earlier.length > 0) return earlier.some(isMarked);
    // A restored cluster has the protection until the restore's result says that the backup lacks
    // it.
    return spec.bootstrap?.adopt === undefined && spec.replica === undefined;
  }
  if (bootstrapSource(cluster) === undefined || spec.restore) return isRecorded;
  const founder = observed.pods.find(({ restored }) => restored?.backup !== undefined);
  return founder ? hasProtection(founder.restoredProtections, protection) : isRecorded;
}

/** Claims outlive the EtcdCluster, so they tell a later cluster which defaults their data had. */
export const recordProtections = subReconciler(
  { order: 'Volumes', needs: ['disks'], isUnreported: true },
  (input) => {
    if (!input.settings.runsInPod) return proceed;
    const https = clientDefaultOf(input.cluster) === 'Advertised';
    const wanted = recordOf({ networkPolicy: hasStartedEmpty(input), https });
    const actions = input.observed.volumes
      .filter((one) => one.protections !== undefined && !one.isRetained && one.state !== 'deleting')
      .filter((one) => one.protections !== wanted)
      .map((one) => ({ kind: 'mark-volume', ...volumeNamed(one), protections: wanted }) as const)
      .filter((action) => !isBackingOff(input, action));
    return act('TrackingVolumes', actions);
  },
);
