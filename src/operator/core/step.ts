import type { Remedy } from '../api/cluster/remedies.ts';
import type { Warning } from '../api/cluster/warnings.ts';
import type { BareCondition, Cause } from '../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { Reason } from '../api/reasons.ts';
import { type Action, describeAction } from './action.ts';
import { formedClusterId } from './active-restore.ts';
import { reconcileLimits } from './limits.ts';
import type { DefaultRequests, MemberAddress } from './member-plan.ts';
import type { RequestedUpdate } from './observed/upgrades.ts';
import type { Observed } from './observed.ts';
import type { Ordered } from './precedence.ts';
import { type ClusterState, hasQuorum, isInMemory, isMoving, type Lifecycle } from './state.ts';

/**
 * The types that core/ and the features share. In each reconcile pass, the features' planning
 * functions (steps) get the same input. Each returns an outcome: act, wait, fail or continue.
 */

/** What a pass sees. No clock, no environment: the same input gives the same outcome. */
export interface StepInput {
  readonly cluster: EtcdCluster;
  readonly observed: Observed;
  readonly nowMs: number;
  readonly settings: ReconcileSettings;
  /** Added by the upgrades feature, once the status records a last good template. */
  readonly requestedUpdate?: RequestedUpdate;
}

/** The input with the state that is derived from it, once for all steps. */
export type PlanInput = StepInput & { readonly state: ClusterState };

export type ReconcileSettings = {
  /**
   * The operator's own image, as `repository:tag`. It also has the server, so members can run it.
   */
  readonly defaultImage: string;
  /** True for `etcd-ts up`, whose members run this program whatever their image. */
  readonly ignoresImages?: true;
  /** False with `up --no-failover`, or with the operator's `--fast-failover=false`. */
  readonly fastFailover: boolean;
  readonly addresses: MemberAddresses;
  readonly advice: Advice;
  /** The DNS domain of Kubernetes services; the default is `cluster.local`. */
  readonly clusterDomain?: string | undefined;
  /** Whether the pods of new clusters leave their user IDs to Kubernetes, as OpenShift requires. */
  readonly assignedUserIds?: boolean;
  /** The requests that the members of new clusters get. */
  readonly defaultRequests?: DefaultRequests;
  /** The waiting times that `defaultWaits` in limits.ts explains. */
  readonly endpointSyncMs?: number;
  readonly secretSyncMs?: number;
  /** Where the operator's pods run; undefined outside Kubernetes. */
  readonly operatorNamespace?: string;
  /**
   * Whether the operator itself runs in a pod. If it runs outside, no NetworkPolicy can admit it.
   */
  readonly runsInPod?: boolean;
};

export type MemberAddresses = {
  /** Where a new member listens: a pod's DNS name, a port on loopback. */
  of(cluster: EtcdCluster, memberName: string, ordinal: number): MemberAddress;
  /** What clients of the whole cluster are told to use. */
  clientEndpoint(cluster: EtcdCluster): string;
};

/** Builds the commands that messages suggest. They differ between Kubernetes and `etcd-ts up`. */
export type Advice = {
  annotate(cluster: EtcdCluster, key: string, value: string): string;
  removeAnnotation(cluster: EtcdCluster, key: string): string;
  /** Opens the manifest in an editor. Use this only if no single field makes the change. */
  edit(cluster: EtcdCluster): string;
  /** Sets these fields of the spec. A null value removes the field. */
  patch(cluster: EtcdCluster, spec: object): string;
  /** Runs an etcdctl command as root, on `member` if that is given, and otherwise on any member. */
  etcdctl(cluster: EtcdCluster, words: string, member?: string): string;
  /** Shows what fills the store (database). */
  top(cluster: EtcdCluster): string;
  /** Shows the state and the events of Kubernetes objects, given as KIND or KIND/NAME. */
  describe(cluster: EtcdCluster, objects: string): string;
  /** Replaces the cluster's data with a backup's. `restoreSuggestions` chooses the flags. */
  restore(cluster: EtcdCluster, flags: readonly string[]): string;
  /**
   * Records at the backups' storage location that some histories are abandoned, so that a restore
   * of the latest backup ignores them. A history is one unbroken sequence of revisions.
   */
  giveUp(cluster: EtcdCluster, flags: readonly string[]): string;
  /** Restores in place from `spec.bootstrap.restore`, with these fields added. */
  restoreBootstrapSource(cluster: EtcdCluster, fields: object): string;
  createSecret(cluster: EtcdCluster, name: string, key: string): string;
  /** Gives root the password in its Secret. If the Secret is missing, it is created first. */
  resetRoot(cluster: EtcdCluster, isSecretMissing: boolean): string;
  /** Takes a volume away from its member and keeps its data. */
  retainVolume(cluster: EtcdCluster, volumeName: string): string;
  deleteVolumes(cluster: EtcdCluster, volumeNames: readonly string[]): string;
  /** Runs scripts in the top folder of a member's volume. `open` needs the member's pod. */
  shellOnVolume(
    cluster: EtcdCluster,
    member: string,
  ): { readonly open?: string; readonly close?: string; readonly run: (script: string) => string };
};

/** `reason` is that of the condition `Progressing`. */
export type StepOutcome = Decision | Wait;

export type Decision =
  | { readonly then: 'continue' }
  | { readonly then: 'act'; readonly reason: Reason; readonly actions: readonly Action[] }
  | Failure;

/** The step is blocked until a user changes something. Every pass still executes `retries`. */
type Failure = Cause & { readonly then: 'fail'; readonly retries?: readonly Action[] };

