import type { KubernetesObject } from '@kubernetes/client-node';
import type { EtcdBackup } from '../api/etcd-backup.ts';
import type { RestoredStatus } from '../api/etcd-cluster.ts';
import type { MemberBirth, MemberTls } from '../api/member-plan.ts';
import type { ObservedAccess } from './observed-access.ts';
import type { ObservedBackups } from './observed-backups.ts';

/**
 * One frozen picture of a cluster, taken by an observe edge (Kubernetes, or local processes) and
 * the only thing reconcile looks at besides the resource itself. Words are neutral: a *workload*
 * is what keeps one member's process running (a StatefulSet with one replica; a supervised
 * process), a *volume* is its data (a PersistentVolumeClaim; a directory), an *instance* is one
 * life of the process's container (a pod).
 *
 * Duties of an edge:
 * - Read your own writes: every action this operator has executed must be visible (wait until the
 *   caches have caught up, or read live). The rule «never two members down» rests on it.
 * - Unknown is a value. A member that does not answer is `unreachable`, never an exception.
 * - Workloads, volumes and objects of this cluster's UID only, but `takenNames` of everything.
 */
export type Observed = {
  readonly objects: readonly ObservedObject[];
  readonly workloads: readonly ObservedWorkload[];
  /** Memory volumes too: read-objects.ts makes one of each pod (`readMemoryVolume`). */
  readonly volumes: readonly ObservedVolume[];
  readonly instances: readonly ObservedInstance[];
  /**
   * Member names that must not be given to a new member although no volume of this cluster has
   * them: volumes that an earlier cluster of the same name left behind, for example.
   */
  readonly takenNames: readonly string[];
  /** What an earlier cluster of this name left on purpose, and could go on with. */
  readonly keptVolumes: readonly KeptVolume[];
  /** What restores have replaced: kept, and nobody's data any more. */
  readonly replacedVolumes?: readonly ReplacedVolume[];
  /** Objects of others in places that ours need, found when a write was refused. */
  readonly strangers: readonly Stranger[];
  /** What each member says, asked at its own address; listed members without a workload too. */
  readonly views: readonly MemberView[];
  readonly streams: readonly ObservedStream[];
  /** Oldest first, at most `failoverBounds.recordsMax`; kept by the edge across passes. */
  readonly failovers: readonly FailoverRecord[];
  /** undefined: the cluster has nothing to do with TLS. */
  readonly tls?: ObservedTls | undefined;
  /** Left out where nothing is declared, or nobody looks after users. */
  readonly access?: ObservedAccess | undefined;
  /** Left out where nobody looks after backups. */
  readonly backups?: ObservedBackups | undefined;
  /** The EtcdBackups of the namespace, whatever cluster they are of, that a restore could name. */
  readonly restorable?: readonly EtcdBackup[] | undefined;
  /** Of the backup that `spec.restore` names; undefined: there is none. */
  readonly trial?: ObservedTrial | undefined;
};

/** A backup is restored somewhere else, to see whether it can be: a Job, or a process. */
export type ObservedTrial = {
  /** '' where none could be made, and `message` says why. */
  readonly uid: string;
  /** Of the source that is tried (`restoreHash`). */
  readonly hash: string;
  readonly state: 'running' | 'passed' | 'failed';
  /** What it waits for, or why it has failed; '' when all is well. */
  readonly message: string;
  readonly isBeingDeleted: boolean;
};

/** What certificates are made from. */
export type ObservedTls = {
  readonly secrets: readonly ObservedSecret[];
  /** The cluster's Certificates; undefined: cert-manager is not installed, or not asked. */
  readonly managed: readonly KubernetesObject[] | undefined;
  /** Why, by name, those cannot be written that were tried a moment ago. */
  readonly unwritten?: ReadonlyMap<string, string>;
};

export type ObservedSecret = {
  readonly name: string;
  readonly isOurs: boolean;
  /** Decoded. */
  readonly data: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** Why it could not be read; then nothing else of it is known. */
  readonly refusal: SecretRefusal | undefined;
};

export type SecretRefusal = {
  readonly reason: 'NotPermitted' | 'SecretUnreadable';
  readonly message: string;
};

export type KeptVolume = {
  readonly memberName: string;
  readonly name: string;
  readonly id: string;
  /** The UID of the cluster that left it. */
  readonly clusterUid: string;
  /** A workload or process of that cluster is still there. */
  readonly isInUse: boolean;
};

