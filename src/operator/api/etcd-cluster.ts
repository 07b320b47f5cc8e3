/**
 * The EtcdCluster resource after parsing (parse.ts), with every default filled in. Field names
 * follow the community's etcd operator where it has them. Only implemented fields appear here and
 * in the CRD (crd.ts).
 */

import type { AuthSpec } from './auth-spec.ts';
import type { AutoGrow } from './auto-grow.ts';
import type { MaintenanceSpec } from './maintenance-spec.ts';
import type { MaintenanceStatus } from './maintenance-status.ts';
import type { TlsStage } from './member-plan.ts';
import type { RecoverySpec } from './recovery-spec.ts';
import type { RecoveryStatus } from './recovery-status.ts';
import type { BootstrapSpec, RestoreSpec, RestoringStatus } from './restore-spec.ts';
import type { TlsSpec } from './tls-spec.ts';

export const apiGroup = 'etcd-ts.dev';
export const apiVersion = 'etcd-ts.dev/v1alpha1';
export const clusterKind = 'EtcdCluster';
export const clusterPlural = 'etcdclusters';

/** `disabled` pauses the operator for this cluster: nothing changes, status is still refreshed. */
export const reconcileAnnotation = 'etcd-ts.dev/reconcile';

export type EtcdCluster = {
  readonly metadata: ClusterMetadata;
  readonly spec: EtcdClusterSpec;
  readonly status: EtcdClusterStatus | undefined;
  /** Rule violations that are tolerated because the cluster predates the rule. */
  readonly warnings: readonly string[];
};

export type ClusterMetadata = {
  readonly name: string;
  readonly namespace: string;
  /** Doubles as the initial-cluster-token, so clusters that reuse a name get different ids. */
  readonly uid: string;
  readonly generation: number;
  readonly annotations: Readonly<Record<string, string>>;
  readonly isBeingDeleted: boolean;
};

export type EtcdClusterSpec = {
  /** Voting members wanted, at least 1. Even sizes work and are warned about. */
  readonly size: number;
  /**
   * The image tag. If undefined, a running cluster keeps its tag and a new one gets the operator's.
   */
  readonly version: string | undefined;
  /** The repository path without a tag; defaults like `version`. */
  readonly imageRegistry: string | undefined;
  /** A full image reference, which overrides `version` and `imageRegistry`. */
  readonly image: string | undefined;
  readonly storageSpec: StorageSpec;
  /** Flags for the server, `--name=value` each; flags that the operator owns are refused. */
  readonly etcdOptions: readonly string[];
  readonly podTemplate: PodTemplate;
  readonly fastFailover: { readonly enabled: boolean };
  /** If absent, no port uses TLS. */
  readonly tls?: TlsSpec;
  /** If absent, the operator does not manage authentication. */
  readonly auth?: AuthSpec;
  readonly recovery?: RecoverySpec;
  /** If absent, a new cluster starts empty. */
  readonly bootstrap?: BootstrapSpec;
  /** Requests an in-place restore. */
  readonly restore?: RestoreSpec;
  /** If absent, a full store is only reported and defragmentation is manual. */
  readonly maintenance?: MaintenanceSpec;
};

export type StorageSpec = {
  /** '' is a PersistentVolumeClaim, Memory a tmpfs that lives and dies with its pod. */
  readonly medium: '' | 'Memory';
  readonly accessModes: string;
  readonly storageClassName: string | undefined;
  /** A Kubernetes quantity. May grow; the claims are expanded in place. */
  readonly volumeSizeRequest: string;
  /** If absent, volumes keep the requested size. */
  readonly autoGrow?: AutoGrow;
  readonly retentionPolicy: RetentionPolicy;
};

export type RetentionPolicy = {
  /** What happens to the volumes when the EtcdCluster is deleted. */
  readonly whenDeleted: 'Retain' | 'Delete';
  /** What happens to the volume of a member that was removed. */
  readonly whenScaled: 'Retain' | 'Delete';
};

export type PodTemplate = {
  readonly metadata: {
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
  };
  readonly spec: PodTemplateSpec;
};

/** Passed to the pod unchanged; the API server validates these fields. */
export type PodTemplateSpec = {
  readonly affinity?: object;
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly tolerations?: readonly object[];
  readonly topologySpreadConstraints?: readonly object[];
  readonly resources?: {
    readonly requests?: Readonly<Record<string, string | number>>;
    readonly limits?: Readonly<Record<string, string | number>>;
  };
  readonly priorityClassName?: string;
  readonly schedulerName?: string;
  readonly imagePullSecrets?: readonly { readonly name?: string }[];
  readonly imagePullPolicy?: string;
  /** Merged over the operator's restricted pod security context, field by field. */
  readonly securityContext?: object;
};

