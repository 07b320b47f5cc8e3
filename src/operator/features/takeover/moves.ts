import type { KubernetesObject, V1Container, V1Pod, V1StatefulSet } from '@kubernetes/client-node';
import { backupKind } from '../../api/backup/etcd-backup.ts';
import type { OperationPhase } from '../../api/cluster/operation.ts';
import type { Suggestion } from '../../api/cluster/remedies.ts';
import { conditionIn, withRemedies } from '../../api/conditions.ts';
import { apiVersion } from '../../api/etcd-cluster.ts';
import { event, type Permit } from '../../core/action.ts';
import { alarmsOf } from '../../core/alarms.ts';
import { nodeDeletionRemedy } from '../../core/node-problem.ts';
import { exempt, requestPermit } from '../../core/operations/gate.ts';
import {
  addLearner,
  gated,
  join,
  planLeaderTransfer,
  promote,
  removal,
} from '../../core/operations/phases.ts';
import { memberSubject, type OperationRequest } from '../../core/operations/request.ts';
import {
  firstBy,
  isHealthy,
  isLost,
  isOnlyDamaged,
  type MemberState,
  ownMembers,
  voters,
} from '../../core/state.ts';
import { act, blockedBy, fail, type StepOutcome, waitFor } from '../../core/step.ts';
import { isDown } from '../../core/verdict.ts';
import { ownerReference } from '../../resources/labels.ts';
import { peerSecretName, serverSecretName } from '../../resources/tls-names.ts';
import { ownNames } from './names.ts';
import { change, type StopOldMember, type TakeoverAction } from './observed.ts';
import { certificateMismatch } from './old-credentials.ts';
import { removeGateAction, scaleDownAction, scaleUpAction, stopPodAction } from './old-objects.ts';
import {
  blockerOf,
  isDeleted,
  isGated,
  type OldMember,
  oldMemberBlockerOf,
  ownerConflict,
  type Progress,
  storeMismatchOf,
  votersKey,
} from './progress.ts';
import { initialCluster, returnPod } from './return-pod.ts';
import { adoptPatchCommand } from './what-next.ts';

/**
 * The membership changes of a takeover, which migrates an existing etcd StatefulSet to the
 * operator, and of its rollback (giving back). In both, all joining members vote before the first
 * member leaves. A member that fails meanwhile is removed by the ordinary repairs, which have
 * priority.
 *
 * The old members are those of that StatefulSet. An old pod is retired once the StatefulSet has
 * been scaled below its ordinal.
 */

/** The time that nodes get to learn of a Service's new selector before a former endpoint stops. */
const selectorMs = 5_000;

/** A change that has failed for this long needs a person. */
const failingMsMax = 60_000;
/** A backup of a large store (database) takes longer than a change of members. */
const backupMsMax = 3_600_000;

type Move = Omit<OperationRequest, 'kind' | 'cause'>;

function move(phase: OperationPhase, outcome: StepOutcome, member?: MemberState): Move {
  return { phase, outcome, ...(member && memberSubject(member)) };
}

/** Waits for a change that the takeover itself has begun. */
function awaiting({ reason }: Progress, phase: OperationPhase, what: string, member?: MemberState) {
  return move(phase, waitFor(reason, what), member);
}

export function planMove(progress: Progress): Move {
  const { phase, old, kept, set } = progress;
  // A member is removed only after its pod has stopped. Bitnami's pod would otherwise empty its
  // volume and add itself again.
  const firstGone = set === undefined ? 0 : kept + Number(phase === 'GivingBack');
  const stopped = old.slice(firstGone).find(({ member, mayRun }) => member && !mayRun)?.member;
  if (stopped !== undefined) return remove(progress, stopped, 'its pod has stopped');
  const conflict = ownerConflict(progress);
  if (conflict !== undefined) return move('Waiting', conflict);
  if (phase === 'Joining') return begin(progress);
  if (phase === 'Retiring') return retire(progress);
  return phase === 'GivingBack' && set ? giveBack(progress, set) : leave(progress);
}

/**
 * Restarts a voter whose pod the takeover has just stopped, because the quorum may lack that vote.
 */
export function restartVoter(progress: Progress): Move | undefined {
  const { cluster, state, old, kept, set, nowMs } = progress;
  const { reason, lastTransitionTime = '' } = conditionIn(cluster.status, 'Available') ?? {};
  if (reason !== 'QuorumLost' || nowMs - Date.parse(lastTransitionTime) < failingMsMax)
    return undefined;
  const next = state.members.find(({ name }) => name === old[kept]?.name);
  const lists = state.members.flatMap(({ report }) => report?.memberList ?? []);
  const votes =
    lists.length > 0 &&
    lists.every(({ members }) => members.some((one) => one.name === next?.name && !one.isLearner));
  if (!set || !next || next.pod || isLost(next) || !votes) return undefined;
  return move('Starting', scaleUp(progress, set), next);
}