export type ReplacedVolume = {
  readonly memberName: string;
  readonly name: string;
  readonly id: string;
  /** Of the cluster whose data it has, in hexadecimal. */
  readonly clusterId: string;
  /** A Kubernetes quantity; left out where a volume has no size of its own. */
  readonly sizeRequest?: string | undefined;
  /** What a person types to remove all of that cluster. */
  readonly removal: string;
};

export type Stranger = { readonly kind: string; readonly name: string };

/** A child object that is neither workload, volume nor pod: services, the disruption budget. */
export type ObservedObject = {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  /** The content hash annotation that the operator wrote; '' when it is missing. */
  readonly hash: string;
  /** What is really there; undefined where only the operator could change it. */
  readonly content: KubernetesObject | undefined;
  readonly isBeingDeleted: boolean;
};

export type ObservedWorkload = {
  readonly memberName: string;
  readonly uid: string;
  readonly ordinal: number;
  /** How the member is told to start on an empty disk (see MemberBirth). */
  readonly birth: MemberBirth;
  /** The template the workload asks for; the instance may still run an older one. */
  readonly templateHash: string;
  /** The image that it was given; '' when it cannot be told. */
  readonly image: string;
  /** Its image or command line is not the one that it was given. */
  readonly isAltered: boolean;
  /** How many processes it is told to run; ours is 1. */
  readonly replicas: number;
  /**
   * An instance of another revision is about to be restarted ('': not known yet to which);
   * undefined: every instance stays.
   */
  readonly revision: string | undefined;
  /** The volume its identity is bound to; '' until known (Memory before the pod exists). */
  readonly volumeId: string;
  /** How large its volume was when it was given its quota; undefined: before there was one. */
  readonly volumeBytes?: number | undefined;
  /** How its ports are secured; undefined: they are plain. */
  readonly tls?: MemberTls | undefined;
  /** The word with which it was told to go on alone. */
  readonly recovery?: string | undefined;
  /** A hash of the source that its first data is restored from; undefined: it begins empty. */
  readonly restoreHash?: string | undefined;
  readonly isBeingDeleted: boolean;
};

export type ObservedVolume = {
  readonly memberName: string;
  /** Object or directory name, for people. */
  readonly name: string;
  /** Identity of the disk: a claim's UID, a marker file's content, a Memory pod's UID. */
  readonly id: string;
  readonly state: 'pending' | 'bound' | 'lost' | 'deleting';
  /** Kept on purpose after its member was removed; nobody may use it. */
  readonly isRetained: boolean;
  /** When a retained volume expires; undefined if it is kept until a user deletes it. */
  readonly keptUntilMs?: number;
  /** It is deleted with the cluster; undefined where there is no such thing. */
  readonly isOwned: boolean | undefined;
  /** The node that it was made for, if that does not exist any more; '' otherwise or unknown. */
  readonly lostNode: string;
  /** The UID of the earlier cluster whose data it has; '' for a volume that began empty. */
  readonly origin: string;
  /** The cluster in whose place it was made, by a restore; undefined for any other. */
  readonly replaces?: string | undefined;
  /** A Kubernetes quantity; '' where a volume has no size of its own. */
  readonly sizeRequest: string;
  /** What is there of it: the disk may still be growing. undefined: it has no size of its own. */
  readonly bytes?: number | undefined;
  /** The operator has asked for more than it began with. */
  readonly hasGrown?: boolean | undefined;
  /** Why its driver does not make it as large as was asked for; '' when nothing is wrong. */
  readonly resizeProblem?: string | undefined;
  /** The last larger size that it was refused, and why. */
  readonly refusedSize: { readonly size: string; readonly why: string } | undefined;
};

export type ObservedInstance = {
  readonly memberName: string;
  /** The pod's UID; for a process its pid and start time. */
  readonly uid: string;
  readonly name: string;
  readonly templateHash: string;
  readonly revision: string;
  readonly isReady: boolean;
  /** `waiting` covers everything before the process runs, `reason` says which. */
  readonly container:
    | { readonly state: 'waiting'; readonly reason: string }
    | { readonly state: 'running'; readonly startedMs: number }
    | { readonly state: 'terminated'; readonly reason: string; readonly exitCode: number };
  /** What holds a waiting container up, in the words of kubelet or the scheduler. */
  readonly message: string;
  readonly restartCount: number;
  /** The end of what the process last ended with had to say; '' when it never ended. */
  readonly lastWords: string;
  /** How it last ended, such as `OOMKilled (exit code 137)`; '' when it never did. */
  readonly lastEnd: string;
  /** What was restored before its first start; undefined until that is done. */
  readonly restored?: RestoredStatus | undefined;
  /** On an empty disk its next start founds a cluster, although its workload has settled. */
  readonly isFounder: boolean;
  /** Waits for `start-instance` (a pod with our scheduling gate). */
  readonly isGated: boolean;
  readonly isBeingDeleted: boolean;
  /** When a process that is being deleted should have ended; undefined for any other. */
  readonly endsByMs: number | undefined;
  readonly nodeName: string;
  /** The Node object is gone; kubelet cannot speak for the pod any more. */
  readonly isNodeGone: boolean;
};

