import type { KubernetesObject } from '@kubernetes/client-node';
import type { MemberPlan, VolumePlan } from '../api/member-plan.ts';
import type { RestoreSource } from '../api/restore-spec.ts';
import type { SecretPlan } from '../api/secret-plan.ts';
import type { AccessChange } from './observed-access.ts';

/**
 * Everything reconcile can ask for. An executor runs the actions of one pass in order and stops at
 * the first that fails; the next pass starts from what is then observed. Every action is safe to
 * repeat: when its effect is already there (etcd answers «peer URL exists», «member not found»,
 * «can only promote a learner»; Kubernetes answers 404 to a delete) it has succeeded.
 *
 * Two executors understand them: Kubernetes (StatefulSets, claims, pods; objects rendered by
 * resources/) and local processes (`etcd-ts up`). `via` names the members to ask, best first; the
 * executor knows their addresses.
 */
export type Action =
  /** Server-side apply. The local executor only remembers kind, name and hash. */
  | { readonly kind: 'apply-object'; readonly object: KubernetesObject; readonly hash: string }
  /** Writes certificates, after making those that are to be issued. Each time with new keys. */
  | { readonly kind: 'write-secret'; readonly secret: SecretPlan }
  | { readonly kind: 'ensure-volume'; readonly volume: VolumePlan }
  /** Asks for a larger size; a refusal is written on the volume and is no failure. */
  | {
      readonly kind: 'grow-volume';
      readonly memberName: string;
      readonly volumeId: string;
      readonly volumeName: string;
      readonly sizeRequest: string;
    }
  /** Whether the volume goes with the cluster when that is deleted. Changes nothing else of it. */
  | {
      readonly kind: 'own-volume';
      readonly memberName: string;
      readonly volumeId: string;
      readonly volumeName: string;
      readonly isOwned: boolean;
    }
  /** Makes an earlier cluster's volume one of this cluster's, data and all. */
  | ({ readonly kind: 'adopt-volume' } & VolumeNamed)
  /** Keeps the data but takes it out of the cluster's hands: no owner, marked as retained. */
  | ({ readonly kind: 'retain-volume'; readonly until?: string } & VolumeNamed)
  | ({ readonly kind: 'delete-volume' } & VolumeNamed)
  /** Keeps the data of a cluster that a restore replaces, out of the way of its successor's. */
  | ({ readonly kind: 'set-volume-aside'; readonly clusterId: string } & VolumeNamed)
  /** The other way round, before the successor has formed. */
  | ({ readonly kind: 'take-volume-back' } & VolumeNamed)
  /** Creates or changes a member's workload. A changed template restarts its process gracefully. */
  | { readonly kind: 'ensure-member'; readonly member: MemberPlan }
  /**
   * From its next start on the member joins instead of founding, whatever starts it: the workload
   * and what runs of it are told so. Restarts nothing.
   */
  | { readonly kind: 'settle-member'; readonly memberName: string; readonly uid: string }
  /** One process, no more and no less, of the template that the workload has. */
  | { readonly kind: 'run-member'; readonly memberName: string; readonly uid: string }
  /** Deletes the workload, precondition UID; the process ends with SIGTERM. Data stays. */
  | { readonly kind: 'delete-member'; readonly memberName: string; readonly uid: string }
  /** Merges the volume's identity into the workload's annotations; restarts nothing. */
  | { readonly kind: 'record-volume'; readonly memberName: string; readonly volumeId: string }
  /** Lets a gated instance run (removes the pod's scheduling gate), precondition UID. */
  | {
      readonly kind: 'start-instance';
      readonly memberName: string;
      readonly instanceName: string;
      readonly instanceUid: string;
    }
  | {
      readonly kind: 'add-learner';
      readonly memberName: string;
      readonly peerUrl: string;
      readonly via: readonly string[];
    }
  | {
      readonly kind: 'promote-member';
      readonly memberName: string;
      readonly memberId: bigint;
      readonly via: readonly string[];
    }
  | {
      readonly kind: 'remove-member';
      readonly memberName: string;
      readonly memberId: bigint;
      readonly via: readonly string[];
    }
  /** The URLs by which the others reach the member. */
  | {
      readonly kind: 'update-member';
      readonly memberName: string;
      readonly memberId: bigint;
      readonly peerUrls: readonly string[];
      readonly via: readonly string[];
    }
  /** Removes the versions of keys before this revision. */
  | { readonly kind: 'compact'; readonly revision: number; readonly via: readonly string[] }
  | {
      readonly kind: 'disarm-alarm';
      readonly memberName: string;
      readonly memberId: bigint;
      readonly via: readonly string[];
    }
  /** `memberId` 0: the alarm CORRUPT that names nobody. */
  | {
      readonly kind: 'disarm-corrupt';
      readonly memberName: string;
      readonly memberId: bigint;
      readonly via: readonly string[];
    }
  /** Gives the free space of the member's file back to its disk; `via` is the member. */
  | {
      readonly kind: 'defragment';
      readonly memberName: string;
      readonly via: readonly string[];
    }
  /** Must reach the leader itself, so `via` is the leader. */
  | {
      readonly kind: 'move-leader';
      readonly fromName: string;
      readonly toName: string;
      readonly toId: bigint;
      readonly via: readonly string[];
    }
  | { readonly kind: 'change-access'; readonly change: AccessChange }
  | TrialAction
  | ForgetLeader
  | EmitEvent;

