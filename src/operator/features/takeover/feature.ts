/**
 * The takeover: `spec.bootstrap.adopt` migrates an etcd that another StatefulSet runs to the
 * operator, without an outage. That StatefulSet's members are the old members. The operator adds
 * new members, and then removes the old members one by one.
 */

import type { Phase, Source } from '../../api/cluster/takeover.ts';
import { warn } from '../../api/cluster/warnings.ts';
import { type BareCondition, type Cause, isoSeconds, withRemedies } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import { event } from '../../core/action.ts';
import { writeBlockingAlarm } from '../../core/alarms.ts';
import { isPlanning } from '../../core/lifecycle.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { MemberView } from '../../core/observed.ts';
import { healthyCount } from '../../core/operations/gate.ts';
import { replaceMember } from '../../core/operations/replace-member.ts';
import { phaseRequester, requested, requester } from '../../core/operations/request.ts';
import {
  firstBy,
  haltReasonOf,
  hasQuorum,
  isHealthy,
  isMoving,
  isServing,
  type MemberState,
  ownMembers,
  voters,
} from '../../core/state.ts';
import {
  blockedBy,
  fail,
  meetsPreconditions,
  type PlanInput,
  proceed,
  type Report,
  type Reporter,
  type StepInput,
  type StepOutcome,
  waitFor,
} from '../../core/step.ts';
import type { Feature } from '../../feature.ts';
import { ports } from '../../resources/names.ts';
import { isTerminalPhase, takeoverOf } from './inherited-spec.ts';
import { planMove, restartVoter, takeoverStep } from './moves.ts';
import { holdVersionOption, isOldName } from './names.ts';
import { oldMembersOf, withClaims } from './old-members.ts';
import { objectChanges, removeUsedLabels } from './old-objects.ts';
import { planOf } from './plan.ts';
import { nextPhase, ownerConflict, progressOf } from './progress.ts';
import { rescueReport } from './rescue.ts';
import { crowdedNodes, failedJoin, ownerWarnings, withdrawalOf } from './warnings.ts';
import { adoptPatchCommand, whatNext } from './what-next.ts';

const report: Reporter = (input, outcome, soFar) =>
  isPlanning(input.cluster) ? reportPlan(input, outcome) : reportProgress(input, outcome, soFar);

/**
 * Shows the plan and, once it is confirmed, reconciles the old StatefulSet, its Services and the
 * other objects that old-objects.ts lists.
 */
function reconcileOldObjects(input: PlanInput): StepOutcome {
  const { cluster } = input;
  const standstill = haltReasonOf(cluster);
  if (isPlanning(cluster) && !standstill) return awaitConfirmation(input);
  if (standstill === 'Paused') return proceed;
  const outcome = planOldObjects(input);
  const isGivenBack = input.state.takeover === 'GivenBack' && !standstill;
  if (outcome.then !== 'continue' || !isGivenBack) return outcome;
  const left = unfinished(input, fail);
  const message = `StatefulSet ${takeoverOf(cluster)?.source?.name} runs the cluster`;
  return left.then === 'continue'
    ? waitFor('GivenBack', message, reconcileLimits.pausedWaitMs)
    : left;
}

function planOldObjects(input: PlanInput): StepOutcome {
  const progress = progressOf(input);
  if (progress === undefined) return awaitAnchor(input);
  // The label `retained` on an old claim asks for its member's removal. Labels that have done that
  // are removed before the phase changes, because a new phase drops the record of the removal.
  const [spent] = removeUsedLabels(progress).map((one) => takeoverStep(progress, one));
  if (spent?.then === 'act') return spent;
  const phase = nextPhase(progress);
  if (phase !== progress.phase) return recording(progress.reason, `the takeover is now ${phase}`);
  // A change that keeps failing is skipped here, so that it holds no repair up. `moveMembers`
  // reports it instead.
  const outcomes = objectChanges(progress).map((one) => takeoverStep(progress, one));
  return outcomes.find(({ then }) => then === 'act') ?? awaitAnchor(input);
}

/**
 * Waits for the next reconcile pass, in which the status that is about to be written takes effect.
 */
function recording(reason: Reason, message: string): StepOutcome {
  return waitFor(reason, message, reconcileLimits.recordWaitMs);
}

/**
 * Nothing is created for the first new member until the anchor exists. The anchor is an empty
 * ConfigMap that is a second owner of the cluster's objects (safeguards.ts).
 */
