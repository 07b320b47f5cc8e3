/**
 * Remedies: the commands that the status suggests to the user when a change to the members (an
 * operation) fails or misses its deadline.
 */

import { formatRemedy, type Remedy, type Suggestion } from '../../api/cluster/remedies.ts';
import { restoreRequest } from '../../api/cluster/restore.ts';
import {
  type Cause,
  conditionIn,
  joinSentences,
  remediesFor,
  withRemedies,
} from '../../api/conditions.ts';
import { activeRestore, isOfRestoredCluster } from '../active-restore.ts';
import { reconcileLimits } from '../limits.ts';
import { lossOfAllData } from '../lost-data.ts';
import { unhealthyReason } from '../member-reason.ts';
import { nodeDeletionRemedy, nodeRemedy } from '../node-problem.ts';
import {
  awaitsRestart,
  exitsAsRemoved,
  isCrashLooping,
  isDiskFull,
  isOutOfMemory,
  isStuckTerminating,
  mayHaveServed,
} from '../pod-state.ts';
import { cordonKey, matches } from '../scheduling.ts';
import { hasQuorum, isHealthy, isLost, type MemberState, type Verdict } from '../state.ts';
import { describeOutcome, type PlanInput, type StepInput } from '../step.ts';
import { isGrowing } from '../template/volume-growth.ts';
import { isDown } from '../verdict.ts';
import { listedVoters } from '../voting-status.ts';
import { mayRemove } from './gate.ts';
import type { OperationRequest } from './request.ts';

/**
 * The annotation names a member by its ID. No new member gets that ID, so an annotation that is
 * left behind does nothing.
 */
export const replaceAnnotation = 'etcd-ts.dev/replace-member';

/** What to change, and a patch for the spec if changing one field is enough. */
type Correction = readonly [what: string, spec?: object];

export const otherImagePatch = { image: 'IMAGE', version: null, imageRegistry: null };
export const largerVolumesPatch = { storageSpec: { volumeSizeRequest: 'SIZE' } };

/** The corrections for those causes that replacing the member would not cure. */
const corrections: Partial<Record<NonNullable<Verdict['cause']>, Correction>> = {
  Image: ['correct the pull secrets in spec.podTemplate, or spec.image', otherImagePatch],
  Memory: [
    'raise spec.podTemplate.spec.resources.limits.memory',
    { podTemplate: { spec: { resources: { limits: { memory: 'SIZE' } } } } },
  ],
  Admission: ['raise the quota, or make spec.podTemplate meet the policy'],
  Scheduling: ['add a node that fits, or correct spec.podTemplate'],
  Pod: ['create what its pod lacks, or correct spec.podTemplate'],
  Volume: ['correct the class or the size in spec.storageSpec'],
};

/** Suggests the patch of the spec that cancels a request. */
export function withdrawalRemedy(
  { cluster, settings }: Pick<StepInput, 'cluster' | 'settings'>,
  how: string,
  spec: object,
): Suggestion {
  return { action: `To withdraw it, ${how}`, command: settings.advice.patch(cluster, spec) };
}

/**
 * Returns the remedies for the cause of the condition Stalled. A cause without its own remedies
 * means that the spec, or an object made from the spec, was refused.
 */
export function remediesOf(
  { cluster, settings }: Pick<StepInput, 'cluster' | 'settings'>,
  stall: Cause,
): readonly Remedy[] {
  const action = 'Remove the cause, or change the spec';
  return stall.remedies ?? remediesFor(stall, { action, command: settings.advice.edit(cluster) });
}

/**
 * Extends a stall's message: an in-place restore has stopped the old members. Adds how to undo the
 * restore, if that is still possible.
 */
