import { bytesOf } from '../../api/quantity.ts';
import { event } from '../../core/action.ts';
import {
  firstBy,
  hasQuorum,
  isInMemory,
  type MemberState,
  ownMembers,
  standstillOf,
} from '../../core/state.ts';
import {
  fail,
  type PlanInput,
  proceed,
  type Report,
  type StepOutcome,
  step,
} from '../../core/step.ts';
import { waitingReport, windowWait } from '../maintenance/windows.ts';
import { isUnderWay } from '../upgrades/held-spec.ts';
import type { ObservedVolume } from './observed.ts';
import { twoCopiesShare } from './store-quota.ts';
import { volumeGrowth } from './volume-growth.ts';
import { usedShareMax } from './volume-quota.ts';

/**
 * A claim can neither change its class nor shrink, so its member is exchanged for a new one. Only a
 * change of the manifest marks volumes. Those that differed before, as after an upgrade of the
 * operator or a restore, stay; and a webhook that alters every new claim causes no endless moves.
 */
function markedVolumes({ cluster, state }: PlanInput) {
  const { storageClassName, volumeSizeRequest, autoGrow } = cluster.spec.storageSpec;
  const before = cluster.status?.storage;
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

/** The member that is being moved, or should be now: followers first, and only in a calm cluster. */
export function leavingMember(input: PlanInput): MemberState | undefined {
  const { cluster, state } = input;
  const due = dueMembers(input);
  if (due.length === 0 || shortageOf(input) !== undefined) return undefined;
  const begun = due.find(({ volume }) => volume?.id === cluster.status?.storage?.moving);
  if (begun !== undefined) return begun;
  const own = ownMembers(state);
  const isCalm = own.every((one) => one.health.isHealthy && one.isUpdated && !one.isLearner);
  if (!isCalm || own.length !== cluster.spec.size || isUnderWay(cluster.status?.update))
    return undefined;
  if (cluster.spec.hibernate || standstillOf(cluster) || windowWait(input)) return undefined;
  return firstBy(due, ({ isLeader }) => Number(!isLeader));
}

/** A learner needs room for two copies, and one member at its quota would stop all writes. */
function shortageOf({ cluster, state }: PlanInput): string | undefined {
  const { size } = volumeGrowth(cluster, state);
  const dataBytes = Math.max(0, ...state.members.map(({ report }) => report?.dbSizeInUse ?? 0));
  const neededBytes = dataBytes / twoCopiesShare / usedShareMax;
  if (neededBytes <= bytesOf(size)) return undefined;
  // Rounded to a power of two, so that the message does not change with every write.
  const enough = `${2 ** Math.ceil(Math.log2(Math.max(1, neededBytes / 1_024 ** 2)))}Mi`;
  return `the members stay on their volumes: ${size} is too small for the data; raise spec.storageSpec.volumeSizeRequest (${enough} is enough)`;
}

export const refuseMove = step({ needs: ['quorum', 'disks'] }, (input) => {
  const shortage = dueMembers(input).length > 0 && shortageOf(input);
  return shortage ? fail('VolumeTooSmall', shortage) : proceed;
});

export function moveReport(input: PlanInput, outcome: StepOutcome): Report {
  const { cluster, state } = input;
  if (isInMemory(cluster)) return {};
  const { storageClassName, volumeSizeRequest } = cluster.spec.storageSpec;
  const before = cluster.status?.storage?.moving;
  const member = leavingMember(input);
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
}