export type TrialAction =
  /** Restores a backup for a trial, beside the members that serve: they notice nothing of it. */
  | { readonly kind: 'try-restore'; readonly source: RestoreSource; readonly image: string }
  /** Removes the trial and what it has restored. */
  | { readonly kind: 'end-trial'; readonly uid: string };

/** `volumeName` is for finding it, `volumeId` says that it is the one that is meant. */
type VolumeNamed = {
  readonly memberName: string;
  readonly volumeId: string;
  readonly volumeName: string;
};

/**
 * Failover.ForgetLeader. First `forgetters` in parallel without campaign; as soon as `needed` of
 * them have forgotten (or say «no longer so»: then stop, somebody else was faster) the candidate,
 * with campaign. Every answer names what the member did. The executor appends a FailoverRecord
 * whatever the outcome, so that the rate limit also counts failures.
 */
export type ForgetLeader = {
  readonly kind: 'forget-leader';
  readonly leaderName: string;
  readonly leaderId: bigint;
  readonly term: number;
  readonly evidence: string;
  readonly candidate: string;
  readonly forgetters: readonly string[];
  readonly needed: number;
};

/** Recorded against the EtcdCluster after the actions before it have succeeded. */
export type EmitEvent = {
  readonly kind: 'emit-event';
  readonly type: 'Normal' | 'Warning';
  readonly reason: EventReason;
  readonly message: string;
};

export type EventReason =
  | 'BootstrapStarted'
  | 'ServiceApplied'
  | 'DisruptionBudgetApplied'
  | 'CertificatesWritten'
  | 'CertificatesNotReady'
  | 'PeerUrlChanged'
  | 'LearnerAdded'
  | 'MemberStarted'
  | 'MemberPromoted'
  | 'MemberRemoved'
  | 'WorkloadDeleted'
  | 'VolumeLost'
  | 'VolumeDeleted'
  | 'VolumeRetained'
  | 'VolumeRetention'
  | 'VolumesAdopted'
  | 'RestoreStarted'
  | 'RestoreNotStarted'
  | 'RestoreTakenBack'
  | 'PutBack'
  | 'VolumeExpanded'
  | 'Compacted'
  | 'AlarmDisarmed'
  | 'Defragmented'
  | 'LeaderMoved'
  | 'LeaderForgotten'
  | 'RollOutMember'
  | 'MemberCannotStart'
  | 'EvenSize'
  | 'PassedOver'
  | 'Paused'
  | 'AccessChanged'
  | 'QuorumLost'
  | 'RecoveringQuorum'
  | 'QuorumRecovered'
  | 'Refused';
