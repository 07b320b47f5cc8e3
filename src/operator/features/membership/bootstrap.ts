import { restoreRequest, restoreTimeoutSeconds, seedOf } from '../../api/cluster/restore.ts';
import { type Action, event, workloadNamed } from '../../core/action.ts';
import {
  bootstrapSource,
  formedClusterId,
  initialClusterToken,
  restoreLimitMs,
} from '../../core/active-restore.ts';
import { identityOf } from '../../core/identity.ts';
import { isFounding, unsettledFounders } from '../../core/lifecycle.ts';
import { reconcileLimits } from '../../core/limits.ts';
import type { MemberBootstrap } from '../../core/member-plan.ts';
import { freeNames, joiningIdentity, memberPlan, volumePlan } from '../../core/member-plans.ts';
import { describeMemberProblems } from '../../core/member-reason.ts';
import type { ObservedWorkload } from '../../core/observed.ts';
import { exempt } from '../../core/operations/gate.ts';
import { stopAll } from '../../core/operations/phases.ts';
import { phaseRequester, requested, requester } from '../../core/operations/request.ts';
import { awaitsRestart, isStuck, isStuckTerminating } from '../../core/pod-state.ts';
import { isInMemory, isLost, type MemberState, quorumOf } from '../../core/state.ts';
import { act, fail, type PlanInput, proceed, type StepOutcome, waitFor } from '../../core/step.ts';
import { keptImage } from '../../core/template/data-format.ts';
import { hasTemplate } from '../../core/template/template.ts';
import { cannotStart } from '../../core/voting-status.ts';
import { restoreHash } from '../../resources/founder-restore.ts';
import { peerProblem } from '../network/unreachable-peers.ts';
import { seedRefusal } from '../replica/refusals.ts';
import { missingBackup } from '../restore/named-backups.ts';
import { rootPasswordFirst } from '../users/root-password-first.ts';

/**
 * Starts the bootstrap over if too many in-memory founders (initial members) lose their data before
 * the cluster forms, such as through a node drain or a new template. Their new pods keep their
 * scheduling gate, because their identities may already have voted, so no leader can be elected.
 * Deleting the other founders loses nothing more.
 */
export const restartBootstrap = phaseRequester(
  { kind: 'Bootstrap', cause: 'NewCluster', phase: 'Stopping' },
  { needs: ['unformed', 'memory'] },
  (input) => {
    const { state, observed, nowMs } = input;
    // A restart that has begun is always finished, even after an operator crash.
    if (observed.workloads.some(({ isBeingDeleted }) => isBeingDeleted)) {
      const rest = stopAll('NotFormed', observed.workloads);
      if (rest.length === 0) return waitFor('Bootstrapping', 'the initial members are stopping');
      return act('Bootstrapping', rest);
    }
    // A restore has stopped all members. It does not wait for a pod on a dead node to end, but
    // gives the restored member another name.
    const awaited = observed.pods.filter(
      (one) => state.lifecycle !== 'Restoring' || !isStuckTerminating(one, nowMs),
    );
    const stopping = awaited.some(
      ({ memberName }) => !observed.workloads.some((one) => one.memberName === memberName),
    );
    if (stopping) return waitFor('Bootstrapping', 'the initial members are stopping');
    const [first] = observed.workloads;
    if (first === undefined) return proceed;
    const founders = first.bootstrap.initialCluster.length;
    const { length: lost } = state.members.filter(isLost);
    if (founders - lost >= quorumOf(founders)) return proceed;
    const why = `${lost} of ${founders} initial members lost their in-memory data before the cluster had formed`;
    return act('Bootstrapping', [
      ...stopAll('NotFormed', observed.workloads),
      event('Warning', 'BootstrapStarted', `${why}; starting over`),
    ]);
  },
);

/**
 * Forms a new cluster: volumes first, then all members at once with state `new` and a common list.
 * The list is stored in the first workload (StatefulSet), so a restarted operator reuses it even if
 * the size has changed. Once the cluster has formed this step never acts again; missing members are
 * then restored or replaced. Until a pod is ready, one reconcile pass may take many actions.
 */
export const bootstrapMembers = requester({ needs: ['unformed'] }, (input) => {
  const source = bootstrapSource(input.cluster);
  const subject = source
    ? ({ kind: 'Restore', cause: seedOf(source) ? 'Seed' : 'Backup' } as const)
    : ({ kind: 'Bootstrap', cause: 'NewCluster' } as const);
  const isRestoring = input.observed.pods.some((one) => one.restoringSinceMs !== undefined);
  const loading =
    source && isRestoring && ({ phase: 'Verifying', limitMs: restoreLimitMs(source) } as const);
  return requested(
    { ...subject, rank: 'Bootstrap', phase: 'Starting', ...loading },
    planBootstrap(input),
  );
});

