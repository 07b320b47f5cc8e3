import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { Action } from './action.ts';
import type { Observed } from './observed.ts';

/** What a step sees. No clock, no environment: the same input gives the same outcome. */
export type StepInput = {
  readonly cluster: EtcdCluster;
  readonly observed: Observed;
  readonly nowMs: number;
  readonly settings: ReconcileSettings;
};

export type ReconcileSettings = {
  /** `repository:tag` of the operator's own image: one image holds both programs. */
  readonly defaultImage: string;
  /** false: `up --no-failover`, or the operator's `--fast-failover=false`. */
  readonly fastFailover: boolean;
  readonly addresses: MemberAddresses;
  /** The DNS domain of Kubernetes services; the default is `cluster.local`. */
  readonly clusterDomain?: string | undefined;
};

/** Where a member listens: a pod's DNS name, a port on loopback. Never changes for a name. */
export type MemberAddresses = {
  of(cluster: EtcdCluster, memberName: string, ordinal: number): MemberAddress;
  /** What clients of the whole cluster are told to use. */
  clientEndpoint(cluster: EtcdCluster): string;
};

export type MemberAddress = { readonly peerUrl: string; readonly clientUrl: string };

/** The first outcome that is not `continue` ends the pass. */
export type StepOutcome =
  | { readonly then: 'continue' }
  | { readonly then: 'act'; readonly reason: ProgressReason; readonly actions: readonly Action[] }
  | {
      readonly then: 'wait';
      readonly ms: number;
      readonly reason: ProgressReason;
      readonly message: string;
    }
  /** The step is blocked until a user or the environment changes something. Warns once. */
  | {
      readonly then: 'fail';
      readonly reason: ProgressReason;
      readonly message: string;
      /** Actions that every pass retries anyway; they disturb no member. */
      readonly retries?: readonly Action[];
    };

/** Reasons of the Progressing condition; documented, so scripts may wait for them. */
export type ProgressReason =
  | 'ClusterStable'
  | 'Deleting'
  | 'Paused'
  | 'FailingOver'
  | 'Bootstrapping'
  | 'WaitingForQuorum'
  | 'RecoveringQuorum'
  | 'ApplyingServices'
  | 'IssuingCertificates'
  | 'ChangingTls'
  | 'TrackingVolumes'
  | 'ReplacingMember'
  | 'RemovingMember'
  | 'AddingMember'
  | 'PromotingMember'
  | 'RollingOut'
  | 'ExpandingVolumes'
  | 'MakingRoom'
  | 'Defragmenting'
  | 'ClusterIdMismatch'
  | 'WaitingForHealth'
  | 'AuthenticationOn'
  | 'UnknownMember'
  | 'AdoptingVolumes'
  | 'Restoring'
  | 'PuttingBack'
  | 'NameTaken'
  | 'ChangingAccess';

/**
 * The result of one pass. The edge executes `actions` in order, writes `status` when it differs
 * from the one stored, and comes back at the latest after `requeueAfterMs` (at once after actions).
 */
export type ReconcileResult = {
  readonly actions: readonly Action[];
  readonly status: EtcdClusterStatus;
  readonly requeueAfterMs: number;
  readonly outcome: StepOutcome;
};
