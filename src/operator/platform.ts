import type { EtcdCluster, EtcdClusterStatus } from './api/etcd-cluster.ts';
import type { Action, PlatformAction } from './core/action.ts';
import type { MemberView, Observed } from './core/observed.ts';
import type { Obstacle } from './core/status.ts';
import type { StreamTarget } from './member-client/failover-streams.ts';
import type { DeclaredAccess } from './features/users/io/access-observer.ts';
import type { ApiVerbs } from './kubernetes-client/kubernetes-client.ts';
import type { ClientOf } from './member-client/member-client.ts';
import type { MemberCredentials } from './member-client/member-credentials.ts';
import type { ExpectedMember } from './member-client/member-identity.ts';

/**
 * Where one cluster's members run: Kubernetes, the processes of `etcd-ts up`, or the tests' world.
 * Every observation must show the effect of every action that has been executed.
 */
export interface Platform {
  /** Secrets, and the finalizers and statuses of EtcdUsers and EtcdRoles. */
  readonly objects: ApiVerbs<'get' | 'list' | 'create' | 'mergePatch'>;
  /** Begins a pass, before the members are asked. Resolves to the cluster that the pass works on. */
  prepare?(stored: EtcdCluster): Promise<EtcdCluster>;
  /** Completes the operator's own credentials for a member. */
  credentials?(cluster: EtcdCluster, memberName: string, own: MemberCredentials): MemberCredentials;
  declared(): DeclaredAccess;
  /** What is known without waiting, which a failover relies on. `before` are the last targets. */
  snapshot(cluster: EtcdCluster, before: readonly MemberTarget[]): Snapshot;
  /** Observes for a pass, after the members have answered. */
  observe(
    cluster: EtcdCluster,
    views: readonly MemberView[],
    clientOf: ClientOf,
  ): Promise<PlatformObserved | Obstacle>;
  /** False once the lease is lost, the cluster was paused during the pass, or the program stops. */
  mayAct(cluster: EtcdCluster): boolean;
  /** Resolves to false if the cluster was deleted or changed meanwhile. */
  writeStatus(cluster: EtcdCluster, status: EtcdClusterStatus): Promise<boolean>;
  execute(cluster: EtcdCluster, action: PlatformAction): Promise<unknown>;
  /** Makes every write to these objects that is still under way fail. Absent if none can be late. */
  revokeWrites?:
    | ((cluster: EtcdCluster, found: Revocable, time: string) => Promise<void>)
    | undefined;
  /** Executes an action that only this platform knows, and resolves to whether it was still due. */
  intercept?(
    cluster: EtcdCluster,
    action: Action,
    clientOf: ClientOf,
  ): Promise<boolean> | undefined;
  /** Throws if the member could not start, so that it is never added to etcd. */
  admit?(memberName: string): Promise<void>;
  record(subject: EventSubject, note: EventNote): Promise<void>;
}

export type PlatformObserved = Omit<Observed, 'views' | 'streams' | 'failovers' | 'tls' | 'access'>;

export type Revocable = Pick<Observed, 'workloads' | 'volumes' | 'replacedVolumes'>;

export type Snapshot = PlatformObserved & { readonly targets: readonly MemberTarget[] };

export type MemberTarget = StreamTarget & {
  /** Only running members are queried: the address of a deleted pod would delay every pass. */
  readonly isRunning: boolean;
  /** Who a foreign member must prove to be. Without it, its client only reads. */
  readonly expected?: ExpectedMember | undefined;
  /** Whether another program runs it, so that it has no stream for failovers. */
  readonly isForeign?: boolean;
  /** The probe address, if it cannot be derived from the endpoint. */
  readonly probesUrl?: string;
};

export type EventNote = {
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
};

/** The resource that an event is about; the kind defaults to EtcdCluster. */
export type EventSubject = {
  readonly kind?: string;
  readonly metadata: { readonly namespace: string; readonly name: string; readonly uid: string };
};
