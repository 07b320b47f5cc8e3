import type { FollowerReport } from '../../../base/reports/follower-report.ts';
import type { BackupPodSettings } from '../../api/backup/backup-pod-settings.ts';
import type { ReplicaSource } from '../../api/cluster/replica.ts';
import type { EtcdCluster } from '../../api/etcd-cluster.ts';
import type { ActionOf } from '../../core/action.ts';

declare module '../../core/action.ts' {
  interface PlatformActions {
    'run-follower': { readonly follower: FollowerPlan; readonly hash: string };
    'stop-follower': { readonly uid: string };
  }
  /**
   * Calls to a replica cluster, which is a live copy of a source cluster. Each call is one log
   * entry, which has no effect if it is repeated. The follower is the process that replays the
   * source's changes on the replica.
   */
  interface FeatureActions {
    /** Asks the follower for a planned promotion, or whether it objects to a forced promotion. */
    'request-promotion': Call & { readonly sourceId: string; readonly request: PromotionRequest };
    /** Closes an open request, so that it can never promote. */
    'refuse-promotion': FeatureActions['request-promotion'];
    /**
     * Promotes without the source. The promotion adds a large number to the revision, and counts
     * from `seenRevision` if the replica's and the source's revisions are both lower.
     */
    'force-promotion': Call & { readonly seenRevision: number; readonly atMs: number };
  }
}

declare module '../../core/observed.ts' {
  interface Observed {
    /**
     * The cluster's role. Absent unless the cluster may be a replica, and a member has answered.
     */
    readonly role?: ObservedRole | undefined;
    readonly follower?: ObservedFollower | undefined;
  }
}

/** What one member says of its cluster's role. */
export type ObservedRole = {
  /** In hexadecimal. */
  readonly clusterId: string;
  /** Whether a quorum has confirmed it. Otherwise it may be outdated. */
  readonly isConfirmed: boolean;
  readonly revision: number;
  /** The state of the replication; undefined in a cluster that was never a replica. */
  readonly record: ReplicaRecord | undefined;
};

/**
 * The state of the replication, as the replica's members store it. proto/replicapb/replica.proto
 * explains the fields. Times are by the follower's clock.
 */
export type ReplicaRecord = {
  readonly sourceId: string;
  readonly sourceRevision: number;
  readonly completeMs: number;
  /** When a follower last reported; 0 if none has. */
  readonly reportMs: number;
  /** A lower bound for the present time, in case the operator's clock is behind. */
  readonly reportClockMs?: number | undefined;
  readonly flagAdvice?: readonly string[] | undefined;
  readonly problem: string;
  readonly problemReason?: string;
  /**
   * A fingerprint of how the users differ from the source's: '' if they do not, undefined if
   * unknown.
   */
  readonly changedUsers: string | undefined;
  /** The differences between the replica's and the source's users, in words. */
  readonly usersLeft?: string;
  readonly verified?: { readonly revision: number; readonly atMs: number } | undefined;
  readonly unverified: string;
  readonly stop?: { readonly reason: string; readonly message: string } | undefined;
  readonly request?: PromotionRequest | undefined;
  readonly promotion?:
    | { readonly revision: number; readonly atMs: number; readonly isForced: boolean }
    | undefined;
};

export type PromotionRequest = {
  readonly id: string;
  readonly acknowledgedUsers: string;
  readonly untilMs: number;
  /** If set, the request only asks whether the source is ahead, and promotes nothing. */
  readonly isForced: boolean;
  /** Why the request was refused. `reason` and `message` are '' while it is open. */
  readonly reason: string;
  readonly message: string;
};

/** Enough to render the follower's Deployment, or to start its process. */
export type FollowerPlan = {
  readonly source: ReplicaSource;
  /**
   * The replica's cluster ID. It changes when the source is copied afresh, which restarts the
   * follower.
   */
  readonly clusterId: string;
  readonly endpoints: readonly string[];
  /** Whether the replica's client port has TLS. */
  readonly isSecured: boolean;
  /** The Secret key with the password of the replica's root; undefined without authentication. */
  readonly password: { readonly name: string; readonly key: string } | undefined;
  readonly image: string;
  readonly podTemplate: EtcdCluster['spec']['podTemplate'];
  readonly pod: BackupPodSettings | undefined;
};

export type ObservedFollower = {
  readonly uid: string;
  /** The hash of its plan; '' if it must be written again. */
  readonly hash: string;
  /** Why its process does not run or answer; '' if it does, or is only starting. */
  readonly blocker: string;
  readonly report: FollowerReport | undefined;
};

export type FollowerAction = ActionOf<'run-follower' | 'stop-follower'>;

export const startingFollower = 'starting the follower';