function planBootstrap(input: PlanInput): StepOutcome {
  const { state } = input;
  const otherwise = begunOtherwise(input);
  if (otherwise !== undefined) return otherwise;
  const refusal = seedRefusal(input);
  if (refusal !== undefined) return { ...refusal, then: 'fail' };
  const missing = missingBackup(bootstrapSource(input.cluster));
  if (missing !== undefined) return waitFor('Bootstrapping', missing);
  const password = rootPasswordFirst(input);
  if (password !== undefined) return password;
  const founders = foundersOf(input);
  const volumes = missingVolumes(input, founders);
  if (volumes.length > 0) return act('Bootstrapping', volumes);
  const actions = founders.flatMap((name): Action[] => {
    const member = state.members.find((one) => one.name === name);
    const workload = member?.workload;
    if (workload?.isBeingDeleted === true || isAsWanted(input, workload)) return [];
    if (member && workload && (mayBeForming(input, member) || awaitsTurn(input, member))) return [];
    const fixed = workload ?? {
      bootstrap: bootstrapOf(input, founders),
      volumeId: volumeIdFor(input, name),
    };
    const restart = workload && { permit: exempt('NotFormed', workload) };
    return [{ kind: 'ensure-member', member: memberPlan(input, name, fixed), ...restart }];
  });
  if (actions.length === 0) {
    const troubles = describeMemberProblems(state).join('; ');
    const late = lateRestore(input);
    if (late !== undefined) {
      const message = troubles === '' ? late : `${late}; ${troubles}`;
      return fail('Bootstrapping', message);
    }
    const who = founders.length === 1 ? `${founders[0]} is` : `${founders.length} members are`;
    const what = peerProblem(input) ?? `${who} starting`;
    return waitFor('Bootstrapping', `${what}${troubles === '' ? '' : `; ${troubles}`}`);
  }
  return act('Bootstrapping', [...actions, announce(input, founders)]);
}

/**
 * Reports a restore past its timeout. The restore is not aborted, because no other member serves
 * meanwhile.
 */
function lateRestore({ cluster, observed, nowMs }: PlanInput): string | undefined {
  const source = bootstrapSource(cluster);
  if (source === undefined) return undefined;
  const seconds = restoreTimeoutSeconds(source);
  const late = observed.pods.find(
    ({ restoringSinceMs = nowMs }) => nowMs - restoringSinceMs > seconds * 1_000,
  );
  if (late === undefined) return undefined;
  const mayGoBack = (observed.replacedVolumes ?? []).length > 0 && cluster.status?.restoring;
  const back = mayGoBack
    ? `; without ${restoreRequest(source).field} the former cluster resumes`
    : '';
  const what = seedOf(source) ? 'copied the source' : 'restored the backup';
  return `${late.memberName} has not ${what} within the timeout of ${seconds} s, and keeps trying${back}`;
}

/**
 * Detects a manifest that switches between an empty start and a restore after the founders have
 * started. Either kind may already hold data, so the switch is refused.
 */
function begunOtherwise({ cluster, observed }: PlanInput): StepOutcome | undefined {
  const founder = observed.workloads.find(isFounding);
  const isWanted = bootstrapSource(cluster) !== undefined;
  if (founder === undefined || (founder.restoreHash !== undefined) === isWanted) return undefined;
  const message =
    `${founder.memberName} was started ${isWanted ? 'without' : 'with'} a backup or a source: ` +
    `to start ${isWanted ? 'with' : 'without'} one, delete this EtcdCluster and its volumes, and apply it again`;
  return fail('Bootstrapping', message);
}

function isUsable(volume: { readonly isRetained: boolean; readonly state: string }): boolean {
  return !volume.isRetained && volume.state !== 'deleting' && volume.state !== 'lost';
}

/**
 * Whether an in-memory founder is running or about to run. It may be forming the cluster, and a
 * restart would lose its data. A founder on a claim can always be restarted.
 */
function mayBeForming(input: PlanInput, member: MemberState): boolean {
  if (!isInMemory(input.cluster) || member.pod === undefined) return false;
  const { isGated, container } = member.pod;
  // An update may have marked an earlier pod of this name as failed, so a hang counts only if this
  // pod has run for a while.
  const ranMs = container.state === 'running' ? input.nowMs - container.startedMs : 0;
  if (member.verdict.cause === 'Hang' && ranMs < reconcileLimits.downMsMin) return !isGated;
  return !isGated && !isStuck(member.pod) && !cannotStart(member);
}

/**
 * A ready pod shows that the cluster has formed although no member answers the operator, as behind
 * a NetworkPolicy. Clients may be using it, so its founders restart one at a time.
 */
function awaitsTurn(input: PlanInput, member: MemberState): boolean {
  const founders = input.state.members.filter(({ workload }) => workload !== undefined);
  if (cannotStart(member) || !founders.some(({ pod }) => pod?.isReady)) return false;
  const due = founders.filter(({ workload }) => !isAsWanted(input, workload));
  const next = due.find((one) => !staysReady(one)) ?? due[0];
  const others = founders.filter((one) => one !== member && staysReady(one));
  return member !== next || others.length < foundersOf(input).length - 1;
}

