/**
 * The operator supports members of etcd-ts 0.9 and later. It may misjudge an older member, so it
 * does not remove such members or recover a lost quorum with them, and suggests an upgrade. All
 * other work goes on.
 */

import type { Suggestion } from '../api/cluster/remedies.ts';
import { withRemedies } from '../api/conditions.ts';
import { oncePer } from '../resources/memoize.ts';
import { otherImagePatch } from './operations/remedy.ts';
import { requester, type Turn } from './operations/request.ts';
import type { MemberState } from './state.ts';
import { fail, type PlanInput, type Reporter } from './step.ts';
import { askedImage, hasUnsupportedTag, memberImage } from './template/image.ts';
import { releaseIn, releaseMin, reportedRelease } from './template/release.ts';
import { persistentWarning } from './warnings.ts';

const reason = 'UnsupportedMembers';

/** An image whose age is unknown counts as supported. */
export function isUnsupportedImage(input: PlanInput, image: string): boolean {
  const { settings } = input;
  if (settings.ignoresImages) return false;
  if (hasUnsupportedTag(image, settings.defaultImage)) return true;
  const reported = reportedRelease(input, image);
  return reported !== undefined && releaseIn(reported) < releaseMin;
}

/**
 * Describes the members that run an unsupported image. Only members with a workload (StatefulSet)
 * count. The operator knows no image for a member of which only the volume is left, or for a Go
 * etcd member that is being taken over.
 */
const problemOf = oncePer((input: PlanInput): string | undefined => {
  const images = input.state.members.flatMap(({ workload, isRemoved }) =>
    workload && !isRemoved && isUnsupportedImage(input, workload.image) ? workload.image : [],
  );
  if (images.length === 0) return undefined;
  const named = [...new Set(images)].join(' and ');
  return `members run ${named}, and the operator supports only 0.9 or later`;
});

/** Whether the manifest names a supported image, even if its update waits or was rolled back. */
function isUpgradeAsked(input: PlanInput): boolean {
  const { cluster, requestedUpdate, settings, state } = input;
  const asked = { ...cluster, spec: requestedUpdate?.spec ?? cluster.spec };
  return !isUnsupportedImage(
    input,
    memberImage(asked, settings.defaultImage, state.template.image),
  );
}

export function upgradeRemedy(input: PlanInput, more: object = {}): Suggestion {
  const { advice, defaultImage } = input.settings;
  // A tag such as `dev` may name both this operator and an earlier release.
  const image = isUnsupportedImage(input, defaultImage) ? otherImagePatch.image : defaultImage;
  const command = advice.patch(input.cluster, { ...otherImagePatch, image, ...more });
  return { action: 'To upgrade the members', command };
}

/**
 * Returns the failure that is reported instead of removing a member while some members are
 * unsupported. Removals resume once the manifest asks for the upgrade, because the upgrade needs
 * them: an update waits for a failed member to leave, and replaces in-memory members.
 */
export function withheldRemoval(
  input: PlanInput,
  { name, old }: MemberState,
): (Turn & { readonly rank: 'Last' }) | undefined {
  const problem = problemOf(input);
  if (problem === undefined || old || isUpgradeAsked(input)) return undefined;
  const message = `${name} is not removed or rebuilt: ${problem}`;
  const outcome = withRemedies(fail(reason, message), upgradeRemedy(input));
  return { rank: 'Last', phase: 'Waiting', outcome };
}

/** The problem, if the survivor of a lost quorum would restart with an unsupported image. */
export function withheldRecovery(input: PlanInput): string | undefined {
  return isUnsupportedImage(input, input.state.template.image) ? problemOf(input) : undefined;
}

/** Says why the members keep their image, although the manifest names another. */
export const refuseImage = requester({ order: 'Last' }, ({ cluster, settings, state }) => {
  const kept = state.template.image;
  const asked = askedImage(cluster, settings.defaultImage, kept);
  if (asked === kept || settings.ignoresImages || !hasUnsupportedTag(asked, settings.defaultImage))
    return [];
  const message = `image ${asked} is refused: the operator supports only 0.9 or later`;
  const command = settings.advice.patch(cluster, { ...otherImagePatch, image: kept });
  const outcome = withRemedies(fail(reason, message), {
    action: 'To take the change back',
    command,
  });
  return [{ kind: 'Repair', cause: reason, rank: 'Last', phase: 'Waiting', outcome }];
});

export const reportUnsupported: Reporter = (input) => {
  const problem = problemOf(input);
  if (problem === undefined || isUpgradeAsked(input)) return {};
  const message = `${problem}. Until the upgrade, it rebuilds and removes no member, and recovers no lost quorum`;
  return persistentWarning(input, reason, { message, remedies: [upgradeRemedy(input)] });
};
