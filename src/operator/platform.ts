import type { EtcdCluster, EtcdClusterStatus } from './api/etcd-cluster.ts';
import type { Action, EventNote, EventSubject, PlatformAction } from './core/action.ts';
import type { DeclaredAccess } from './core/observed/users.ts';
import type { MemberView, Observed } from './core/observed.ts';
import type { Blocker } from './core/status.ts';
import type { CopyClient } from './kubernetes-client/copy-client.ts';
import type { ApiVerbs } from './kubernetes-client/kubernetes-client.ts';
import type { ClientOf } from './member-client/member-client.ts';
import type { MemberTarget } from './member-client/member-connections.ts';
import type { MemberCredentials } from './member-client/member-credentials.ts';

/**
 * Where one cluster's members run: Kubernetes, the processes of `etcd-ts up`, or the tests'
 * simulation. Every observation must show the effect of every action that has been executed.
 */
export interface Platform {
  /** Secrets, and the finalizers and statuses of EtcdUsers and EtcdRoles. */
  readonly objects: ApiVerbs<'get' | 'list' | 'create' | 'mergePatch'>;
  /** Writes the copies of connection Secrets. Absent where there are no namespaces. */
  readonly copyClient?: CopyClient | undefined;
  /**
   * Begins a reconcile pass, before the members are asked. Resolves to the cluster that the pass
   * works on.
   */
  prepare?(stored: EtcdCluster): Promise<EtcdCluster>;
  /** Adds the platform's part to the credentials with which the operator calls a member. */
  credentials?(cluster: EtcdCluster, memberName: string, own: MemberCredentials): MemberCredentials;
  declared(): DeclaredAccess;
  /**
   * Returns what is known without any request, because a failover cannot wait. `before` lists the
   * members that the previous snapshot said to connect to.
   */
  snapshot(cluster: EtcdCluster, before: readonly MemberTarget[]): Snapshot;
  /** Observes for a pass, after the members have answered. */
  observe(
    cluster: EtcdCluster,
    views: readonly MemberView[],
    clientOf: ClientOf,
  ): Promise<PlatformObserved | Blocker>;
  /** False once the lease is lost, the cluster was paused during the pass, or the program stops. */
  mayAct(cluster: EtcdCluster): boolean;
  /** Resolves to false if the cluster was deleted or changed meanwhile. */
  writeStatus(cluster: EtcdCluster, status: EtcdClusterStatus): Promise<boolean>;
  execute(cluster: EtcdCluster, action: PlatformAction): Promise<unknown>;
  /**
   * Makes every write to these objects that is still in flight fail. A platform whose writes cannot
   * arrive late does not have this method.
   */
  revokeWrites?:
    | ((cluster: EtcdCluster, found: Revocable, time: string) => Promise<void>)
    | undefined;
  /**
   * Executes an action that only this platform knows, and resolves to false if the action was no
   * longer needed. Returns undefined for all other actions.
   */
  intercept?(
    cluster: EtcdCluster,
    action: Action,
    clientOf: ClientOf,
  ): Promise<boolean> | undefined;
  /** Throws if the member could not start, so that it is never added to etcd. */
  admit?(memberName: string): Promise<void>;
  record(subject: EventSubject, note: EventNote): Promise<void>;
}

export type PlatformObserved = Omit<Observed, 'views' | 'streams'>;

export type Revocable = Pick<Observed, 'workloads' | 'volumes' | 'replacedVolumes'>;

export type Snapshot = PlatformObserved & { readonly targets: readonly MemberTarget[] };
