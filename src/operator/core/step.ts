import type { Cause, Verdict } from '../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { formedId } from '../features/restore/open-restore.ts';
import type { AskedUpdate } from '../features/upgrades/observed.ts';
import type { Action } from './action.ts';
import { reconcileLimits } from './limits.ts';
import type { MemberAddress } from './member-plan.ts';
import type { Observed } from './observed.ts';
import {
  type ClusterState,
  hasQuorum,
  type Intent,
  isInMemory,
  type MemberState,
  type Mode,
} from './state.ts';

/** What the core and the features agree on: inputs, steps, outcomes and reports. */

/** What a pass sees. No clock, no environment: the same input gives the same outcome. */
export type StepInput = {
  readonly cluster: EtcdCluster;
  readonly observed: Observed;
  readonly nowMs: number;
  readonly settings: ReconcileSettings;
  /** Added by the upgrades feature, once a template has run well. */
  readonly askedUpdate?: AskedUpdate;
};

/** The input with the state that is derived from it, once for all steps. */
export type PlanInput = StepInput & { readonly state: ClusterState };

export type ReconcileSettings = {
  /** `repository:tag` of the operator's own image: one image holds both programs. */
  readonly defaultImage: string;
  /** True for `up`, whose members run this program whatever their image. */
  readonly ignoresImages?: true;
  /** false: `up --no-failover`, or the operator's `--fast-failover=false`. */
  readonly fastFailover: boolean;
  readonly addresses: MemberAddresses;
  readonly advice: Advice;
  /** The DNS domain of Kubernetes services; the default is `cluster.local`. */
  readonly clusterDomain?: string | undefined;
  /** Whether the pods of new clusters leave their user IDs to the platform. */
  readonly assignedUserIds?: boolean;
  /** Where the operator's pods run; undefined outside Kubernetes. */
  readonly operatorNamespace?: string;
};

export type MemberAddresses = {
  /** Where a new member listens: a pod's DNS name, a port on loopback. */
  of(cluster: EtcdCluster, memberName: string, ordinal: number): MemberAddress;
  /** What clients of the whole cluster are told to use. */
  clientEndpoint(cluster: EtcdCluster): string;
};

/** What a user of this platform types to follow a message's advice. */
export type Advice = {
  annotate(cluster: EtcdCluster, key: string, value: string): string;
  createSecret(cluster: EtcdCluster, name: string, key: string): string;
  /** Takes a volume away from its member and keeps its data. */
  retainVolume(cluster: EtcdCluster, volumeName: string): string;
};

/** The first outcome that is not `continue` ends the pass. `reason` is that of `Progressing`. */
export type StepOutcome =
  | { readonly then: 'continue' }
  | { readonly then: 'act'; readonly reason: string; readonly actions: readonly Action[] }
  | ({ readonly then: 'wait'; readonly ms: number } & Cause)
  /** Blocked until a user changes something. Every pass still tries `retries`. */
  | ({ readonly then: 'fail'; readonly retries?: readonly Action[] } & Cause);

export const proceed: StepOutcome = { then: 'continue' };

/** Proceeds if there are no actions. */
export function act(reason: string, actions: readonly Action[]): StepOutcome {
  return actions.length === 0 ? proceed : { then: 'act', reason, actions };
}

export function waitFor(
  reason: string,
  message: string,
  ms: number = reconcileLimits.settleWaitMs,
): StepOutcome {
  return { then: 'wait', ms, reason, message };
}

export function fail(reason: string, message: string, retries?: readonly Action[]): StepOutcome {
  return { then: 'fail', reason, message, ...(retries && { retries }) };
}

/** What a step can demand of the cluster. It is skipped while one of its needs is not met. */
const needs = {
  formed: ({ state }) => state.hasFormed,
  unformed: ({ state }) => !state.hasFormed,
  /** A quorum of one cluster has just confirmed the member list, and the status has its id. */
  quorum: ({ cluster, state }) =>
    hasQuorum(state) && !state.clusterIdConflict && (formedId(cluster) !== '' || !state.clusterId),
  noQuorum: ({ state }) => !hasQuorum(state) && state.clusterIdConflict === undefined,
  /** etcd accepts the operator's privileged calls. */
  login: ({ state }) => !state.isLoginRefused,
  disks: ({ cluster }) => !isInMemory(cluster),
  memory: ({ cluster }) => isInMemory(cluster),
} satisfies Record<string, (input: PlanInput) => boolean>;

type Demands = {
  readonly needs: readonly (keyof typeof needs)[];
  /** The modes in which the step runs; by default only `Running`. */
  readonly modes?: readonly Mode[] | 'all';
};

type Plan = (input: PlanInput) => StepOutcome;
export type Step = Plan & Pick<Demands, 'needs'>;

/** For steps that a recovery relies on. */
export const alsoInRecovery: readonly Mode[] = ['Running', 'Recovering'];

export function step({ needs: wanted, modes = ['Running'] }: Demands, plan: Plan): Step {
  const guarded: Plan = (input) => {
    const isInMode = modes === 'all' || modes.includes(input.state.mode);
    return isInMode && wanted.every((need) => needs[need](input)) ? plan(input) : proceed;
  };
  return Object.assign(guarded, { needs: wanted });
}

/** What a feature adds to a pass besides its steps. Where two differ, the later one wins. */
export type Feature = {
  /** Completes the input before the state is derived. */
  readonly prepare?: (input: StepInput) => StepInput;
  /** These two see the state before any mode or intent is decided. */
  readonly mode?: (input: PlanInput) => Mode | undefined;
  readonly intent?: (input: PlanInput, member: MemberState) => Intent | undefined;
  /** May replace the outcome of the steps. */
  readonly review?: (input: PlanInput, outcome: StepOutcome) => StepOutcome;
  readonly report?: (input: PlanInput, outcome: StepOutcome, soFar: EtcdClusterStatus) => Report;
};

export type Report = {
  readonly status?: Partial<EtcdClusterStatus>;
  /** Each replaces an earlier one of its type. */
  readonly conditions?: readonly (Verdict | undefined)[];
  readonly warnings?: readonly string[];
  /** Events about a state and not an action; each is due once, when the state begins. */
  readonly events?: readonly Action[];
};