export function withRestoreOutage(input: PlanInput, stall: Cause): Cause | undefined {
  const { cluster, observed, state } = input;
  const restore = activeRestore(cluster);
  if (restore === undefined || state.hasFormed) return undefined;
  if (!observed.workloads.every(({ bootstrap }) => isOfRestoredCluster(cluster, bootstrap)))
    return undefined;
  const message = `no member serves, because the restore has stopped the old ones: ${stall.message}`;
  const mayGoBack =
    observed.replacedVolumes?.some(({ clusterId }) => clusterId === restore.replaces) &&
    !cluster.status?.restoring?.mayHaveServed &&
    !observed.pods.some(mayHaveServed);
  const { field, withdrawn } = restoreRequest(restore);
  const how = `remove ${field}, and the old cluster resumes with its own data`;
  const back = mayGoBack ? [withdrawalRemedy(input, how, withdrawn)] : [];
  const onward = {
    action: 'To continue, remove the cause or change the spec. Each member needs one new volume',
    command: input.settings.advice.edit(cluster),
  };
  const isRefusal = stall.reason !== 'DeadlineExceeded' && stall.remedies === undefined;
  const told = withRemedies(
    { reason: stall.reason, message },
    ...(isRefusal ? [onward] : []),
    ...back,
  );
  return { ...told, remedies: [...(stall.remedies ?? []), ...(told.remedies ?? [])] };
}

/** Returns no remedy before the deadline, and at least one after it. */
export function overdueRemedies(
  input: PlanInput,
  request: OperationRequest & { readonly deadlineMs: number },
): readonly Remedy[] {
  const { state, nowMs } = input;
  const { withdrawal, remedy, outcome, deadlineMs, kind } = request;
  if (nowMs < deadlineMs || outcome.then === 'fail') return [];
  const lost = lossOfAllData(input);
  if (lost?.remedies) return lost.remedies;
  const ofMembers = state.members.flatMap((member) => memberRemedies(input, member));
  const own = [remedy, withdrawal].filter((suggestion) => suggestion !== undefined);
  if (ofMembers.length + own.length === 0) own.push(lastResort(input));
  const message = `${kind} is overdue: ${describeOutcome(outcome)}`;
  return [...ofMembers, ...remediesFor({ reason: 'DeadlineExceeded', message }, ...own)];
}

function lastResort({ cluster, state, settings: { advice } }: PlanInput): Suggestion {
  // While an existing etcd is being taken over, a restore needs more steps, which features/takeover
  // suggests.
  if (!state.hasFormed || hasQuorum(state) || state.members.some(({ old }) => old))
    return {
      action: 'The operator keeps trying, and its events say what fails',
      command: advice.describe(cluster, `etcdcluster/${cluster.metadata.name}`),
    };
  // If nothing is left of a voter, only the members' own list shows whether it was lost or removed.
  const needsList =
    state.membership.isGuessed && listedVoters(state, cluster).some(({ member }) => !member);
  const port = needsList ? ' and the operator reach their peer port' : '';
  return {
    action: `Let the members reach each other${port}, or restore a backup with spec.restore`,
    command: advice.describe(cluster, 'networkpolicy'),
  };
}

/**
 * Returns the remedies that are shown even before the deadline. Waiting does not help a member that
 * lacks memory or disk space, a node may have been drained for good, and an outage costs too much
 * to wait. Two cases do wait for the deadline: a member of an etcd that is being taken over, which
 * can only be abandoned, and a crash or hang that the missing quorum may have caused.
 */
export function urgentRemedies(input: PlanInput): readonly Remedy[] {
  const { state } = input;
  if (lossOfAllData(input) !== undefined) return [];
  const isOut = state.hasFormed && !hasQuorum(state) && !state.isElecting;
  return state.members
    .filter(({ verdict, old }) => verdict.state === 'Down' && !old)
    .filter(({ verdict: { cause } }) => cause !== 'Crash' && cause !== 'Hang')
    .flatMap((member) => memberRemedies(input, member))
    .filter(({ cause }) => isOut || ['Memory', 'VolumeFull', 'NodeCordoned'].includes(cause));
}

export const cannotRunReason = 'MemberCannotRun';

/**
 * Names the members that have the wanted template (image, options and pod settings), but cannot run
 * until a person changes the spec. They keep running out of memory or disk space, or the name of
 * their image is invalid.
 */