export function takeoverStep(progress: Progress, action: TakeoverAction): StepOutcome {
  const { reason, seen } = progress;
  const failure = seen.failures?.get(action.what);
  const actions = [action, event('Normal', reason, action.what)];
  const message = `${action.what} failed: ${failure?.why}`;
  if (failure && failure.forMs >= failingMsMax)
    return fail(
      reason,
      `${message}. The operator keeps trying`,
      failure.isBackingOff ? [] : actions,
    );
  return failure?.isBackingOff ? blockedBy(reason, message) : act(reason, actions);
}

function create(progress: Progress, what: string, object: KubernetesObject): StepOutcome {
  return takeoverStep(progress, change(what, { do: 'create', object }));
}

function remove(progress: Progress, member: MemberState, why: string): Move {
  const outcome = gated(progress, { kind: 'remove', member }, progress.reason, (permit) =>
    removal(progress, member, why, permit),
  );
  return move('Leaving', outcome, member);
}

function begin(progress: Progress): Move {
  const isFirst = ownMembers(progress.state).length === 0;
  const prepare = () => checkCertificates(progress) ?? backUp(progress) ?? unlessSound(progress);
  return (
    hindered(progress, oldMemberBlockerOf(progress)) ??
    (isFirst ? prepare() : undefined) ??
    grow(progress) ??
    unlessSound(progress) ??
    awaiting(progress, 'Verifying', 'all new members vote')
  );
}

/** Adds the next new member, for the old member that will later leave. */
function grow(progress: Progress): Move | undefined {
  const { cluster, state, old } = progress;
  const own = ownMembers(state);
  const { length } = own.filter(({ isLearner }) => !isLearner);
  if (length === own.length && length >= cluster.spec.size) return undefined;
  // At this rank, a corrected template reaches a learner that cannot start.
  return { ...join(progress), member: old.at(-1 - length)?.member?.name, rank: 'Scale' };
}

function hindered(progress: Progress, hindrance: string | undefined): Move | undefined {
  return hindrance === undefined ? undefined : blocked(progress, hindrance);
}

/**
 * While one of our members is unhealthy, the rank is lowered, so that an update or a replacement
 * can cure the member.
 */
function blocked(progress: Progress, hindrance: string): Move {
  const isOurs = voters(progress.state).some((one) => one.identity && !isHealthy(one));
  const { member } = progress.old.find((one) => one.member && !isHealthy(one.member)) ?? {};
  const outcome = blockedBy(progress.reason, `waiting: ${hindrance}`);
  return { ...move('Verifying', outcome, member), ...(isOurs && { rank: 'Scale' }) };
}

/**
 * Returns the wait that comes before the next change. Undefined if every voter is healthy and has
 * the same data.
 */
function unlessSound(progress: Progress): Move | undefined {
  const wait = hindered(progress, blockerOf(progress));
  if (wait !== undefined) return wait;
  const [alarm] = alarmsOf(progress.state);
  if (alarm !== undefined) {
    const why = `waiting: ${alarm.memberName} has the alarm ${alarm.alarm}`;
    const remedy = {
      action: 'Remove its cause, then',
      command: progress.settings.advice.etcdctl(progress.cluster, 'alarm disarm'),
    };
    return { ...move('Verifying', blockedBy(progress.reason, why)), remedy };
  }
  const difference = storeMismatchOf(progress);
  if (difference === '') return undefined;
  const message = `the stores differ (${difference}), so no member joins or leaves`;
  const action =
    'Delete the claim and the pod of the member that differs, or give the cluster back';
  const refusal = withRemedies(fail('HashesDiffer', message), {
    action,
    command: adoptPatchCommand(progress.cluster, { giveBack: true }),
  });
  return move('Verifying', difference ? refusal : compare(progress));
}

function compare(progress: Progress): StepOutcome {
  const { state } = progress;
  const names = voters(state).map(({ name }) => name);
  const revision = Math.min(...voters(state).map(({ report }) => report?.revision ?? 0));
  const comparison = { do: 'compare', voters: votersKey(state), names, revision } as const;
  return takeoverStep(
    progress,
    change(`comparing the hashes of ${names.length} members`, comparison),
  );
}

/** The old members or their clients might refuse a certificate from `spec.tls`. */
function checkCertificates({ cluster, observed, source }: Progress): Move | undefined {
  for (const [port, name] of [
    ['peer', peerSecretName(cluster)],
    ['client', serverSecretName(cluster)],
  ] as const) {
    const old = source.tls[port];
    const data = observed.tls?.secrets.find((one) => one.name === name)?.data;
    const misfit = old && certificateMismatch(port, old, data);
    if (misfit) return move('Verifying', fail('TakeoverRefused', misfit));
  }
  return undefined;
}

