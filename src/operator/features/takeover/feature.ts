import { type Cause, isoSeconds, type Verdict } from '../../api/conditions.ts';
import type { EtcdClusterStatus } from '../../api/etcd-cluster.ts';
import { event } from '../../core/action.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { MemberView } from '../../core/observed.ts';
import {
  type Feature,
  fail,
  type PlanInput,
  proceed,
  type Report,
  type StepInput,
  type StepOutcome,
  step,
  waitFor,
} from '../../core/step.ts';
import { ports } from '../../resources/names.ts';
import { isMoving, isPlanning, takeoverOf } from './carried-spec.ts';
import { doing, planMove, reasonOf } from './moves.ts';
import { isOldName } from './names.ts';
import { objectChanges } from './old-objects.ts';
import { planOf } from './plan.ts';
import { isDeleted, nextPhase, ownerStrike, progressOf } from './progress.ts';
import { setting, whatNext } from './what-next.ts';

export const takeover: Feature = {
  prepare,
  mode: ({ cluster }) =>
    isPlanning(cluster) || takeoverOf(cluster)?.phase === 'GivenBack' ? 'Standing' : undefined,
  review: (input, outcome) => (outcome.then === 'continue' ? unfinished(input) : outcome),
  report: (input, outcome, soFar) =>
    isPlanning(input.cluster) ? reportPlan(input, outcome) : reportProgress(input, soFar),
};

/** Shows the plan, and from its confirmation on keeps the objects around the members in order. */
export const keepOldObjects = step({ needs: [], modes: 'all' }, (input) => {
  const { cluster, state } = input;
  if (isPlanning(cluster) && state.mode === 'Standing') return awaitConfirmation(input);
  const progress = progressOf(input);
  if (progress === undefined || state.mode === 'Paused') return proceed;
  const phase = nextPhase(progress);
  if (phase !== progress.phase)
    return waitFor(
      reasonOf(progress),
      `the takeover is now ${phase}`,
      reconcileLimits.recordWaitMs,
    );
  const next = objectChanges(progress).find(({ what }) => !progress.seen.failures?.has(what));
  return next === undefined ? proceed : doing(progress, next);
});

/** No member moves while an object that protects the move is missing. */
export const moveMembers = step({ needs: ['quorum', 'login'] }, (input) => {
  if (!isMoving(takeoverOf(input.cluster)?.phase)) return proceed;
  const progress = progressOf(input);
  return progress && objectChanges(progress).length === 0 ? planMove(progress) : unfinished(input);
});

/** What is wrong, or left to do, where no step can do it. */
function unfinished(input: PlanInput): StepOutcome {
  const problem = input.observed.takeover?.problem;
  if (problem !== undefined) return waitFor('TakingOver', problem);
  const progress = progressOf(input);
  if (progress === undefined) return proceed;
  const { cluster, phase, source, set } = progress;
  const [failed] = objectChanges(progress);
  if (failed !== undefined) return doing(progress, failed);
  if (phase === 'GivenBack')
    return waitFor(
      'GivenBack',
      `StatefulSet ${source.name} runs the cluster`,
      reconcileLimits.pausedWaitMs,
    );
  const strike = ownerStrike(progress);
  if (strike !== undefined) return fail('OwnerInterferes', strike);
  const { giveBack, finish } = cluster.spec.bootstrap?.adopt ?? {};
  if (giveBack && !set)
    return fail(
      'TakeoverRefused',
      `StatefulSet ${source.name} is deleted, so there is no way back: remove giveBack`,
    );
  return finish && set
    ? fail(
        'TakeoverRefused',
        `finish waits until StatefulSet ${source.name} is deleted: see status.takeover.whatNext`,
      )
    : proceed;
}