export function persistentFailure(input: PlanInput): Cause | undefined {
  const remedies = input.state.members.flatMap((member) => {
    const cause = lastingCauseOf(input, member);
    const verdict = { ...member.verdict, state: 'Down', cause } as const;
    return cause === undefined ? [] : memberRemedies(input, { ...member, verdict });
  });
  if (remedies.length === 0) return undefined;
  const problems = [...new Set(remedies.map(({ problem }) => problem))].join('; ');
  return {
    reason: cannotRunReason,
    message: joinSentences(problems, ...remedies.map(formatRemedy)),
    remedies,
  };
}

function lastingCauseOf({ cluster, nowMs }: PlanInput, member: MemberState): Verdict['cause'] {
  const { pod, workload, volume, report, isUpdated } = member;
  if (!pod || !workload || report || isLost(member) || !isUpdated) return undefined;
  if (pod.isBeingDeleted || awaitsRestart(pod, workload)) return undefined;
  const { container } = pod;
  if (container.state === 'waiting' && container.reason === 'InvalidImageName') return 'Image';
  // A failure that was already reported stays reported while the process restarts.
  const wasReported =
    conditionIn(cluster.status, 'Stalled')?.reason === cannotRunReason &&
    cluster.status?.remedies?.some((remedy) => remedy.member === member.name);
  if (!wasReported && !isCrashLooping(pod, nowMs)) return undefined;
  if (isOutOfMemory(pod)) return 'Memory';
  return isDiskFull(pod) && !(volume && isGrowing(volume)) ? 'Volume' : undefined;
}

/** Attributes each suggestion to the member's current problem. */
export function forMember(
  member: MemberState,
  ...suggestions: readonly Suggestion[]
): readonly Remedy[] {
  const { name, verdict } = member;
  const trouble = {
    reason: verdict.cause ?? verdict.state,
    message: `${name}: ${unhealthyReason(member)}`,
  };
  return remediesFor(trouble, ...suggestions).map((remedy) => ({ ...remedy, member: name }));
}

export function unfenceRemedy({ cluster, settings }: PlanInput, name: string): Remedy {
  const fencedMembers = cluster.spec.fencedMembers?.filter((other) => other !== name) ?? [];
  return {
    cause: 'Fenced',
    member: name,
    problem: `${name}: is fenced`,
    action: `To start ${name}, remove it from spec.fencedMembers`,
    command: settings.advice.patch(cluster, { fencedMembers }),
  };
}

export function retainVolumeRemedy(
  { cluster, settings }: PlanInput,
  volume: string,
  action: string,
): Suggestion {
  return {
    action,
    object: `pvc/${volume}`,
    command: settings.advice.retainVolume(cluster, volume),
  };
}

function memberRemedies(input: PlanInput, member: MemberState): readonly Remedy[] {
  const { name, isRemoved } = member;
  if (isHealthy(member) || isRemoved) return [];
  if (input.cluster.status?.fencedMembers?.includes(name)) return [unfenceRemedy(input, name)];
  return isLost(member) ? [] : forMember(member, ...suggestionsFor(input, member));
}

function suggestionsFor(input: PlanInput, member: MemberState): readonly Suggestion[] {
  const { cluster, settings, state, nowMs } = input;
  const { name, old, report, verdict } = member;
  const isUnreached = verdict.cause === 'Network';
  // If the operator is cut off from all members, it has no evidence against any of them.
  if (old && !(isUnreached && state.isUnseen)) {
    // Without a quorum, an old member that answers is a survivor, and must not be abandoned.
    if (hasQuorum(state) ? !mayRemove(input, member) : report) return [];
    // One missed answer is no reason to give a member up.
    if (isUnreached && nowMs - verdict.sinceMs < reconcileLimits.downMsMin) return [];
    const repair = isUnreached ? 'let the operator reach it' : 'repair its pod';
    return [
      retainVolumeRemedy(input, old.volumeName, `For ${name}, ${repair}, or abandon the member`),
    ];
  }
  if (isUnreached) {
    const action = `For ${name}, let the operator reach its client port`;
    return [{ action, command: settings.advice.describe(cluster, 'networkpolicy') }];
  }
  return member.identity ? ownSuggestions(input, member) : [];
}

