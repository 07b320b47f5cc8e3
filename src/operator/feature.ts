/** A feature is one value: its pure steps, and what it does outside for each cluster. */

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
  /** Each resolves to false if nothing was done. Only a PlatformAction may use `byPlatform`. */
  readonly execute?: { readonly [Kind in Action['kind']]?: Executor<ActionOf<Kind>> };
  /** A member's stream or the platform has reported a change. */
  changed?(): void;
  /** A heartbeat of the streams is due. */
  tick?(): void;
  close?(): void;
};

/**
 * These come in this order. An error before `planned` ends the pass without a status, so what
 * cannot be read is left out instead. A passive pod calls only the first two, and must not write.
 */
type PassHooks = {
  begin?(declared: DeclaredAccess): Promise<void>;
  /** Reads what `credentials` needs, before the members are asked. */
  connect?(declared: DeclaredAccess, snapshot: Snapshot): Promise<Partial<Observed>>;
  /** Adds to what the platform, the members and the features before it have shown. */
  observe?(soFar: Observed, declared: DeclaredAccess): Promise<Partial<Observed>>;
  /** Adds what the feature remembers. No `await` comes between this and `planned`. */
  recall?(observed: Observed): Partial<Observed>;
  /** Sees the plan before its status is written. A number ends the pass, with that delay. */
  planned?(result: ReconcileResult): void | Promise<number | undefined>;
  /** May start the batch, to outlast the pass. The runner skips a batch that is claimed. */
  claim?(batch: readonly Action[]): boolean;
  /** Whether it needs another pass soon, although this one had nothing to do. */
  isBehind?(): boolean;
  /** Ends a pass, also one that has failed. */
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
  /** What is known without waiting. */
  known(): Observed;
  /** Stops at the first action that is premature, obsolete or not allowed, and resolves to false. */
  executeAll(actions: readonly Action[]): Promise<boolean>;
  /** Does not ask whether the operator may act. */
  execute(action: Exclude<Action, EmitEvent>): Promise<boolean>;
  /** Keeps an error in one cluster from ending the watch or timer that all clusters share. */
  guarded(work: () => unknown): void;
};

/** The state that features share among all clusters of one operator. */
export class Fleet {
  readonly #shared = new Map<unknown, unknown>();

  the<State>(Class: new () => State): State {
    if (!this.#shared.has(Class)) this.#shared.set(Class, new Class());
    return this.#shared.get(Class) as State;
  }
}