function staysReady({ pod, workload }: MemberState): boolean {
  if (pod === undefined || workload === undefined) return false;
  return pod.isReady && !pod.isBeingDeleted && !awaitsRestart(pod, workload);
}

function announce({ cluster }: PlanInput, founders: readonly string[]): Action {
  const source = bootstrapSource(cluster);
  const from = seedOf(source) ? ', as a replica' : source ? ', from a backup' : '';
  return event(
    'Normal',
    'BootstrapStarted',
    `forming a new cluster of ${founders.join(', ')}${from}`,
  );
}

function foundersOf(input: PlanInput): readonly string[] {
  const { cluster, observed, nowMs } = input;
  const frozen = observed.workloads.find(isFounding)?.bootstrap.initialCluster;
  if (frozen !== undefined)
    return frozen.flatMap(({ name }) => (identityOf(input, name) ? [name] : []));
  // Volumes from an interrupted attempt are still empty and can be reused.
  const isOurs = (name: string): boolean =>
    !observed.takenNames.includes(name) &&
    // A pod of an earlier cluster that is stuck on a dead node still holds its name.
    !observed.pods.some((one) => one.memberName === name && isStuckTerminating(one, nowMs)) &&
    observed.volumes.every((volume) => volume.memberName !== name || isUsable(volume));
  if (bootstrapSource(cluster) === undefined) return freeNames(input, cluster.spec.size, isOurs);
  const free = freeNames(input, reconcileLimits.ordinalsMax, isOurs);
  // The old names come first, because a client that follows the member list knows only those.
  const known = cluster.status?.restoring?.voters?.filter((name) => free.includes(name)) ?? [];
  // Only one member restores the backup, because two members might pick different backups.
  return [...known, ...free].slice(0, 1);
}

/** Compares the restore source as well as the template, since either may have been corrected. */
function isAsWanted(input: PlanInput, workload: ObservedWorkload | undefined): boolean {
  if (workload === undefined || workload.isAltered) return false;
  const { cluster, state } = input;
  const source = bootstrapSource(cluster);
  const { templateHash } = keptImage(input, workload.memberName) ?? state;
  if (!hasTemplate(cluster, { ...state, templateHash }, workload)) return false;
  return workload.restoreHash === (source && restoreHash(source));
}

function missingVolumes(input: PlanInput, founders: readonly string[]): readonly Action[] {
  const { cluster, observed } = input;
  return founders
    .filter((name) => !observed.workloads.some((one) => one.memberName === name))
    .filter((name) => !isInMemory(cluster) && volumeIdFor(input, name) === '')
    .map((name) => ({ kind: 'ensure-volume', volume: volumePlan(input, name) }));
}

function volumeIdFor({ cluster, state }: PlanInput, name: string): string {
  return isInMemory(cluster)
    ? ''
    : (state.members.find((one) => one.name === name)?.volume?.id ?? '');
}

function bootstrapOf(input: PlanInput, founders: readonly string[]): MemberBootstrap {
  const peerOf = (name: string) => ({ name, peerUrl: joiningIdentity(input, name).peerUrl });
  return (
    input.observed.workloads.find(isFounding)?.bootstrap ?? {
      initialCluster: founders.map(peerOf),
      initialClusterState: 'new',
      initialClusterToken: initialClusterToken(input.cluster),
    }
  );
}

/**
 * Waits until the status holds the cluster id before changing a formed cluster. Without that
 * record, an operator that starts while there is no quorum would form the cluster again.
 */
export const awaitRecordedClusterId = phaseRequester(
  { kind: 'Bootstrap', cause: 'NewCluster', phase: 'Verifying' },
  { needs: ['formed'] },
  ({ cluster, state }) => {
    // If no member answers, the workloads' state `existing` already records that the cluster has
    // formed.
    if (formedClusterId(cluster) !== '' || state.clusterId === undefined) return proceed;
    const message = 'the cluster has formed; its id is being recorded';
    return waitFor('Bootstrapping', message, reconcileLimits.recordWaitMs);
  },
);

/**
 * Switches the founders to joining once the cluster has formed. Otherwise a founder with an emptied
 * disk would bootstrap the cluster again under its old identity, and its vote could undo
 * acknowledged writes. This restarts nothing. It also switches the founders left by an interrupted
 * operator or by the operator's first release.
 */
export const switchFoundersToExisting = phaseRequester(
  { kind: 'Bootstrap', cause: 'NewCluster', phase: 'Verifying' },
  { needs: ['formed'] },
  ({ observed }) =>
    act(
      'Bootstrapping',
      unsettledFounders(observed).map((one) => ({ kind: 'settle-member', ...workloadNamed(one) })),
    ),
);