function ownSuggestions(input: PlanInput, member: MemberState): readonly Suggestion[] {
  const { cluster, settings, state, nowMs } = input;
  const { name, pod, report } = member;
  const { cause } = member.verdict;
  const edit = (what: string, spec?: object) => ({
    action: `For ${name}, ${what}`,
    command: spec ? settings.advice.patch(cluster, spec) : settings.advice.edit(cluster),
  });
  if (pod && exitsAsRemoved(pod, nowMs)) return [];
  if (cause === 'Volume' && pod && isDiskFull(pod))
    return [
      {
        ...edit('raise spec.storageSpec.volumeSizeRequest', largerVolumesPatch),
        cause: 'VolumeFull',
      },
    ];
  const uncordon = cause === 'Scheduling' && uncordoning(input, member);
  if (uncordon) {
    const { cause, problem } = uncordon;
    return [uncordon, ...replacing(input, member).map((other) => ({ ...other, cause, problem }))];
  }
  const correction = cause && corrections[cause];
  if (correction !== undefined) return [edit(...correction)];
  if (report?.isLoading) {
    const spec = { updateStrategy: { progressDeadline: 'DURATION' } };
    return [edit('allow it more time with spec.updateStrategy.progressDeadline', spec)];
  }
  // A new member cures a crash only if the template is known to work on another member.
  const isProven = state.members.some((one) => one.isUpdated && isHealthy(one));
  const replacement =
    isProven || cause === undefined || cause === 'Node' ? replacing(input, member) : [];
  if (replacement.length > 0) return replacement;
  if (cause === 'Node') return [nodeRemedy(input, member) ?? []].flat();
  if (cause !== undefined)
    return [
      edit(
        `correct spec.image or spec.etcdOptions${hasQuorum(state) ? '' : ', or set spec.restore'}`,
      ),
    ];
  // Without the right to read Nodes, the only sign of a dead node is a pod that never ends.
  return pod?.nodeName && isStuckTerminating(pod, nowMs)
    ? [nodeDeletionRemedy({ name: pod.nodeName })]
    : [];
}

/** Suggests replacing the member, but only if the operator would carry the replacement out. */
function replacing(input: PlanInput, member: MemberState): readonly Suggestion[] {
  const { name, listed } = member;
  if (listed === undefined || !isDown(input, member) || !mayRemove(input, member)) return [];
  const command = input.settings.advice.annotate(
    input.cluster,
    replaceAnnotation,
    listed.id.toString(16),
  );
  return [{ action: `For ${name}, ask for a new member`, command }];
}

/**
 * Suggests uncordoning a node, if all nodes that reach the volume are cordoned, as after a drain.
 */
function uncordoning({ observed }: PlanInput, { name, volume }: MemberState): Remedy | undefined {
  const terms = observed.volumeAffinities?.get(volume?.id ?? '');
  if (terms?.length === 0) return undefined;
  // Without the right to read the PersistentVolume, only the node for which the volume was
  // provisioned is known.
  const near = [...(observed.nodes?.values() ?? [])].filter(
    (node) =>
      node.silentSinceMs === undefined &&
      (terms ? matches(node, terms) : node.name === volume?.selectedNode),
  );
  const [node] = near;
  const areCordoned = near.every(({ taints }) => taints.some(({ key }) => key === cordonKey));
  if (node === undefined || !areCordoned) return undefined;
  return {
    cause: 'NodeCordoned',
    problem: `${name}: only cordoned nodes reach its volume ${volume?.name}`,
    object: `node/${node.name}`,
    action: `The volume of ${name} needs node ${node.name}, which is cordoned. If the node stays`,
    command: `kubectl uncordon ${node.name}`,
  };
}