function backUp(progress: Progress): Move | undefined {
  const outcome = planBackup(progress);
  const remedy = newBackup(progress, 'Correct or remove spec.bootstrap.adopt.backup, then');
  return outcome && { ...move('Waiting', outcome), limitMs: backupMsMax, remedy };
}

function newBackup({ cluster }: Progress, action: string): Suggestion {
  const name = ownNames(cluster).backup;
  const command = `kubectl delete etcdbackup -n ${cluster.metadata.namespace} ${name}`;
  return { action, object: `etcdbackup/${name}`, command };
}

function planBackup(progress: Progress): StepOutcome | undefined {
  const { cluster, observed, seen } = progress;
  const written = seen.stored?.spec?.bootstrap?.adopt?.backup;
  if (written === undefined) return undefined;
  const { namespace } = cluster.metadata;
  const name = ownNames(cluster).backup;
  const backup = observed.backups?.backups.find(({ metadata }) => metadata.name === name);
  if (backup === undefined) {
    const metadata = { namespace, name, ownerReferences: [ownerReference(cluster)] };
    const spec = { ...written, clusterRef: cluster.metadata.name, verify: true };
    const object = { apiVersion, kind: backupKind, metadata, spec };
    return create(progress, `creating EtcdBackup ${name}`, object);
  }
  const { phase, verified, conditions = [] } = backup.status ?? {};
  if (phase === 'Completed' && verified) return undefined;
  const message = `EtcdBackup ${name}: ${conditions[0]?.message ?? 'it has not begun'}`;
  if (phase === 'Failed')
    return withRemedies(fail('TakeoverRefused', message), newBackup(progress, 'To try again'));
  return waitFor('TakingOver', `waiting for ${message}`);
}

function retire(progress: Progress): Move {
  const { old, kept, set } = progress;
  const returning = old.find(({ returnPod, mayRun }) => returnPod && mayRun);
  if (returning?.returnPod) return stop(progress, returning.member, returning.returnPod);
  // With the policy OrderedReady, the controller stops no pod while another pod is unready.
  const retired = old.slice(kept).find(({ mayRun }) => mayRun);
  if (retired?.pod) return stop(progress, retired.member, retired.pod);
  const wait = grow(progress) ?? awaitSelector(progress) ?? unlessSound(progress);
  const next = old[kept - 1];
  if (wait || !next) return wait ?? awaiting(progress, 'Verifying', 'all old pods have stopped');
  const plan = (permit: Permit) =>
    set
      ? scaleDownAction(progress, set, next.ordinal, permit)
      : stopPodAction(next.pod ?? {}, permit);
  return { ...disturb(progress, next.member, plan), member: next.name };
}

function awaitSelector(progress: Progress): Move | undefined {
  if (progress.nowMs - progress.sinceMs >= selectorMs) return undefined;
  return awaiting(
    progress,
    'Verifying',
    'the Services’ new endpoints are propagating to the nodes',
  );
}

/** Transfers the leadership from old to new members or back, so that it changes only once. */
function handOver(progress: Progress, member: MemberState | undefined): StepOutcome | undefined {
  if (!member?.isLeader) return undefined;
  const members = progress.state.members.filter(({ identity }) => !identity !== !member.identity);
  return planLeaderTransfer({ ...progress.state, members }, member, progress.reason);
}

/**
 * Stops an old pod, once the quorum checks (core/operations/gate.ts) allow it. `member` is
 * undefined for a pod that no quorum lists.
 */
function disturb(
  progress: Progress,
  member: MemberState | undefined,
  plan: (permit: Permit) => StopOldMember,
): Move {
  const answer = member
    ? requestPermit(progress, { kind: 'stop', member })
    : { permit: exempt('Removed', undefined) };
  if ('wait' in answer) return blocked(progress, answer.wait);
  const outcome = handOver(progress, member) ?? takeoverStep(progress, plan(answer.permit));
  return move('Stopping', outcome, member);
}

function stop(progress: Progress, member: MemberState | undefined, pod: V1Pod): Move {
  if (!isDeleted(pod)) return disturb(progress, member, (permit) => stopPodAction(pod, permit));
  const node = pod.spec?.nodeName;
  return {
    ...awaiting(progress, 'Stopping', `pod ${pod.metadata?.name} is stopping`, member),
    remedy: node ? nodeDeletionRemedy({ name: node }) : undefined,
  };
}