function awaitAnchor(input: PlanInput): StepOutcome {
  const { phase, anchorUID } = takeoverOf(input.cluster) ?? {};
  if (phase !== 'Joining' || anchorUID || input.observed.workloads.length > 0) return proceed;
  const cause = unfinished(input, fail);
  return cause.then === 'continue' ? recording('TakingOver', 'the plan is confirmed') : cause;
}

/** No member moves while an object that protects the move is missing. */
export const moveMembers = requester({ order: 'Leaving', needs: ['moving'] }, (input) => {
  const { takeover: phase } = input.state;
  const progress = progressOf(input);
  const isBack = phase === 'GivingBack' || phase === 'Leaving';
  const subject = { kind: 'Takeover', cause: isBack ? 'GiveBack' : 'Confirmed' } as const;
  if (!meetsPreconditions(input, 'quorum', 'login')) {
    const restart = progress && meetsPreconditions(input, 'noQuorum') && restartVoter(progress);
    return restart ? [{ ...subject, ...restart }] : [];
  }
  if (!progress || objectChanges(progress).length > 0)
    return requested({ ...subject, phase: 'Waiting' }, unfinished(input));
  return [{ ...subject, withdrawal: withdrawalOf(progress), ...planMove(progress) }];
});

const awaitTakeover = phaseRequester(
  { kind: 'Takeover', cause: 'OldObjects', rank: 'Last', phase: 'Waiting' },
  { order: 'Last' },
  unfinished,
);

/**
 * Replaces the members of a small cluster once the takeover is finished. The members then need
 * other flags, without those that pin the cluster version and admit the old members' certificates.
 * A cluster of fewer than three members cannot tolerate a restart.
 */
const releaseClusterVersion = requester(
  { order: 'Leaving', needs: ['takenOver', 'quorum'] },
  (input) => {
    const { cluster, state } = input;
    const { size, fencedMembers } = cluster.spec;
    if (size >= 3 || fencedMembers?.length) return [];
    if (state.template.etcdOptions.includes(holdVersionOption)) return [];
    const isClosing = cluster.spec.tls?.peer?.isDefault && state.tls.stages?.peer === 'tls';
    const isDue = ({ workload }: MemberState) =>
      workload?.template?.etcdOptions.includes(holdVersionOption) ||
      (isClosing && workload?.tls?.peer === 'both');
    return ownMembers(state)
      .filter((one) => isServing(one) && isDue(one))
      .map((member) =>
        replaceMember(input, member, { kind: 'Replace', cause: 'TakeoverFinished' }),
      );
  },
);

/**
 * Reports what is wrong or left to do, if no step can do it. `unread` builds the outcome for old
 * objects that cannot be read. The feature's `hold` function passes `fail` there, because a wait in
 * a hold has no deadline.
 */
function unfinished(
  input: PlanInput,
  unread: (reason: Reason, message: string) => StepOutcome = blockedBy,
): StepOutcome {
  const problem = input.observed.takeover?.problem;
  if (problem !== undefined) return unread('TakingOver', problem);
  const progress = progressOf(input);
  if (progress === undefined) return proceed;
  const { cluster, phase, source, set } = progress;
  const [failed] = objectChanges(progress);
  if (failed !== undefined) return takeoverStep(progress, failed);
  if (phase === 'GivenBack') return proceed;
  const conflict = ownerConflict(progress);
  if (conflict !== undefined) return conflict;
  const { giveBack, finish } = cluster.spec.bootstrap?.adopt ?? {};
  const old = `StatefulSet ${source.name}`;
  if (giveBack && !set)
    return withRemedies(fail('TakeoverRefused', `${old} is deleted, so a rollback is impossible`), {
      action: 'To continue, remove giveBack',
      command: adoptPatchCommand(cluster, { giveBack: null }),
    });
  if (finish && set)
    return withRemedies(fail('TakeoverRefused', `finish waits until ${old} is deleted`), {
      action: 'Follow status.takeover.whatNext, or remove finish',
      command: adoptPatchCommand(cluster, { finish: null }),
    });
  return proceed;
}

