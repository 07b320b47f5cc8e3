import type { RestoreSource } from './restore-spec.ts';

/**
 * The facts of a member's first start: they are frozen into the workload so that a later change of
 * the cluster does not change its command line (and restart it), and so that an operator that
 * crashed while forming a cluster continues with the very same list. The state is `new` for
 * founders and only until the cluster has formed: a founder whose disk is emptied later must not
 * found another cluster under its old identity.
 */
export type MemberBirth = {
  readonly initialCluster: readonly { readonly name: string; readonly peerUrl: string }[];
  readonly initialClusterState: 'new' | 'existing';
  readonly initialClusterToken: string;
};

/** A member's volume, independent of the platform. */
export type VolumePlan = {
  readonly memberName: string;
  /** The claim's name. */
  readonly name: string;
  /** The id of the cluster being replaced by a restore, if any. */
  readonly replaces?: string | undefined;
  readonly accessModes: string;
  readonly storageClassName: string | undefined;
  readonly sizeRequest: string;
  /** The volume dies with the EtcdCluster (owner reference). */
  readonly isOwned: boolean;
};

/**
 * One member, complete: enough for resources/ to render its StatefulSet (together with the
 * EtcdCluster) and for the local executor to start its process. Flags come from server-flags.ts
 * in both cases.
 */
export type MemberPlan = {
  readonly name: string;
  readonly ordinal: number;
  readonly birth: MemberBirth;
  readonly peerUrl: string;
  readonly clientUrl: string;
  readonly image: string;
  readonly etcdOptions: readonly string[];
  readonly medium: '' | 'Memory';
  /** '' for Memory before its instance is known. */
  readonly volumeId: string;
  /** The name of the volume's claim, if it has one. */
  readonly claimName?: string | undefined;
  /** The backup to restore before the founding member's first start. */
  readonly restore?: RestoreSource | undefined;
  readonly templateHash: string;
  /** The volume size from which the quota was computed; undefined if the volume has no size. */
  readonly volumeBytes?: number | undefined;
  /** If undefined, the server's default or the value in the options applies. */
  readonly quotaBytes?: number | undefined;
  /** If undefined, no port uses TLS. */
  readonly tls?: MemberTls | undefined;
  /** A recovery token: the member forces a new cluster from its data, once per token. */
  readonly recovery?: string | undefined;
};

/** The connections that a port accepts; `both` while TLS is being turned on or off. */
export type TlsStage = 'plain' | 'both' | 'tls';

export type MemberTls = {
  readonly peer: TlsStage;
  readonly client: TlsStage;
  /** Whether TLS clients must present a certificate. */
  readonly clientCertAuth: boolean;
};
