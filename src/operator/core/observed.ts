import type { KubernetesObject, V1Toleration } from '@kubernetes/client-node';
import type { RestoreRefusal } from '../../base/reports/restore-refusal.ts';
import type { EtcdBackup } from '../api/backup/etcd-backup.ts';
import type { RestoredStatus } from '../api/etcd-cluster.ts';
import type { MemberAddress, MemberBootstrap, MemberTemplate, MemberTls } from './member-plan.ts';
import type { RefusedWrite } from './observed/admission.ts';
import type { ObservedBackups } from './observed/backup.ts';
import type { ObservedStream } from './observed/failover.ts';
import type { ObservedPlacement } from './observed/placement.ts';
import type { KeptData, ObservedTrial, ReplacedVolume, VolumeReading } from './observed/restore.ts';
import type { KeptVolume, ObservedVolume } from './observed/storage.ts';
import type { ObservedTls } from './observed/tls.ts';
import type { UpdateBackup } from './observed/upgrades.ts';
import type { ObservedAccess } from './observed/users.ts';

/**
 * One snapshot of a cluster, taken by its platform (Kubernetes, or local processes) and the only
 * thing reconcile looks at besides the resource itself. The terms fit both platforms: a *workload*
 * is what keeps one member's process running (a StatefulSet with one replica; a supervised
 * process), a *volume* is its data (a PersistentVolumeClaim; a directory), and a *pod* is, under
 * `etcd-ts up`, one run of that process.
 *
 * Duties of a platform:
 * - Read your own writes: every action this operator has executed must be visible (wait until the
 *   caches have caught up, or read live). The rule «never two members down» rests on it.
 * - Unknown is a value. A member that does not answer is `unreachable`, never an exception.
 * - Report only the workloads, volumes and objects with this cluster's UID. Only `takenNames`
 *   covers those of any cluster.
 *
 * A feature adds the fields that only it reads, in its own folder.
 */
export interface Observed extends ObservedPlacement {
  readonly objects: readonly ObservedObject[];
  readonly workloads: readonly ObservedWorkload[];
  /** Includes Memory volumes, one for each pod (`readMemoryVolume`). */
  readonly volumes: readonly ObservedVolume[];
  readonly pods: readonly ObservedPod[];
  /**
   * Member names that must not be given to a new member although no volume of this cluster has
   * them: volumes that an earlier cluster of the same name left behind, for example.
   */
  readonly takenNames: readonly string[];
  /** Volumes that an earlier cluster of this name has left, and that this cluster could adopt. */
  readonly keptVolumes: readonly KeptVolume[];
  /**
   * How the data on `keptVolumes` compares with the stored backups. Absent if no comparison is
   * needed, or if the backups show no later cluster that has continued this data.
   */
  readonly keptData?: KeptData | undefined;
  /** What the volumes of a withdrawn restore contain, by volume ID. Absent until they are read. */
  readonly volumeReadings?: ReadonlyMap<string, VolumeReading> | undefined;
  /** Volumes that restores have replaced; they are kept but unused. */
  readonly replacedVolumes?: readonly ReplacedVolume[];
  /** Foreign objects that have names we need, found when a write was refused. */
  readonly foreignObjects: readonly ForeignObject[];
  readonly refusedWrites?: readonly RefusedWrite[] | undefined;
  /**
   * The compute resources, such as `memory`, that the namespace's policies govern. Undefined if the
   * policies were not read.
   */
  readonly governedResources?: readonly string[] | undefined;
  /**
   * Whether this cluster must wait to add a member, because the maximum number of other clusters
   * are adding one right now.
   */
  readonly isCopyHeldBack?: boolean | undefined;
  /** Each member's own report, including listed members without a workload. */
  readonly views: readonly MemberView[];
  readonly streams: readonly ObservedStream[];
  /** The certificate Secrets; undefined if the cluster neither uses nor wants TLS. */
  readonly tls?: ObservedTls | undefined;
  /**
   * The declared users and roles, and their state in etcd. Absent if no users are declared or
   * managed.
   */
  readonly access?: ObservedAccess | undefined;
  /** The members that a takeover has found in a foreign StatefulSet. */
  readonly oldMembers?: readonly ObservedOldMember[] | undefined;
  /** The cluster's EtcdBackups and schedules; absent where backups are not managed. */
  readonly backups?: ObservedBackups | undefined;
  /** True until the first list of the EtcdBackups has ended, or has been refused. */
  readonly isListingBackups?: boolean;
  /** The backup taken before an update under `etcd-ts up`, which has no EtcdBackups. */
  readonly updateBackup?: UpdateBackup | undefined;
  /** All EtcdBackups in the namespace, of any cluster, if the spec has a restore. */
  readonly restorable?: readonly EtcdBackup[] | undefined;
  /** The trial restore of the backup that `spec.restore` names, if there is one. */
  readonly trial?: ObservedTrial | undefined;
}