function awaitConfirmation(input: PlanInput): StepOutcome {
  const { source, obstacles, clusterID: confirm } = planOf(input);
  if (source !== undefined) return recording('TakingOver', 'the plan is confirmed');
  const { cluster, observed, settings } = input;
  // The manifest of a finished takeover is applied again, as after a deleted namespace.
  const isRepeated = cluster.spec.bootstrap?.adopt?.finish && !observed.takeover?.statefulSet;
  if (isRepeated && obstacles.length > 0) {
    const action =
      'If this takeover was finished before, remove spec.bootstrap from the manifest. The operator then ' +
      'looks for the volumes of its own members, and starts empty only if there are none';
    const command = settings.advice.patch(cluster, { bootstrap: null });
    return withRemedies(fail('TakeoverRefused', obstacles.join('; ')), { action, command });
  }
  if (obstacles.length > 0) return fail('TakeoverRefused', obstacles.join('; '));
  const wait = waitFor(
    'AwaitingConfirmation',
    'status.takeover has the plan',
    reconcileLimits.stableWaitMs,
  );
  return withRemedies(wait, {
    action: 'To begin',
    command: adoptPatchCommand(input.cluster, { confirm }),
  });
}

function prepare(given: StepInput): StepInput {
  const input = whileMoving(given);
  const seen = input.observed.takeover;
  const { source = seen?.survey?.source, phase } = takeoverOf(input.cluster) ?? {};
  if (!source || !seen || seen.problem || !(seen.survey ?? isMoving(phase))) return input;
  const oldMembers = oldMembersOf(input, source, seen);
  return { ...input, observed: { ...input.observed, oldMembers } };
}

function whileMoving(input: StepInput): StepInput {
  const { cluster, observed } = input;
  const { source, phase } = takeoverOf(cluster) ?? {};
  if (source === undefined || cluster.status === undefined || !isMoving(phase)) return input;
  // An old pod on an emptied volume bootstraps a cluster with the same id, but without our members.
  const views = observed.views.map((view): MemberView => {
    if (view.kind !== 'reported' || !isOldName(source, view.memberName)) return view;
    const isOther = view.report.memberList?.isConfirmed && view.report.raftIndex < source.raftIndex;
    return isOther
      ? { kind: 'foreign', memberName: view.memberName, reason: 'has bootstrapped another cluster' }
      : view;
  });
  // The first new member starts with the ports as the old members have them.
  const stage = (isSecured: unknown) => (isSecured ? 'tls' : 'plain');
  const { peer, client } = source.tls;
  const tlsStages =
    (peer ?? client) &&
    ({ uid: cluster.metadata.uid, peer: stage(peer), client: stage(client) } as const);
  return {
    ...input,
    cluster: { ...cluster, status: { ...cluster.status, tlsStages } },
    observed: { ...observed, views },
  };
}

/**
 * The cluster id is recorded with the confirmed plan. From then on no member can bootstrap a new
 * cluster.
 */
function reportPlan(input: PlanInput, outcome: StepOutcome): Report {
  const { cluster, nowMs } = input;
  const { source, ...plan } = planOf(input);
  const isConfirmed = source !== undefined && !haltReasonOf(cluster);
  const since = (isConfirmed ? undefined : takeoverOf(cluster)?.since) ?? isoSeconds(nowMs);
  const next =
    plan.obstacles.length === 0 ? [adoptPatchCommand(cluster, { confirm: plan.clusterID })] : [];
  const cause: Cause = 'message' in outcome ? outcome : { reason: 'TakingOver', message: '' };
  return {
    status: {
      ...(!haltReasonOf(cluster) && { phase: 'Creating' }),
      ...oldReadiness(input),
      clusterID: isConfirmed ? plan.clusterID : '',
      takeover: isConfirmed
        ? { ...plan, since, source, carriedSpec: undefined, phase: 'Joining', whatNext: [] }
        : { ...plan, since, phase: 'Planned', whatNext: next },
    },
    conditions: withoutMembers(cause),
  };
}

/**
 * `ready` counts the old members until a new member is ready, and again while the new members
 * leave.
 */
function oldReadiness({ state }: PlanInput) {
  const old = state.members.filter((one) => one.old);
  const isOurs =
    state.takeover !== 'Leaving' && voters(state).some((one) => one.identity && isHealthy(one));
  return old.length > 0 && !isOurs && { ready: `${healthyCount(old)}/${old.length}` };
}