/** `ms` is the time until the next pass. */
type Wait = Cause & { readonly then: 'wait'; readonly ms: number; readonly isBlocked?: true };

/**
 * A sub-reconciler, which is a step that disturbs no member, has no deadline in the status. So each
 * of its waits must name when it ends.
 */
export type SubReconcilerOutcome = Decision | (Wait & { readonly untilMs: number });

export const proceed: Decision = { then: 'continue' };

/** Proceeds if there are no actions. */
export function act(reason: Reason, actions: readonly Action[]): Decision {
  return actions.length === 0 ? proceed : { then: 'act', reason, actions };
}

/**
 * Makes an operation (a change to the members) wait for work that it has begun itself. It stays the
 * active operation until its deadline.
 */
export function waitFor(
  reason: Reason,
  message: string,
  ms: number = reconcileLimits.settleWaitMs,
): Wait {
  return { then: 'wait', ms, reason, message };
}

/** The operation waits for something that another operation may have to fix, and lets that run. */
export function blockedBy(reason: Reason, message: string): Wait {
  return { ...waitFor(reason, message), isBlocked: true };
}

/** Waits until `untilMs`. Returns undefined once that time has come. */
export function pauseUntil(
  { nowMs }: StepInput,
  untilMs: number,
  { reason, message }: Cause,
): SubReconcilerOutcome | undefined {
  const ms = Math.min(untilMs - nowMs, reconcileLimits.settleWaitMs);
  return ms > 0 ? { ...waitFor(reason, message, ms), untilMs } : undefined;
}

/**
 * A failure whose message says what to change in the spec. To suggest any other remedy, wrap the
 * result in `withRemedies`.
 */
export function fail(reason: Reason, message: string, retries?: readonly Action[]): Failure {
  return { then: 'fail', reason, message, ...(retries && { retries }) };
}

/** What a step can require of the cluster. A step is skipped while any of its needs is not met. */
const needs = {
  formed: ({ state }) => state.hasFormed,
  unformed: ({ state }) => !state.hasFormed,
  /**
   * A quorum has just confirmed the member list, all members report the same cluster ID, and the
   * status has recorded that ID.
   */
  quorum: ({ cluster, state }) =>
    hasQuorum(state) &&
    !state.clusterIdConflict &&
    (formedClusterId(cluster) !== '' || !state.clusterId),
  noQuorum: ({ state }) => !hasQuorum(state) && state.clusterIdConflict === undefined,
  /** etcd accepts the operator's privileged calls. */
  login: ({ state }) => !state.isLoginRefused,
  /**
   * An existing etcd is being taken over, and the cluster has both its members and the operator's.
   */
  moving: ({ state }) => isMoving(state.takeover),
  takenOver: ({ state }) => state.takeover === 'Finished',
  disks: ({ cluster }) => !isInMemory(cluster),
  memory: ({ cluster }) => isInMemory(cluster),
} satisfies Record<string, (input: PlanInput) => boolean>;

export type Precondition = keyof typeof needs;

export function meetsPreconditions(input: PlanInput, ...wanted: readonly Precondition[]): boolean {
  return wanted.every((need) => needs[need](input));
}

/**
 * A planning function of a feature, with its place in the order and the conditions for running it.
 */
export type Step<Result> = StepOptions & { readonly plan: (input: PlanInput) => Result };

/**
 * A step without these options runs in every pass. A request for an operation may still be queued
 * (operations/arbiter.ts), but a sub-reconciler never is.
 */
export type StepOptions = Ordered & {
  readonly during?: Lifecycle;
  readonly notDuring?: Lifecycle;
  readonly needs?: readonly Precondition[];
};

export function mayRun(input: PlanInput, { during, notDuring, needs = [] }: StepOptions): boolean {
  const { lifecycle } = input.state;
  if (lifecycle === notDuring || lifecycle !== (during ?? lifecycle)) return false;
  return meetsPreconditions(input, ...needs);
}

/** Work that disturbs no member, and so runs beside any operation. */
export type SubReconciler = Step<SubReconcilerOutcome> & {
  /** Whether operations rely on this step. No operation acts in a pass in which this step acts. */
  readonly goesFirst?: true;
  /** Whether the conditions ignore this step, so that waiting for `Ready` does not depend on it. */
  readonly isUnreported?: true;
};

export function subReconciler(
  options: Omit<SubReconciler, 'plan'>,
  plan: SubReconciler['plan'],
): SubReconciler {
  return { ...options, plan };
}

/** Adds to the status. `outcome` sums up the pass, and `actions` are all actions of the pass. */
export type Reporter = (
  input: PlanInput,
  outcome: StepOutcome,
  soFar: EtcdClusterStatus,
  actions: readonly Action[],
) => Report;

export type Report = {
  readonly status?: Partial<EtcdClusterStatus>;
  /** Each replaces an earlier condition of the same type. */
  readonly conditions?: readonly (BareCondition | undefined)[];
  readonly warnings?: readonly Warning[];
  /** The remedies that no condition carries. */
  readonly remedies?: readonly Remedy[];
  /** Events about a state instead of an action. Return each only once, when the state begins. */
  readonly events?: readonly Action[];
  /** Whether a step waits for this status to be recorded, so that the next pass is due at once. */
  readonly isUrgent?: boolean;
};

/** What the outcome does, or why it does nothing. */
export function describeOutcome(outcome: StepOutcome): string {
  if (outcome.then !== 'act') return outcome.then === 'continue' ? 'as specified' : outcome.message;
  const work = outcome.actions.filter((one) => one.kind !== 'emit-event').map(describeAction);
  return [...new Set(work)].join(', ');
}
