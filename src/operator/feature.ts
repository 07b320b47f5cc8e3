/**
 * A feature of the operator consists of its pure planning steps, and of `io`, which reads and
 * writes for one cluster. Each cluster has a runner (runner/runner.ts), which calls the features in
 * every reconcile pass.
 */

import type { Clock } from '../base/clock.ts';
import type { Log, LogFields } from '../base/log.ts';
import type { EtcdCluster } from './api/etcd-cluster.ts';
import type { Action, ActionOf, EmitEvent } from './core/action.ts';
import type { DeclaredAccess } from './core/observed/users.ts';
import type { Observed } from './core/observed.ts';
import type { ReconcileResult, Steps } from './core/pass.ts';
import type { ReconcileSettings } from './core/step.ts';
import type { Members } from './member-client/member-connections.ts';
import type { MemberCredentials } from './member-client/member-credentials.ts';
import type { UserTokens } from './member-client/user-tokens.ts';
import type { OperatorMetrics } from './metrics.ts';
import type { Platform, Snapshot } from './platform.ts';

export type Feature = Steps & { readonly io?: (context: Context) => FeatureIo };

/** The runner calls each hook for all features in turn. A cluster's passes never overlap. */
export type FeatureIo = PassHooks & {
  credentials?(memberName: string): MemberCredentials;
  /**
   * The executors of the feature's actions. Each resolves to false if nothing was done.
   * `byPlatform` hands the action to the platform, which is Kubernetes or `etcd-ts up`, and is
   * allowed only for a PlatformAction.
   */
  readonly execute?: { readonly [Kind in Action['kind']]?: Executor<ActionOf<Kind>> };
  /** Called when a member has reported a change, or when a pod or another object has changed. */
  changed?(): void;
  /** Called periodically, so that the feature can notice a member that has stopped reporting. */
  tick?(): void;
  close?(): void;
};

/**
 * The hooks of a pass, in the order in which the runner calls them.
 *
 * An error before `planned` ends the pass without writing a status, so a hook leaves out what it
 * cannot read instead of throwing. An operator pod without the Lease calls only `begin` and
 * `connect`, so these two hooks must not write anything while the pod lacks the Lease.
 */
type PassHooks = {
  begin?(declared: DeclaredAccess): Promise<void>;
  /** Reads what `credentials` needs, before the members are asked. */
  connect?(declared: DeclaredAccess, snapshot: Snapshot): Promise<Partial<Observed>>;
  /** Adds to what the platform, the members and the earlier features have observed. */
  observe?(soFar: Observed, declared: DeclaredAccess): Promise<Partial<Observed>>;
  /** Adds what the feature holds in memory. No `await` comes between this hook and `planned`. */
  recall?(observed: Observed): Partial<Observed>;
  /**
   * Sees the plan before the status is written. If the hook resolves to a number, the pass ends
   * here, and the next pass comes after that many milliseconds.
   */
  planned?(result: ReconcileResult): void | Promise<number | undefined>;
  /**
   * Returns true if the feature executes this list of planned actions itself, so that the actions
   * can outlast the pass. The runner then skips that list.
   */
  claim?(batch: readonly Action[]): boolean;
  /** Whether the feature needs another pass soon, although this pass had nothing to do. */
  isBehind?(): boolean;
  /** Called at the end of every pass, even if the pass has failed. */
  end?(): void;
};

export type Executor<A> = (action: A, byPlatform: () => Promise<boolean>) => Promise<boolean>;

export type Surroundings = {
  readonly platform: Platform;
  readonly settings: ReconcileSettings;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: Pick<OperatorMetrics, 'pass' | 'action' | 'failover' | 'failoverEnded'>;
  /** Asks for a pass. */
  readonly onChange: () => void;
  /** Whether this operator lacks the lease, and so only watches the members. */
  readonly isPassive?: boolean;
};

/** What a runner gives to the features of its cluster. */
export type Context = Surroundings & {
  /** The manifest of the latest pass, with its status. */
  cluster(): EtcdCluster;
  /** The fields that name the cluster in the log. */
  readonly named: LogFields;
  readonly members: Members;
  readonly tokens: UserTokens;
  readonly fleet: Fleet;
  /** The latest observations that are available without any request. */
  known(): Observed;
  /**
   * Executes the actions in order. Stops, and resolves to false, at the first action that is
   * premature, obsolete or not allowed.
   */
  executeAll(actions: readonly Action[]): Promise<boolean>;
  /** Executes one action without checking `Platform.mayAct`. */
  execute(action: Exclude<Action, EmitEvent>): Promise<boolean>;
  /** Keeps an error in one cluster from ending the watch or timer that all clusters share. */
  guarded(work: () => unknown): void;
};

/**
 * The state that features share among all clusters of one operator, which together are its fleet.
 */
export class Fleet {
  readonly #shared = new Map<unknown, unknown>();

  the<State>(Class: new () => State): State {
    if (!this.#shared.has(Class)) this.#shared.set(Class, new Class());
    return this.#shared.get(Class) as State;
  }
}