/** Whether the only unhealthy voter is the old member that the takeover is stopping or starting. */
function isPlannedStop({ state, nowMs }: PlanInput, { operation }: EtcdClusterStatus): boolean {
  const [ill, other] = voters(state).filter((one) => !isHealthy(one));
  if (!ill?.old || other || ill.verdict.cause || !hasQuorum(state) || writeBlockingAlarm(state))
    return false;
  const isMoved = operation?.cause === 'GiveBack' || operation?.phase !== 'Verifying';
  return (
    operation?.kind === 'Takeover' &&
    operation.member === ill.name &&
    isMoved &&
    nowMs < Date.parse(operation.deadline ?? '')
  );
}

function withoutMembers({ reason, message }: Cause): readonly BareCondition[] {
  return [
    { type: 'Available', status: 'False', reason, message },
    { type: 'Degraded', status: 'Unknown', reason, message },
  ];
}

/**
 * Returns the template (image, options and pod settings) that the members run, to be recorded as
 * the first `lastGoodTemplate`. The spec is not used: if it was changed while members moved, it has
 * never run, and its rollout needs something to roll back to.
 */
function runningTemplate({ state }: PlanInput): EtcdClusterStatus['lastGoodTemplate'] {
  const { template, templateHash: hash = '' } = state.leader?.workload ?? {};
  return template && { hash, image: template.image, template: JSON.stringify(template) };
}

/**
 * Backups read from the old members until ours serve. After a lost quorum they read from the best
 * old survivor.
 */
function oldEndpoint(
  { cluster, state }: PlanInput,
  { headless, tls }: Source,
  phase: Phase,
): string | undefined {
  const living = hasQuorum(state)
    ? []
    : state.members.filter(({ report }) => report?.leader === 0n);
  const best = firstBy(living, ({ report }) => report?.raftIndex ?? 0);
  if (phase !== 'Joining' && !best?.old) return undefined;
  const pod = best?.old ? `${best.name}.` : '';
  const host =
    tls.client?.serverName.replace(/^[^.]+-0\./, (first) => pod || first) ??
    `${pod}${headless}.${cluster.metadata.namespace}.svc`;
  return `${tls.client ? 'https' : 'http'}://${host}:${ports.client}`;
}

function reportProgress(input: PlanInput, outcome: StepOutcome, soFar: EtcdClusterStatus): Report {
  const { cluster, nowMs } = input;
  const before = takeoverOf(cluster);
  const source = before?.source;
  if (before === undefined || source === undefined) return {};
  const progress = progressOf(input);
  const phase = progress ? nextPhase(progress) : before.phase;
  const since = phase === before.phase ? before.since : isoSeconds(nowMs);
  const client = oldEndpoint(input, source, phase);
  const isBeyondRecovery = soFar.phase === 'QuorumLost' && !soFar.recovery?.quorumLoss;
  const rescue =
    isBeyondRecovery && !isTerminalPhase(phase) ? rescueReport(input, source, soFar) : {};
  const anchorUID = progress ? progress.seen.anchor?.metadata?.uid : before.anchorUID;
  return {
    status: {
      takeover: {
        ...before,
        source: progress ? withClaims(progress) : source,
        phase,
        since,
        anchorUID: isTerminalPhase(phase) ? undefined : anchorUID,
        whatNext: whatNext(cluster, phase, source, isBeyondRecovery),
      },
      ...oldReadiness(input),
      ...(outcome.then !== 'fail' && isPlannedStop(input, soFar) && { phase: 'Progressing' }),
      ...(phase === 'Held' && {
        lastGoodTemplate: soFar.lastGoodTemplate ?? runningTemplate(input),
      }),
      ...(client && { endpoints: { ...soFar.endpoints, client } }),
      ...(phase === 'GivenBack' && { phase: 'Paused', members: [] }),
    },
    conditions:
      phase === 'GivenBack'
        ? withoutMembers({ reason: phase, message: `StatefulSet ${source.name} runs the cluster` })
        : (rescue.conditions ?? []),
    remedies: rescue.remedies ?? [],
    warnings: progress
      ? [
          ...warn('TakeoverAtRisk', ...crowdedNodes(progress)),
          ...warn('TakeoverDisturbed', ...ownerWarnings(progress)),
        ]
      : [],
    events:
      phase === before.phase
        ? []
        : [event('Normal', 'TakeoverPhase', `the takeover is now ${phase}`)],
  };
}

export const takeover: Feature = {
  prepare,
  hold: reconcileOldObjects,
  requests: [moveMembers, releaseClusterVersion, awaitTakeover],
  blocker: { order: 'First', plan: failedJoin },
  reports: [report],
};
