/** Which release of etcd-ts an image holds. A digest has no version, so the members are asked. */
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import { lastReportOf, type Observed } from '../observed.ts';
import type { MemberState } from '../state.ts';
import { hasUnsupportedTag } from './image.ts';

/** A major and a minor version as one number that can be compared. */
export function release(major: number, minor: number): number {
  return major * 1_000 + minor;
}

/** The oldest release whose members the operator supports. */
export const releaseMin = release(0, 9);

/** Parses `FailoverReport.release`. Members before 0.9 report `earlier`, which gives 0. */
export function releaseIn(reported: string): number {
  const [, major = 0, minor = 0] = /^(\d+)\.(\d+)/.exec(reported) ?? [];
  return release(Number(major), Number(minor));
}

/**
 * The oldest release that the members with this image report; undefined if none ever has reported.
 */
export function reportedRelease(
  input: { cluster: EtcdCluster; observed: Observed; state: { members: readonly MemberState[] } },
  image: string,
): string | undefined {
  const reported = input.state.members.flatMap(({ workload, pod }) => {
    if (workload?.image !== image || pod?.templateHash !== workload.templateHash) return [];
    return lastReportOf(input.observed, pod)?.release ?? [];
  });
  const [oldest] = reported.sort((a, b) => releaseIn(a) - releaseIn(b));
  return oldest ?? recordedRelease(input.cluster, image);
}

/**
 * The release that the status has recorded for the image. It is used while no member is reporting.
 */
function recordedRelease({ status }: EtcdCluster, image: string): string | undefined {
  return status?.lastGoodTemplate?.image === image ? status.lastGoodTemplate.release : undefined;
}

/**
 * The image for the pods that back up and restore members which run `image`. If `image` is an
 * unsupported release, the operator could not read those pods' reports, so it uses its own image.
 */
export function backupImage(cluster: EtcdCluster, image: string, defaultImage: string): string {
  const recorded = recordedRelease(cluster, image);
  const isTooOld = recorded !== undefined && releaseIn(recorded) < releaseMin;
  return isTooOld || hasUnsupportedTag(image, defaultImage) ? defaultImage : image;
}