/**
 * A member that the old StatefulSet runs. The operator may remove it, and never changes its pod.
 */
export type ObservedOldMember = {
  readonly name: string;
  readonly peerUrl: string;
  readonly pod: ObservedPod | undefined;
  readonly volumeName: string;
  readonly loss: 'VolumeRetained' | 'VolumeLost' | 'StoppedForRecovery' | 'Uninstalled' | undefined;
};

export type ForeignObject = { readonly kind: string; readonly name: string };

/** A child object that is neither workload, volume nor pod: services, the disruption budget. */
export type ObservedObject = {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  /** The content hash annotation that the operator wrote; '' when it is missing. */
  readonly hash: string;
  /** The live object; undefined where only the operator could change it. */
  readonly content: KubernetesObject | undefined;
  readonly isBeingDeleted: boolean;
};

export type ObservedWorkload = {
  readonly memberName: string;
  readonly name: string;
  /** The member's URLs and template, if the workload records them. */
  readonly address?: MemberAddress | undefined;
  readonly template?: MemberTemplate | undefined;
  readonly uid: string;
  /** The resource version. Absent under `etcd-ts up`, where a write cannot arrive late. */
  readonly version?: string | undefined;
  /** The creation time, by the API server's clock. Absent under `etcd-ts up`. */
  readonly createdMs?: number;
  readonly ordinal: number;
  /** How the member is told to start on an empty disk (see MemberBootstrap). */
  readonly bootstrap: MemberBootstrap;
  /**
   * The template (image, options and pod settings) the workload asks for; the pod may still run an
   * older one.
   */
  readonly templateHash: string;
  /** The image that the operator set; '' if unknown. */
  readonly image: string;
  /** Whether the image or command line differs from what the operator set. */
  readonly isAltered: boolean;
  /**
   * Why the API server refuses the workload's pod; undefined if the pod exists, or no refusal is
   * known.
   */
  readonly refusal?: string | undefined;
  /** The requested number of processes; the operator always sets 1. */
  readonly replicas: number;
  /**
   * The target revision; pods of any other are about to restart. '' means not yet known, and
   * undefined means that no pod will be restarted.
   */
  readonly revision: string | undefined;
  /**
   * Whether any change of the workload's template restarts the pod, even a change by someone else.
   */
  readonly isRolling?: boolean;
  /**
   * Whether the workload holds back a requested restart, such as from `kubectl rollout restart`.
   */
  readonly isRestartAsked?: boolean;
  /**
   * The volume to which the member's identity is bound; '' for an in-memory volume without a pod.
   */
  readonly volumeId: string;
  /** The volume size that the quota was computed for; undefined for members without a quota. */
  readonly volumeBytes?: number | undefined;
  /** The TLS stage of each of the member's ports; undefined if no port uses TLS. */
  readonly tls?: MemberTls | undefined;
  /** The confirmation code of the recovery in which this member is the survivor. */
  readonly recovery?: string | undefined;
  /**
   * A hash of the source that the member is restored from; undefined if the member begins empty.
   */
  readonly restoreHash?: string | undefined;
  readonly isBeingDeleted: boolean;
};