function awaitConfirmation(input: PlanInput): StepOutcome {
  const { source, obstacles, clusterID: confirm } = planOf(input);
  if (source !== undefined)
    return waitFor('TakingOver', 'the plan is confirmed', reconcileLimits.recordWaitMs);
  if (obstacles.length > 0) return fail('TakeoverRefused', obstacles.join('; '));
  const message = `status.takeover has the plan. To begin: ${setting(input.cluster, { confirm })}`;
  return waitFor('AwaitingConfirmation', message, reconcileLimits.stableWaitMs);
}

function prepare(input: StepInput): StepInput {
  const { cluster, observed } = input;
  const { source, phase } = takeoverOf(cluster) ?? {};
  if (source === undefined || cluster.status === undefined || !isMoving(phase)) return input;
  // An old pod on an emptied volume founds a cluster with the same id, without our members.
  const views = observed.views.map((view): MemberView => {
    if (view.kind !== 'reported' || !isOldName(source, view.memberName)) return view;
    const isOther = view.report.memberList?.isConfirmed && view.report.raftIndex < source.raftIndex;
    return isOther
      ? { kind: 'foreign', memberName: view.memberName, reason: 'has founded another cluster' }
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

/** The cluster id is recorded with the confirmed plan. From then on no member can found a cluster. */
function reportPlan(input: PlanInput, outcome: StepOutcome): Report {
  const { cluster, nowMs, state } = input;
  const { source, ...plan } = planOf(input);
  const isConfirmed = source !== undefined && state.mode === 'Standing';
  const since = (isConfirmed ? undefined : takeoverOf(cluster)?.since) ?? isoSeconds(nowMs);
  const next = plan.obstacles.length === 0 ? [setting(cluster, { confirm: plan.clusterID })] : [];
  const cause =
    outcome.then === 'wait' || outcome.then === 'fail'
      ? outcome
      : { reason: 'TakingOver', message: '' };
  return {
    status: {
      ...(state.mode === 'Standing' && { phase: 'Creating' }),
      clusterID: isConfirmed ? plan.clusterID : '',
      takeover: isConfirmed
        ? { ...plan, since, source, phase: 'Joining', whatNext: [] }
        : { ...plan, since, phase: 'Planned', whatNext: next },
    },
    conditions: withoutMembers(cause),
  };
}

function withoutMembers({ reason, message }: Cause): readonly Verdict[] {
  return [
    { type: 'Available', status: 'False', reason, message },
    { type: 'Degraded', status: 'Unknown', reason, message },
  ];
}

function reportProgress(input: PlanInput, soFar: EtcdClusterStatus): Report {
  const { cluster, observed, nowMs } = input;
  const before = takeoverOf(cluster);
  const source = before?.source;
  if (before === undefined || source === undefined) return {};
  const progress = progressOf(input);
  const phase = progress ? nextPhase(progress) : before.phase;
  const since = phase === before.phase ? before.since : isoSeconds(nowMs);
  const { client } = source.tls;
  const host = client?.serverName ?? `${source.headless}.${cluster.metadata.namespace}.svc`;
  const { hookJob, statefulSet } = observed.takeover ?? {};
  return {
    status: {
      takeover: { ...before, phase, since, whatNext: whatNext(cluster, phase, source) },
      // Backups read the old members until ours serve.
      ...(phase === 'Joining' && {
        endpoints: {
          ...soFar.endpoints,
          client: `${client ? 'https' : 'http'}://${host}:${ports.client}`,
        },
      }),
      ...(phase === 'GivenBack' && { phase: 'Paused', members: [] }),
    },
    conditions:
      phase === 'GivenBack'
        ? withoutMembers({ reason: phase, message: `StatefulSet ${source.name} runs the cluster` })
        : [],
    warnings: [
      ...(isDeleted(hookJob)
        ? [
            `an upgrade or sync of the old release has tried to run Job ${source.hookJob}, and was blocked`,
          ]
        : []),
      ...(isDeleted(statefulSet)
        ? [`StatefulSet ${source.name} was deleted: the takeover goes on, without a way back`]
        : []),
    ],
    events:
      phase === before.phase
        ? []
        : [event('Normal', 'TakeoverPhase', `the takeover is now ${phase}`)],
  };
}
