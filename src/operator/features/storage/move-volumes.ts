import { bytesOf } from '../../../base/text/quantity.ts';
import { withRemedies } from '../../api/conditions.ts';
import { event } from '../../core/action.ts';
import { isOutOfSpace } from '../../core/alarms.ts';
import type { ObservedVolume } from '../../core/observed/storage.ts';
import { withdrawalRemedy } from '../../core/operations/remedy.ts';
import { replaceMember } from '../../core/operations/replace-member.ts';
import { hasBegun, phaseRequester, requester } from '../../core/operations/request.ts';
import { isOnTerminatingClaim } from '../../core/pod-state.ts';
import { firstBy, hasQuorum, isInMemory, type MemberState, ownMembers } from '../../core/state.ts';
import { type Decision, fail, type PlanInput, proceed, type Reporter } from '../../core/step.ts';
import { volumeGrowth } from '../../core/template/volume-growth.ts';
import { waitingReport, windowWait } from '../maintenance/windows.ts';
import { neededSize } from './copy-limit.ts';

/**
 * Marks the volumes that their members must leave. A claim can neither change its class nor shrink,
 * so its member is replaced.
 *
 * Only a change of the manifest marks volumes. Volumes that differed before, such as after an
 * upgrade of the operator or a restore, stay. A webhook that alters every new claim therefore
 * causes no endless moves.
 */
function markedVolumes({ cluster, state }: PlanInput) {
  const { storageClassName, volumeSizeRequest, autoGrow } = cluster.spec.storageSpec;
  // If there are members but no status, the status was lost, and with it any move to another class.
  const isLost =
    !cluster.status && state.members.some(({ workload, volume }) => workload && !volume?.origin);
  const blank = { storageClassName: undefined, volumeSizeRequest, otherClass: [], tooLarge: [] };
  const before = isLost ? blank : cluster.status?.storage;
  if (before === undefined) return { otherClass: [], tooLarge: [] };
  const marked = (
    ids: readonly string[],
    isChanged: boolean,
    differs: (one: ObservedVolume) => boolean,
  ) =>
    state.members.flatMap(({ volume }) =>
      volume && (isChanged || ids.includes(volume.id)) && differs(volume) ? [volume.id] : [],
    );
  const isLarger = (size: string): boolean => bytesOf(size) > bytesOf(volumeSizeRequest);
  return {
    otherClass: marked(
      before.otherClass,
      before.storageClassName !== storageClassName,
      ({ className }) => className !== undefined && className !== (storageClassName ?? className),
    ),
    tooLarge: marked(
      before.tooLarge,
      isLarger(before.volumeSizeRequest),
      ({ sizeRequest }) => autoGrow?.enabled !== true && isLarger(sizeRequest),
    ),
  };
}

function dueMembers(input: PlanInput): readonly MemberState[] {
  const ids: readonly string[] = Object.values(markedVolumes(input)).flat();
  return ownMembers(input.state).filter(({ volume }) => ids.includes(volume?.id ?? ''));
}

/** The member that is being moved, or that is moved next. Followers go first. */
function leavingMember(input: PlanInput): MemberState | undefined {
  const due = dueMembers(input);
  if (due.length === 0 || shortageOf(input) !== undefined) return undefined;
  const begun = due.find(({ volume }) => volume?.id === input.cluster.status?.storage?.moving);
  return begun ?? firstBy(due, ({ isLeader }) => Number(!isLeader));
}

export const moveVolumes = requester({ order: 'Volumes', needs: ['quorum', 'disks'] }, (input) => {
  const member = leavingMember(input);
  if (!member) return [];
  const isBegun = member.volume?.id === input.cluster.status?.storage?.moving;
  // A full store (database) refuses all writes, and its volumes may be of a class that cannot grow.
  // That move does not wait for a maintenance window.
  const isLarger =
    bytesOf(volumeGrowth(input.cluster, input.state).size) >
    bytesOf(member.volume?.sizeRequest ?? '0');
  const isUrgent =
    isLarger && member.volume?.refusedSize !== undefined && isOutOfSpace(input.state);
  const window = isBegun || isUrgent ? undefined : windowWait(input);
  const { className: storageClassName, sizeRequest: volumeSizeRequest } = member.volume ?? {};
  const storageSpec = { storageClassName, volumeSizeRequest };
  const withdrawal = withdrawalRemedy(input, 'set spec.storageSpec back', { storageSpec });
  return [
    replaceMember(input, member, { kind: 'Move', cause: 'Storage', isBegun, window, withdrawal }),
  ];
});

/**
 * A deleted claim lasts as long as its pod, so its member serves until the member that replaces it
 * votes.
 */
export const leaveDeletedClaims = requester({ needs: ['quorum'] }, (input) =>
  ownMembers(input.state)
    .filter(isOnTerminatingClaim)
    .toReversed()
    .map((member) => replaceMember(input, member, { kind: 'Replace', cause: 'ClaimDeleted' })),
);

/**
 * Refuses volumes that are too small. A learner needs room for two copies of the store, and one
 * member at its quota would stop all writes.
 */
function shortageOf(input: PlanInput): Decision | undefined {
  const { cluster, state, settings } = input;
  const { size } = volumeGrowth(cluster, state);
  const volumeSizeRequest = neededSize(input, bytesOf(size));
  if (volumeSizeRequest === undefined) return undefined;
  const message = `the members stay on their volumes: ${size} is too small for the data`;
  return withRemedies(fail('VolumeTooSmall', message), {
    action: 'Raise spec.storageSpec.volumeSizeRequest',
    command: settings.advice.patch(cluster, { storageSpec: { volumeSizeRequest } }),
  });
}

export const refuseMove = phaseRequester(
  { kind: 'Move', cause: 'Storage', rank: 'Last', phase: 'Waiting' },
  { order: 'Last', needs: ['quorum', 'disks'] },
  (input) => (dueMembers(input).length > 0 && shortageOf(input)) || proceed,
);

export const volumeMoves: Reporter = (input, outcome, soFar) => {
  const { cluster, state } = input;
  if (isInMemory(cluster)) return {};
  const { storageClassName, volumeSizeRequest } = cluster.spec.storageSpec;
  const before = cluster.status?.storage?.moving;
  const next = leavingMember(input);
  const member = hasBegun(soFar, 'Move', 'Storage', next) ? next : undefined;
  // Without a quorum no member is listed, and a move is only interrupted.
  const moving = hasQuorum(state) ? member?.volume?.id : before;
  const { length } = dueMembers(input);
  const wait = length > 0 && member === undefined && windowWait(input);
  const message = `a member on a new volume replaces ${member?.name}; ${length - 1} more to move`;
  return {
    ...(wait && waitingReport(outcome, `the move to new volumes waits for ${wait}`)),
    status: { storage: { storageClassName, volumeSizeRequest, ...markedVolumes(input), moving } },
    events:
      moving !== undefined && moving !== before ? [event('Normal', 'MovingMember', message)] : [],
  };
};
