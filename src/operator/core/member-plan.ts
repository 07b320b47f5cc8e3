import type { RestoreSource } from '../api/cluster/restore.ts';
import type { TlsStage } from '../api/cluster/tls.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';

/**
 * The facts of a member's first start. They are frozen into the workload, so that a later change of
 * the cluster does not change the member's command line and restart it. An operator that crashed
 * while forming a cluster also continues with the very same list.
 *
 * The state is `new` only for the founders (the initial members), and only until the cluster has
 * formed: a founder whose disk is emptied later must not bootstrap another cluster under its old
 * identity.
 */
export type MemberBootstrap = {
  readonly initialCluster: readonly { readonly name: string; readonly peerUrl: string }[];
  readonly initialClusterState: 'new' | 'existing';
  readonly initialClusterToken: string;
};

/** A member's volume, in terms that fit both Kubernetes and `etcd-ts up`. */
export type VolumePlan = {
  readonly memberName: string;
  /** The claim's name. */
  readonly name: string;
  /** The id of the cluster being replaced by a restore, if any. */
  readonly replaces?: string | undefined;
  readonly accessModes: string;
  readonly storageClassName: string | undefined;
  readonly sizeRequest: string;
  /** Whether an owner reference deletes the volume together with the EtcdCluster. */
  readonly isOwned: boolean;
  /** True if the member that uses the volume has peer TLS. */
  readonly hasPeerTls?: true;
};

export type MemberTls = {
  readonly peer: TlsStage;
  readonly client: TlsStage;
  /** Whether TLS clients must present a certificate. */
  readonly clientCertAuth: boolean;
};

export type MemberAddress = { readonly peerUrl: string; readonly clientUrl: string };

/** Quantities by the name of their resource, such as `memory`. */
export type DefaultRequests = Readonly<Record<string, string>>;

/**
 * The settings that all members share. Each workload records its template, and a member is outdated
 * if that differs from the wanted template.
 */
export type MemberTemplate = {
  readonly image: string;
  readonly etcdOptions: readonly string[];
  readonly podTemplate: PodTemplate;
  /** The size of an in-memory volume; undefined on disks. */
  readonly memorySize?: string | undefined;
  /** If undefined, no port uses TLS. */
  readonly tls?: MemberTls | undefined;
  /** False if the members must not replace a dead leader early by themselves. */
  readonly fastFailover?: false | undefined;
  /** True if Kubernetes assigns the user and group IDs, as OpenShift does. */
  readonly assignedUserIds?: true | undefined;
  /** Each default applies unless the pod template has a request or a limit for that resource. */
  readonly defaultRequests?: DefaultRequests | undefined;
  /** The value of the annotation that last asked for a restart. */
  readonly restartedAt?: string | undefined;
};

/** One member, complete: enough to render its StatefulSet, or to start its process. */
export type MemberPlan = MemberTemplate &
  MemberAddress & {
    readonly name: string;
    readonly ordinal: number;
    readonly workloadName: string;
    readonly bootstrap: MemberBootstrap;
    /** The id of the member's volume; '' for an in-memory volume whose pod is not known yet. */
    readonly volumeId: string;
    /** The name of the volume's claim, if it has one. */
    readonly claimName?: string | undefined;
    /** The backup to restore before the founding member's first start. */
    readonly restore?: RestoreSource | undefined;
    /** The image that runs the restore. */
    readonly restoreImage?: string | undefined;
    /**
     * For a restore in place: the names of the users and roles that EtcdUsers and EtcdRoles
     * declare. The pod gets them in the variable `declaredNamesVariable`.
     */
    readonly declaredNames?: string | undefined;
    /** Root's Secret, with which a founder enables authentication before it serves a client. */
    readonly rootSecret?: { readonly name: string; readonly key: string } | undefined;
    readonly templateHash: string;
    /** The volume size from which the quota was computed; undefined if the volume has no size. */
    readonly volumeBytes?: number | undefined;
    /** If undefined, the server's default or the value in the options applies. */
    readonly quotaBytes?: number | undefined;
    /** The member that this member replaces. It is removed once this member is a voter. */
    readonly predecessor?: string | undefined;
    /** The UID of a pod that is replaced although its template is current. */
    readonly replacedPod?: string | undefined;
    /**
     * The token of a recovery from a lost quorum. The member forces a new cluster from its data,
     * once per token.
     */
    readonly recovery?: string | undefined;
    /**
     * The revision to which that recovery adds its bump. If undefined, it is the member's revision.
     */
    readonly bumpFrom?: number | undefined;
    /** Whether that recovery truncates the member's WAL at a damaged part in its middle. */
    readonly cutsLog?: boolean | undefined;
  };

export function templateIn(plan: MemberTemplate): MemberTemplate {
  const { image, etcdOptions, podTemplate, memorySize, tls, fastFailover } = plan;
  const { assignedUserIds, defaultRequests, restartedAt } = plan;
  return {
    image,
    etcdOptions,
    podTemplate,
    memorySize,
    tls,
    fastFailover,
    assignedUserIds,
    ...(defaultRequests && { defaultRequests }),
    restartedAt,
  };
}

type PodTemplate = EtcdCluster['spec']['podTemplate'];

/** The same URL with the https scheme. */
export function securedUrl(url: string): string {
  return url.replace(/^http:/, 'https:');
}

export function plainUrl(url: string): string {
  return url.replace(/^https:/, 'http:');
}

/** The current TLS state of the members, and the next stage towards the spec. */
export type TlsState = {
  /** The TLS stages that every member should get next; undefined if no port is to use TLS. */
  readonly stages: MemberTls | undefined;
  /** Whether a new member gets an https peer URL. */
  readonly joinsSecured: boolean;
  /**
   * Without a quorum, the members that cannot be reached at the peer URLs in etcd's data, because
   * those URLs use https and the port does not, or the other way round.
   */
  readonly cutOff: readonly string[];
  /** The manifest change that reconnects such members; '' if none applies. */
  readonly advice: string;
  /** Whether the status gives clients https URLs. */
  readonly servesSecured: boolean;
};
