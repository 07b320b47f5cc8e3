import { etcdTsVersion, newerFormatExitCode } from '../../../version.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import type { MemberPlan } from '../member-plan.ts';
import type { ObservedPod } from '../observed.ts';
import { cannotPullImage, isOnTerminatingClaim } from '../pod-state.ts';
import { isInMemory, type MemberState } from '../state.ts';
import type { PlanInput } from '../step.ts';
import { splitReference } from './image.ts';
import { release } from './release.ts';
import { hasTemplate, templateHash } from './template.ts';

/**
 * Keeps an older image off data that it cannot open. An image that crashes cannot be asked for its
 * format, so the image tags decide. A release opens the data of all earlier releases, and a patch
 * release keeps the format. A server also refuses a newer format by itself.
 */

/**
 * Whether release `reader` can open the data of release `writer`. Undefined if the versions do not
 * tell.
 */
function opens(reader: number | undefined, writer: number | undefined): boolean | undefined {
  if (reader === undefined || writer === undefined) return undefined;
  if (reader >= writer) return true;
  if (reader < firstOfFormat3) return false;
  // Up to 0.10, only the data of a replica cluster (`spec.replica`) has a later format, and
  // image.ts guards that.
  return writer <= release(0, 10) ? true : undefined;
}

const firstOfFormat3 = release(0, 3);

function releaseOf({ settings }: PlanInput, image: string): number | undefined {
  const version = /^v?(\d+)\.(\d+)\.\d+/;
  const own = image === settings.defaultImage ? version.exec(etcdTsVersion) : null;
  const found = version.exec(splitReference(image)[1]) ?? own;
  return found === null ? undefined : release(Number(found[1]), Number(found[2]));
}

/**
 * Whether the image refuses to touch data that it cannot open. Every image that reports a data
 * format does so.
 */
function guardsData(input: PlanInput, image: string): boolean {
  const good = input.cluster.status?.lastGoodTemplate;
  if (good?.image === image && good.dataFormat !== undefined) return true;
  return (releaseOf(input, image) ?? 0) >= firstOfFormat3;
}

/** Whether the member's own image has found a newer format on its volume. */
export function refusesData({ workload, pod, report }: MemberState): boolean {
  if (report !== undefined || pod?.templateHash !== workload?.templateHash) return false;
  return new RegExp(`exit code ${newerFormatExitCode}\\b`).test(pod?.lastEnd ?? '');
}

type DataImage = Omit<NonNullable<EtcdClusterStatus['dataImages']>[number], 'volume'>;

/**
 * Returns the image that may have written to the member's volume. A pod may start and vanish
 * between two reconcile passes, so a workload's image counts as soon as it is set.
 *
 * The image is marked as unstarted if the image itself may be the mistake: the first pod cannot
 * pull it, or the pod is refused and no other member has run the image. That makes it likely that
 * the image never ran, but does not prove it.
 */
export function dataImageOf(
  { cluster }: PlanInput,
  { workload, pod, volume }: MemberState,
): DataImage {
  const all = cluster.status?.dataImages ?? [];
  const before: DataImage = all.find((one) => one.volume === volume?.id) ?? {};
  if (!workload?.image) return before;
  const givenImage = workload.image;
  const current = pod?.templateHash === workload.templateHash ? pod : undefined;
  const earlier = before.isUnstarted ? before.image : (before.givenImage ?? before.image);
  const { image, firstPod }: DataImage =
    before.givenImage === givenImage ? before : { image: earlier };
  if (image === givenImage || (current && hasRun(current))) return { image: givenImage };
  const isMistake = current
    ? cannotPullImage(current)
    : workload.refusal !== undefined && !all.some((one) => one.image === givenImage);
  if (isMistake && (firstPod === undefined || firstPod === current?.uid))
    return { image, givenImage, isUnstarted: true };
  const mayStart =
    current?.container.state === 'waiting' && current.nodeName !== '' && !current.isBeingDeleted;
  return { image, givenImage, firstPod: firstPod ?? (mayStart ? current.uid : undefined) };
}

/** Kubelet also reports an end for the container of a deleted pod that never started. */
function hasRun({ container, lastEnd, restartCount }: ObservedPod): boolean {
  if (container.state === 'running' || restartCount > 0) return true;
  return lastEnd !== '' && !lastEnd.startsWith('ContainerStatusUnknown');
}

/**
 * The status remembers the images, because a volume outlasts its pod and its workload
 * (StatefulSet).
 */
export function dataImagesOf(input: PlanInput): EtcdClusterStatus['dataImages'] {
  if (isInMemory(input.cluster)) return undefined;
  const present = input.state.members.flatMap((member) =>
    member.volume ? [{ volume: member.volume.id, ...dataImageOf(input, member) }] : [],
  );
  // If a restore is withdrawn, the volumes that it has set aside return, so their images are kept.
  const { restoring, dataImages = [] } = input.cluster.status ?? {};
  const aside = dataImages.filter(
    ({ volume }) => restoring && !present.some((one) => one.volume === volume),
  );
  return [...present, ...aside];
}

/**
 * The image that the member must keep as long as it has its volume; undefined if it may get the
 * wanted image.
 *
 * If the tags do not tell whether the wanted image opens the data, a change of the manifest is
 * obeyed. A rollback instead assumes the worst, unless the member's own image refuses the data.
 * This holds for the initial members of a cluster that has not formed too: they may have restored a
 * backup, or be serving clients while the operator cannot reach them.
 */
export function requiredImage(input: PlanInput, member: MemberState): string | undefined {
  const { cluster, state, requestedUpdate, settings } = input;
  const wanted = state.template.image;
  if (member.workload?.image === wanted || settings.ignoresImages) return undefined;
  if (isInMemory(cluster)) return undefined;
  const { image: ran, givenImage = ran, isUnstarted } = dataImageOf(input, member);
  const image = isUnstarted && guardsData(input, wanted) ? ran : givenImage;
  if (image === undefined || image === wanted) return undefined;
  const isSafe = opens(releaseOf(input, wanted), releaseOf(input, image));
  return (isSafe ?? (requestedUpdate?.isHeld !== true || refusesData(member))) ? undefined : image;
}

/**
 * The `requiredImage` of a member, which replaces the template's image in every plan of that
 * member.
 */
export function keptImage(
  input: PlanInput,
  name: string,
): Pick<MemberPlan, 'image' | 'templateHash'> | undefined {
  const { cluster, state } = input;
  const member = state.members.find((one) => one.name === name);
  const image = member && requiredImage(input, member);
  if (image === undefined) return undefined;
  return { image, templateHash: templateHash(cluster, { ...state.template, image }) };
}

export function isUpdatedExceptImage(input: PlanInput, { name, workload }: MemberState): boolean {
  const kept = keptImage(input, name);
  if (kept === undefined || workload?.isAltered !== false) return false;
  const template = { ...input.state.template, image: kept.image };
  return hasTemplate(input.cluster, { template, templateHash: kept.templateHash }, workload);
}

/**
 * Whether a restart would bring the member closer to the template (image, options and pod
 * settings), and keep its data.
 */
export function isRestartDue(input: PlanInput, member: MemberState): boolean {
  const { workload, isUpdated } = member;
  if (workload?.isBeingDeleted !== false || isUpdated || isUpdatedExceptImage(input, member))
    return false;
  // A member whose first pod was refused has no data to lose.
  if (isInMemory(input.cluster)) return workload.refusal !== undefined && workload.volumeId === '';
  return !isOnTerminatingClaim(member);
}