export type EtcdClusterStatus = {
  readonly observedGeneration: number;
  readonly phase: ClusterPhase;
  /** Members that have a workload (StatefulSet or process), for the scale subresource. */
  readonly currentReplicas: number;
  readonly readyReplicas: number;
  /** `2/3`, for the printer column. */
  readonly ready: string;
  /** Members in etcd's own list, learners included. */
  readonly memberCount: number;
  readonly updatedMembers: number;
  /** The lowest version a member reports; empty while none does. */
  readonly currentVersion: string;
  /** Hexadecimal; empty while unknown. */
  readonly leaderID: string;
  /** Hexadecimal. Set once and never cleared: its presence means «this cluster has formed». */
  readonly clusterID: string;
  readonly selector: string;
  readonly endpoints: ClientEndpoints;
  readonly members: readonly MemberStatus[];
  readonly conditions: readonly Condition[];
  readonly warnings: readonly string[];
  readonly failover: FailoverStatus | undefined;
  readonly recovery?: RecoveryStatus | undefined;
  /**
   * The TLS stages that the members had when a quorum was last seen; absent for a plain cluster.
   * `uid` names the EtcdCluster, because a status that a backup tool brought back may be stale.
   */
  readonly tlsStages?:
    | { readonly uid: string; readonly peer: TlsStage; readonly client: TlsStage }
    | undefined;
  readonly maintenance?: MaintenanceStatus | undefined;
  /** Absent until a backup has succeeded. */
  readonly backup?: ClusterBackups | undefined;
  /** Present only during an in-place restore. */
  readonly restoring?: RestoringStatus | undefined;
  /** The backup that the cluster was restored from. */
  readonly restored?: RestoredStatus;
};

export type ClusterBackups = {
  readonly lastSuccessful: SavedBackup;
  readonly lastVerified?: SavedBackup;
};

/** A successful EtcdBackup, whose object may since have been deleted. */
export type SavedBackup = {
  readonly name: string;
  readonly time: string;
  readonly revision: number;
  readonly location: string;
};

export type RestoredStatus = {
  /** Set when the restore point may be earlier than the requested one. */
  readonly warning?: string;
  /** The backup's location; absent if it was not observed. */
  readonly backup?: string;
  readonly savedAt?: string;
  readonly revision?: number;
  readonly keys?: number;
  /** The restored cluster's id, in hexadecimal. */
  readonly clusterID: string;
};

export type ClientEndpoints = {
  readonly client: string;
  readonly members: readonly string[];
  /** The Secret with what a client needs for TLS. */
  readonly secret?: string;
};

export type ClusterPhase =
  | 'Creating'
  | 'Restoring' // its data is being replaced by a backup
  | 'Healthy'
  | 'Progressing'
  | 'Degraded'
  | 'QuorumLost'
  | 'Paused'
  | 'Deleting';

export type MemberPhase =
  | 'Pending' // no process yet
  | 'Joining' // in the member list, has not reported yet
  | 'Learner'
  | 'Ready'
  | 'Unhealthy'
  | 'Replacing' // its volume is lost
  | 'Removing'; // no longer in the member list

export type MemberStatus = {
  readonly name: string;
  /** Hexadecimal; empty until etcd has assigned an id. */
  readonly id: string;
  readonly phase: MemberPhase;
  readonly role: 'leader' | 'follower' | 'learner' | 'unknown';
  readonly version: string;
  readonly isHealthy: boolean;
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  readonly revision: number;
  readonly raftTerm: number;
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  readonly alarms: readonly string[];
  readonly templateHash: string;
  readonly volume: string;
  readonly node: string;
  /** Why it is not Ready; empty when it is. */
  readonly reason: string;
  readonly lastTransitionTime: string;
  /** When the operator last defragmented the member. */
  readonly defragmentedTime?: string;
};

export type Condition = {
  readonly type:
    | 'Available'
    | 'Progressing'
    | 'Degraded'
    | 'StorageHealthy'
    | 'TLSReady'
    | 'AuthReady'
    | 'QuorumLost'
    | 'DataLossPossible'
    | 'BackupReady';
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
  readonly observedGeneration: number;
  readonly lastTransitionTime: string;
};

/** The last time the operator told the survivors of a dead leader to forget it. */
export type FailoverStatus = {
  readonly count: number;
  readonly lastTime: string;
  readonly leader: string;
  readonly term: number;
  readonly candidate: string;
  readonly evidence: string;
};