export type ObservedPod = {
  readonly memberName: string;
  /** The pod's UID; for a process its pid and start time. */
  readonly uid: string;
  readonly name: string;
  readonly templateHash: string;
  readonly revision: string;
  /** The TLS stage of each of the pod's ports, if the pod records it. */
  readonly tls?: MemberTls | undefined;
  readonly isReady: boolean;
  /** `waiting` covers everything before the process runs, `reason` says which. */
  readonly container:
    | { readonly state: 'waiting'; readonly reason: string }
    | { readonly state: 'running'; readonly startedMs: number }
    | { readonly state: 'terminated'; readonly reason: string; readonly exitCode: number };
  /** Kubelet's or the scheduler's explanation for a waiting container. */
  readonly message: string;
  /** The mount or other container that keeps the process from starting, or the pod unready. */
  readonly heldBy?: string;
  /** The creation time, by the API server's clock. Absent under `etcd-ts up`. */
  readonly createdMs?: number;
  /** When the pod was created; absent once its process has started. */
  readonly waitingSinceMs?: number;
  readonly restartCount: number;
  /** The last output of the process that most recently exited; '' if none has. */
  readonly lastOutput: string;
  /** How the process last ended, such as `OOMKilled (exit code 137)`; '' if it has never ended. */
  readonly lastEnd: string;
  /** When the process last ended, by its node's clock. */
  readonly endedMs?: number;
  /** Since when the process has crashed at every start. Only `etcd-ts up` knows that. */
  readonly crashingSinceMs?: number;
  /** When the restore before its first start began; undefined unless that is unfinished. */
  readonly restoringSinceMs?: number | undefined;
  /** Set if that restore has ended in a way that only a person can resolve. */
  readonly restoreRefusal?: RestoreRefusal | undefined;
  /** What was restored before its first start; undefined until that is done. */
  readonly restored?: RestoredStatus | undefined;
  /**
   * The protective defaults, such as https, that the backed-up cluster started with
   * (base/reports/protections.ts).
   */
  readonly restoredProtections?: string | undefined;
  /**
   * Whether a restart of this pod on an empty disk would bootstrap a new cluster. That stays true
   * after `settle-member` has changed the workload.
   */
  readonly isFounder: boolean;
  /**
   * The time of the last `refresh-instance`, or 0. Absent if the process sees a changed Secret at
   * once.
   */
  readonly refreshedMs?: number;
  /** Waits for `start-instance` (a pod with our scheduling gate). */
  readonly isGated: boolean;
  readonly isBeingDeleted: boolean;
  /** When a process that is being deleted should have ended; undefined for any other. */
  readonly endsByMs: number | undefined;
  readonly nodeName: string;
  /**
   * The tolerations as the API server has stored them, including those that admission has added.
   */
  readonly tolerations?: readonly V1Toleration[] | undefined;
  readonly nodeSelector?: Readonly<Record<string, string>> | undefined;
  /** The limit that its process runs under, Infinity for none. Absent unless kubelet reports it. */
  readonly memoryLimitBytes?: number;
  /** Whether the Node object is gone, so that the pod's status is no longer updated. */
  readonly isNodeGone: boolean;
};

export type MemberView =
  | { readonly kind: 'reported'; readonly memberName: string; readonly report: MemberReport }
  | {
      readonly kind: 'unreachable';
      readonly memberName: string;
      readonly reason: string;
      /**
       * Whether the connection was refused. Unlike a timeout, that cannot be due to a slow
       * operator.
       */
      readonly isRefused?: boolean;
      /** The peer URLs that the member's peer port reports; undefined if that is silent too. */
      readonly peerUrls?: readonly string[] | undefined;
      /**
       * The public data of a member that requires a login, but cannot grant one without a leader.
       */
      readonly leaderless?: PublicReport | undefined;
    }
  /** A server of another cluster answers at the member's address; its report is ignored. */
  | { readonly kind: 'foreign'; readonly memberName: string; readonly reason: string }
  /** Authentication is on and the operator has no user, so only public data is available. */
  | { readonly kind: 'public'; readonly memberName: string; readonly report: PublicReport };

/** Probes, version and metrics of one member. */
export type PublicReport = Pick<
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
  | 'errors'
  | 'logEnd'
  | 'compaction'