export type MemberView =
  | { readonly kind: 'reported'; readonly memberName: string; readonly report: MemberReport }
  | {
      readonly kind: 'unreachable';
      readonly memberName: string;
      readonly reason: string;
      /** By which it knows the members, from its port for them; undefined: that is silent, too. */
      readonly peerUrls?: readonly string[] | undefined;
    }
  /** What answers at its address is of another cluster: its words count for nothing. */
  | { readonly kind: 'stranger'; readonly memberName: string; readonly reason: string }
  /** Authentication is on and the operator has no user: only what everybody may see. */
  | { readonly kind: 'guarded'; readonly memberName: string; readonly report: GuardedReport };

/** Probes, version and metrics of one member. */
export type GuardedReport = Pick<
  MemberReport,
  | 'memberId'
  | 'raftIndex'
  | 'raftAppliedIndex'
  | 'revision'
  | 'version'
  | 'dbSize'
  | 'dbSizeInUse'
  | 'isLearner'
  | 'alarms'
> & {
  /** A linearizable read went through. */
  readonly hasQuorum: boolean;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
};

/** Maintenance.Status of one member and, where it answers, Cluster.MemberList. */
export type MemberReport = {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** 0n: it knows none. */
  readonly leader: bigint;
  readonly term: number;
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly revision: number;
  readonly version: string;
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  /** Negative: it has none. undefined or 0: the default. */
  readonly dbSizeQuota?: number | undefined;
  readonly isLearner: boolean;
  /** Alarm names raised *for this member*, such as NOSPACE. */
  readonly alarms: readonly string[];
  readonly errors: readonly string[];
  /** undefined: learners refuse MemberList, and so does a member that lost its quorum. */
  readonly memberList: MemberList | undefined;
  /** Compared with a quorum's at one revision, while there is an alarm CORRUPT. */
  readonly store?: 'as-the-others' | 'alone';
  /** Where it gives no list: by which URLs it knows the members, from its port for them. */
  readonly peerUrls?: readonly string[] | undefined;
  /** Put together from what everybody may see (guarded-members.ts); the cluster id is 0. */
  readonly isGuarded?: boolean;
};

/**
 * `isConfirmed`: answered by a linearizable read, so a quorum stood behind it. Only a confirmed
 * list is a ground to change anything; a serializable one may be as old as its member.
 */
export type MemberList = {
  readonly isConfirmed: boolean;
  readonly members: readonly ListedMember[];
};

export type ListedMember = {
  readonly id: bigint;
  /** '' until the member has started once and published itself. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
};

/** The Failover.Observe stream to one member. */
export type ObservedStream = {
  readonly memberName: string;
  /** The instance the stream was opened to; evidence counts against this one only. */
  readonly instanceUid: string;
  readonly state:
    | { readonly kind: 'connecting'; readonly sinceMs: number }
    | { readonly kind: 'connected'; readonly sinceMs: number }
    /** It ended. `isRefused`: a reconnect to the same address found nobody listening. */
    | { readonly kind: 'broken'; readonly sinceMs: number; readonly isRefused: boolean };
  /** The last thing it said, also after it broke. */
  readonly last: FailoverReport | undefined;
};

/** Why a member's storage should be moved or changed, as the member says it. */
export type StorageWarning = { readonly name: string; readonly message: string };

export type FailoverReport = {
  readonly memberId: bigint;
  readonly leader: bigint;
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly appliedIndex: number;
  readonly millisSinceLeaderHeard: number;
  readonly storageWarnings: readonly StorageWarning[];
  /** The edge's clock when it arrived; same clock as `nowMs`. */
  readonly receivedMs: number;
};

export type FailoverRecord = {
  readonly atMs: number;
  readonly leader: bigint;
  readonly term: number;
  readonly candidate: string;
  readonly evidence: string;
};
