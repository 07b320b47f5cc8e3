/**
 * The EtcdCluster resource as the operator sees it: parsed once (parse.ts), every default filled
 * in, so that nothing inside asks again whether a field is there. Field names are those of the
 * community's etcd operator where it has them. A field that does nothing yet is not here and not
 * in the CRD (crd.ts).
 */

import type { AuthSpec } from './auth-spec.ts';
import type { AutoGrow } from './auto-grow.ts';
import type { MaintenanceSpec } from './maintenance-spec.ts';
import type { MaintenanceStatus } from './maintenance-status.ts';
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
  /** What a new manifest would be refused for; the cluster runs with it, from before the rule. */
  readonly warnings: readonly string[];
};

export type ClusterMetadata = {
  readonly name: string;
  readonly namespace: string;
  /** Also the initial-cluster-token: two clusters that ever had the same name stay strangers. */
  readonly uid: string;
  readonly generation: number;
  readonly annotations: Readonly<Record<string, string>>;
  readonly isBeingDeleted: boolean;
};

export type EtcdClusterSpec = {
  /** Voting members wanted, at least 1. Even sizes work and are warned about. */
  readonly size: number;
  /** Image tag, for example `v0.1.0`; undefined: what runs stays, a new cluster has the operator's. */
  readonly version: string | undefined;
  /** Repository path without a tag; undefined: as with `version`. */
  readonly imageRegistry: string | undefined;
  /** A whole image reference; stands above `version` and `imageRegistry`. */
  readonly image: string | undefined;
  readonly storageSpec: StorageSpec;
  /** Flags for the server, `--name=value` each; flags that the operator owns are refused. */
  readonly etcdOptions: readonly string[];
  readonly podTemplate: PodTemplate;
  readonly fastFailover: { readonly enabled: boolean };
  /** Left out: everything is plain. */
  readonly tls?: TlsSpec;
  /** Left out: etcd's authentication is as somebody has left it. */
  readonly auth?: AuthSpec;
  readonly recovery?: RecoverySpec;
  /** Left out: a new cluster is empty. */
  readonly bootstrap?: BootstrapSpec;
  /** Left out: no backup is to take this cluster's place. */
  readonly restore?: RestoreSpec;
  /** Left out: a full store is reported, and members are defragmented by hand. */
  readonly maintenance?: MaintenanceSpec;
};

export type StorageSpec = {
  /** '' is a PersistentVolumeClaim, Memory a tmpfs that lives and dies with its pod. */
  readonly medium: '' | 'Memory';
  readonly accessModes: string;
  readonly storageClassName: string | undefined;
  /** A Kubernetes quantity. May grow; the claims are expanded in place. */
  readonly volumeSizeRequest: string;
  /** Left out: volumes have the size above. */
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

/** Handed to the pod as written; the API server is the one that checks these. */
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
  readonly maintenance?: MaintenanceStatus | undefined;
  /** Left out where there is none. */
  readonly backup?: ClusterBackups | undefined;
  /** Left out unless the cluster gives way to a backup. */
  readonly restoring?: RestoringStatus | undefined;
  /** The backup that the cluster began with. */
  readonly restored?: RestoredStatus;
};

export type ClusterBackups = {
  readonly lastSuccessful: SavedBackup;
  readonly lastVerified?: SavedBackup;
};

/** An EtcdBackup that succeeded; it may be deleted since. */
export type SavedBackup = {
  readonly name: string;
  readonly time: string;
  readonly revision: number;
  readonly location: string;
};

export type RestoredStatus = {
  /** Set when the restore point may be earlier than the requested one. */
  readonly warning?: string;
  /** Where it is; left out when that was not seen. */
  readonly backup?: string;
  readonly savedAt?: string;
  readonly revision?: number;
  readonly keys?: number;
  /** Of the cluster that began with it, in hexadecimal. */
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
  | 'Restoring' // a backup takes the place of its data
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
  /** Hexadecimal; empty until etcd has given one. */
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
  /** When the operator last had it give free space back to its disk. */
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