function giveBack(progress: Progress, set: V1StatefulSet): Move {
  const { state, old, kept } = progress;
  const next = old[kept];
  const staying = voters(state).filter((one) => one !== next?.member);
  const spare = next && staying.length < 2 && !next.member?.isLearner && grow(progress);
  if (spare) return spare;
  // etcd accepts only one learner at a time, and no learner while a voter is down.
  const idle = ownMembers(state).find(({ isLearner }) => isLearner);
  if (idle !== undefined) return remove(progress, idle, 'the cluster is given back');
  if (next === undefined)
    return unlessSound(progress) ?? awaiting(progress, 'Verifying', 'all old members vote');
  if (next.pod !== undefined) return stop(progress, next.member, next.pod);
  const member = ownMembers(state).at(-1 - kept)?.name;
  return { member, successor: next.name, ...bringBack(progress, set, next) };
}

/**
 * Prepares the claims of a returning member. The StatefulSet recreates a lost claim only for its
 * own pod.
 */
function prepareClaims(progress: Progress, old: OldMember): StepOutcome | undefined {
  const { cluster, seen, source, set } = progress;
  const { namespace } = cluster.metadata;
  for (const { metadata: given, spec } of set?.spec?.volumeClaimTemplates ?? []) {
    const name = `${given?.name}-${old.name}`;
    const claim = seen.claims.find(({ metadata }) => metadata?.name === name);
    if (claim === undefined) {
      const labels = { ...given?.labels, ...source.selector };
      const metadata = { ...given, name, namespace, labels };
      const object = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec };
      return create(progress, `creating the lost claim ${name} again`, object);
    }
    if (isDeleted(claim)) return waitFor('GivingBack', `claim ${name} is being deleted`);
  }
  return undefined;
}

function bringBack(progress: Progress, set: V1StatefulSet, next: OldMember): Move {
  const { name, member, peerUrl, returnPod: pod } = next;
  const claims = prepareClaims(progress, next);
  if (member?.listed === undefined) {
    if (pod !== undefined) return stop(progress, undefined, pod);
    // A damaged member of ours leaves only once no voter is missing.
    return (
      hindered(progress, blockerOf(progress, isOnlyDamaged)) ??
      move('Joining', claims ?? addLearner(progress, name, peerUrl, 'GivingBack'))
    );
  }
  if (claims !== undefined) return remove(progress, member, 'its volume is deleted');
  const hasStarted = member.listed.name !== '';
  // A voter's volume is up to date, whether it has just returned or was never removed.
  if (hasStarted && !member.isLearner) {
    return pod ? stop(progress, member, pod) : move('Starting', scaleUp(progress, set), member);
  }
  if (pod === undefined) {
    const object = returnPod(progress, set, next);
    return move('Joining', create(progress, `starting pod ${object.metadata?.name}`, object));
  }
  const isOutdated =
    !hasStarted &&
    !pod.spec?.containers.some((one) => hasSetting(one, initialCluster(progress, next)));
  if (isOutdated || isDeleted(pod) || ['Failed', 'Succeeded'].includes(pod.status?.phase ?? ''))
    return stop(progress, member, pod);
  if (hasStarted && isHealthy(member))
    return move('Joining', promote(progress, member, 'GivingBack'));
  return awaiting(
    progress,
    'Joining',
    `waiting for pod ${pod.metadata?.name} to join and catch up`,
  );
}

/**
 * Scales the old StatefulSet up by one pod. Pods below the partition are made from the
 * StatefulSet's current revision. At zero replicas, that has become the revision with our
 * scheduling gate. So the gate is removed first, and this waits until the StatefulSet controller
 * has noticed.
 */
function scaleUp(progress: Progress, set: V1StatefulSet): StepOutcome {
  const { kept, source } = progress;
  const { metadata, spec, status } = set;
  if (kept === 0 && isGated(spec?.template.spec))
    return takeoverStep(progress, removeGateAction(progress, set));
  const isCurrent =
    status?.observedGeneration === metadata?.generation &&
    status?.currentRevision === status?.updateRevision;
  return kept > 0 || isCurrent
    ? takeoverStep(progress, scaleUpAction(progress, set))
    : waitFor('GivingBack', `waiting for the controller of StatefulSet ${source.name}`);
}

function hasSetting({ args = [], env = [] }: V1Container, list: string): boolean {
  return args.includes(`--initial-cluster=${list}`) || env.some(({ value }) => value === list);
}

function leave(progress: Progress): Move {
  const { state } = progress;
  const next = firstBy(ownMembers(state), (one) => Number(one.isLearner || !isHealthy(one)));
  if (next === undefined) return awaiting(progress, 'Stopping', 'the new members are stopping');
  // A voter that is down keeps an old member from joining again. One missed answer is not enough to
  // count as down.
  const isBlockingJoin = next.isLearner || isDown(progress, next);
  const hindrance = isBlockingJoin ? undefined : oldMemberBlockerOf(progress);
  const transfer = handOver(progress, next);
  return (
    hindered(progress, hindrance) ??
    awaitSelector(progress) ??
    (transfer && move('Leaving', transfer, next)) ??
    remove(progress, next, 'the cluster is given back')
  );
}