> & {
  /** The member's own list, from its peer port; undefined if that does not answer. */
  readonly members?: readonly ListedMember[] | undefined;
  /**
   * The IDs of the voters, from the member's metrics. Absent for Go etcd, which lacks that metric.
   */
  readonly voterIds?: readonly bigint[] | undefined;
  /** A linearizable read went through. */
  readonly hasQuorum: boolean;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
};

/** Maintenance.Status of one member and, where it answers, Cluster.MemberList. */
export type MemberReport = {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** 0n if the member knows no leader. */
  readonly leader: bigint;
  readonly term: number;
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly revision: number;
  readonly version: string;
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  /** Negative means no quota; undefined or 0 means the default. */
  readonly dbSizeQuota?: number | undefined;
  readonly isLearner: boolean;
  /** Alarm names raised *for this member*, such as NOSPACE. */
  readonly alarms: readonly string[];
  readonly errors: readonly string[];
  /** Whether the member has acknowledged a snapshot, and cannot serve until it has loaded it. */
  readonly isLoading?: boolean;
  /**
   * Undefined for a learner with a leader, which is not asked, and if neither port gives a list.
   */
  readonly memberList: MemberList | undefined;
  /** How the store (database) compares with a quorum's at one revision, during a CORRUPT alarm. */
  readonly store?: 'as-the-others' | 'alone';
  /** Whether the report was built from public data (public-reports.ts); its cluster id is 0. */
  readonly isLoginRefused?: boolean;
  /** Whether the report was built from public data only because a login needs a quorum. */
  readonly isProbed?: boolean;
  /**
   * Whether the member requires a login but has no leader to grant one. The operator may then be
   * unable to open its Failover.Observe stream.
   */
  readonly lacksLogin?: boolean;
  /** The last log entry by the member's metrics; Go etcd does not show it. */
  readonly logEnd?: LogEnd | undefined;
  /**
   * The compacted revision, and the time of the member's last compaction, or of its start if it has
   * not compacted since. This is read only now and then, and only from a member that has used a
   * quarter of its quota.
   */
  readonly compaction?: { readonly revision: number; readonly sinceMs: number } | undefined;
};

export type LogEnd = { readonly term: number; readonly index: number };

/**
 * `isConfirmed` means that a linearizable read returned the list, so a quorum backs it. Only a
 * confirmed list justifies a change; a serializable one may be stale.
 */
export type MemberList = {
  readonly isConfirmed: boolean;
  /**
   * Where the voters come from if the member shows no list. The operator then fills in names and
   * URLs.
   */
  readonly source?: 'metrics' | 'status';
  readonly members: readonly ListedMember[];
};

export type ListedMember = {
  readonly id: bigint;
  /** '' until the member has started once and published itself. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
};

export function reportsIn({ views }: Observed): readonly MemberReport[] {
  return views.flatMap((view) => (view.kind === 'reported' ? [view.report] : []));
}

/** The highest reported term, and its leader if any member knows one. */
export function leaderOf(reports: readonly MemberReport[]): { term: number; leaderId: bigint } {
  const term = Math.max(0, ...reports.map((report) => report.term));
  const knowing = reports.find((report) => report.term === term && report.leader !== 0n);
  return { term, leaderId: knowing?.leader ?? 0n };
}

/** The list of the member that has applied the most. */
export function newestList(reports: readonly MemberReport[]) {
  const [newest] = reports
    .filter(({ memberList }) => memberList)
    .sort((a, b) => b.raftAppliedIndex - a.raftAppliedIndex || b.term - a.term);
  return newest?.memberList?.members;
}

export function isLoginRefused(observed: Observed): boolean {
  return [observed.access, ...reportsIn(observed)].some((one) => one?.isLoginRefused);
}

export function findObject({ objects }: Observed, kind: string, name: string) {
  return objects.find((one) => one.kind === kind && one.name === name);
}

/** The last report on the pod's stream, even if the stream has broken since. */
export function lastReportOf({ streams }: Observed, pod: ObservedPod | undefined) {
  return streams.find(({ podUid }) => podUid === pod?.uid)?.last;
}
