import type { LogFields } from '../../base/log.ts';
import { plainRandom } from '../../base/random.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { mentions } from '../../proto/errors.ts';
import { conditionIn } from '../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import {
  type Action,
  describeAction,
  type EmitEvent,
  type PlatformAction,
} from '../core/action.ts';
import { identityOf } from '../core/identity.ts';
import { reconcileLimits } from '../core/limits.ts';
import type { DeclaredAccess } from '../core/observed/users.ts';
import type { Observed } from '../core/observed.ts';
import { remediesOf } from '../core/operations/remedy.ts';
import type { ReconcileResult } from '../core/pass.ts';
import { type Blocker, blockedStatus } from '../core/status.ts';
import {
  type Context,
  type Executor,
  type Feature,
  type FeatureIo,
  Fleet,
  type Surroundings,
} from '../feature.ts';
import { TooEarlyError } from '../kubernetes-client/kubernetes-client.ts';
import { changeMembership } from '../member-client/member-actions.ts';
import {
  type ConnectionOptions,
  MemberConnections,
  type Members,
} from '../member-client/member-connections.ts';
import type { MemberCredentials } from '../member-client/member-credentials.ts';
import { type ExpectedMember, expectedClusterId } from '../member-client/member-identity.ts';
import { UserTokens } from '../member-client/user-tokens.ts';
import type { PlatformObserved, Snapshot } from '../platform.ts';
import { operatorFeatures, reconcile } from '../reconcile.ts';
import { drainMember } from './drain-member.ts';
import { BlockedBackoff, mayIdle } from './idle.ts';
import { LateWrites } from './late-writes.ts';

export type RunnerOptions = Surroundings & {
  /** Called when a pass has recorded its status, before its actions. */
  readonly onResult?: (result: ReconcileResult) => void;
  /**
   * Whether a cluster with nothing to do gets passes only rarely, which suits an operator with many
   * clusters.
   */
  readonly rests?: boolean;
  readonly fleet?: Fleet | undefined;
  readonly connect?: (options: ConnectionOptions) => Members;
  /**
   * The features to run. The simulation tests replace them, to inject faults and to reorder the
   * priorities of operations.
   */
  readonly features?: readonly Feature[] | undefined;
};

/**
 * The pause after a pass that has acted. The caches may need a moment, and a plan that never
 * settles must not become a busy loop.
 */
const AFTER_ACTION_MS = 50;
/** Retry intervals for a blocked cluster; watches wake the operator earlier. */
export const BLOCKED_RETRY_MS = { passing: 1_000, lasting: 15_000 };

/** An action has failed, and an event has already reported the failure. */
export class ActionError extends Error {}

/**
 * Runs one cluster on any platform (Kubernetes, or `etcd-ts up`). Each reconcile pass has four
 * parts: observe, reconcile, record the status, execute.
 */
export class Runner {
  readonly #options: RunnerOptions;
  readonly #features: readonly Feature[];
  readonly #io: readonly FeatureIo[];
  readonly #lateWrites: LateWrites;
  readonly #pace = new BlockedBackoff();
  #snapshot: Snapshot | undefined;
  #passedMs = -Infinity;
  #isClosed = false;
  readonly connections: Members;
  /** The manifest of the last pass, with its status. */
  cluster: EtcdCluster;

  constructor(cluster: EtcdCluster, options: RunnerOptions) {
    const { platform, clock, fleet = new Fleet(), features = operatorFeatures } = options;
    const { connect = (given) => new MemberConnections(given) } = options;
    this.cluster = cluster;
    this.#options = options;
    this.#features = features;
    this.#lateWrites = new LateWrites(cluster, options);
    const tokens = new UserTokens(clock);
    this.connections = connect({
      clock,
      tokens,
      expected: (name) =>
        this.#expected(name) ??
        this.#snapshot?.targets.find((one) => one.memberName === name)?.expected,
      credentials: (name) => {
        const own = this.#io.reduce<MemberCredentials>(
          (all, io) => ({ ...all, ...io.credentials?.(name) }),
          {},
        );
        return platform.credentials?.(this.cluster, name, own) ?? own;
      },
      onChange: (isAwaited) => {
        for (const io of this.#io) io.changed?.();
        if (!isAwaited) options.onChange();
      },
      onTick: () => this.check(),
    });
    const context: Context = {
      ...options,
      fleet,
      tokens,
      members: this.connections,
      named: this.#named,
      cluster: () => this.cluster,
      known: () => this.#withMembers(this.#snapshot ?? this.#follow()),
      executeAll: (actions) => this.#executeAll(actions),
      execute: (action) => this.#execute(action),
      guarded: (work) => this.#guarded(work),
    };
    this.#io = features.flatMap(({ io }) => io?.(context) ?? []);
  }

  /** Runs one pass and resolves to the delay before the next. */
  async pass(stored: EtcdCluster): Promise<number> {
    const { platform, settings, clock, metrics, rests } = this.#options;
    const { connections } = this;
    const startedMs = clock.monotonicMs();
    let outcome = 'error';
    try {
      const cluster = await this.#prepare(stored);
      await this.#lateWrites.revoke(cluster);
      const declared = platform.declared();
      const early = await this.#connect(declared);
      await connections.refreshViews();
      const found = await platform.observe(cluster, connections.views, connections.clientOf);
      if (!platform.mayAct(cluster) || 'reason' in found) {
        outcome = 'wait';
        return 'reason' in found ? await this.block(cluster, found) : reconcileLimits.notYetMs;
      }
      let seen = { ...found, ...early };
      for (const io of this.#io)
        if (io.observe)
          seen = { ...seen, ...(await io.observe(this.#withMembers(seen), declared)) };
      const observed = this.#withMembers(seen);
      for (const io of this.#io) Object.assign(observed, io.recall?.(observed));
      const input = { cluster, observed, nowMs: clock.wallMs(), settings };
      const result = reconcile(input, this.#features);
      outcome = result.outcome.then;
      const pauseMs = rests ? this.#pace.pauseMs(result, startedMs) : 0;
      const waitMs = Math.max(await this.#carryOut(result), pauseMs);
      const { stableWaitMs, freshMs, restMinMs, restMaxMs } = reconcileLimits;
      // A pass that closely follows another pass may have reused that pass's reads of passwords and
      // users.
      const isSettled = waitMs === stableWaitMs && startedMs - this.#passedMs >= freshMs;
      const isStable =
        rests && isSettled && connections.isStable && !this.#io.some((io) => io.isBehind?.());
      if (!isStable || !mayIdle(input, result, this.#features)) return waitMs;
      return restMaxMs - plainRandom.below(restMaxMs - restMinMs);
    } finally {
      for (const io of this.#io) io.end?.();
      this.#passedMs = clock.monotonicMs();
      metrics?.pass(outcome, (clock.monotonicMs() - startedMs) / 1_000);
    }
  }

  /**
   * For an operator pod without the Lease: keeps the Failover.Observe streams to the members open,
   * and resolves to the delay before the next call. The Lease holder may die together with a
   * member's node, and the next holder would notice the dead member too late.
   */
  async watchPassively(stored: EtcdCluster): Promise<number | undefined> {
    await this.#prepare(stored);
    // Credentials are needed only to open a stream, and this method is called again whenever a
    // stream ends.
    if (this.#snapshot && this.#follow() && this.connections.isStable) return undefined;
    await this.#connect(this.#options.platform.declared());
    return BLOCKED_RETRY_MS.lasting;
  }

  /** Writes the status of a cluster that cannot be reconciled, and resolves to the retry delay. */
  async block(cluster: EtcdCluster, blocker: Blocker): Promise<number> {
    const { platform, clock, settings } = this.#options;
    const { reason, message, isPassing } = blocker;
    const before = conditionIn(cluster.status, 'Progressing');
    this.cluster = cluster;
    const remedies = isPassing ? undefined : remediesOf({ cluster, settings }, blocker);
    const status = blockedStatus(cluster, { ...blocker, remedies }, clock.wallMs());
    const isWritten = await this.#writeStatus(status);
    if (isWritten && !isPassing && (before?.reason !== reason || before.message !== message)) {
      await platform.record(cluster, { type: 'Warning', reason, message });
    }
    return isPassing ? BLOCKED_RETRY_MS.passing : BLOCKED_RETRY_MS.lasting;
  }

  /** The platform has seen a change, which may be the leader's death. */
  changed(): void {
    // The first pass connects, once it has the credentials.
    if (this.#snapshot === undefined) return;
    this.#guarded(() => this.#follow());
    for (const io of this.#io) io.changed?.();
  }

  /** Looks for a member that has gone silent. */
  check(): void {
    for (const io of this.#io) io.tick?.();
  }

  close(): void {
    this.#isClosed = true;
    for (const io of this.#io) io.close?.();
    this.connections.setTargets([]);
  }

  async #prepare(stored: EtcdCluster): Promise<EtcdCluster> {
    this.cluster = (await this.#options.platform.prepare?.(stored)) ?? stored;
    return this.cluster;
  }

  /** Reads the credentials and sets the members to call. The first connections need both. */
  async #connect(declared: DeclaredAccess): Promise<Partial<Observed>> {
    const { platform } = this.#options;
    for (const io of this.#io) if (io.begin) await io.begin(declared);
    const isFirst = this.#snapshot === undefined;
    const snapshot = isFirst ? platform.snapshot(this.cluster, []) : this.#follow();
    const read = {};
    for (const io of this.#io)
      if (io.connect) Object.assign(read, await io.connect(declared, snapshot));
    if (isFirst) this.#follow();
    return read;
  }

  #follow(): Snapshot {
    this.#snapshot = this.#options.platform.snapshot(this.cluster, this.connections.targets);
    if (!this.#isClosed) this.connections.setTargets(this.#snapshot.targets);
    return this.#snapshot;
  }

  #expected(name: string): ExpectedMember | undefined {
    const { cluster } = this;
    const observed = this.#snapshot;
    const identity =
      observed && identityOf({ cluster, observed, settings: this.#options.settings }, name);
    const restored = observed?.pods.find((one) => one.restored !== undefined)?.restored;
    return (
      identity && { peerUrl: identity.peerUrl, clusterId: expectedClusterId(cluster, restored) }
    );
  }

  #withMembers(found: PlatformObserved): Observed {
    return { ...found, views: this.connections.views, streams: this.connections.streams() };
  }

  /**
   * Writes the status and then executes the actions. Only what a feature executes in its `planned`
   * hook can happen before the status records it.
   */
  async #carryOut(result: ReconcileResult): Promise<number> {
    const { batches, status, requeueAfterMs } = result;
    const delays = await Promise.all(this.#io.flatMap((io) => io.planned?.(result) ?? []));
    for (const delayMs of delays) if (delayMs !== undefined) return delayMs;
    if (!(await this.#writeStatus(status))) return reconcileLimits.notYetMs;
    this.#options.onResult?.(result);
    const ends: (boolean | Error)[] = [];
    for (const batch of batches) {
      if (this.#io.some((io) => io.claim?.(batch))) continue;
      ends.push(await this.#executeAll(batch).catch((error: Error) => error));
    }
    for (const end of ends) if (typeof end !== 'boolean') throw end;
    if (ends.includes(false)) return reconcileLimits.notYetMs;
    return batches.length > 0 ? Math.max(requeueAfterMs, AFTER_ACTION_MS) : requeueAfterMs;
  }

  async #writeStatus(status: EtcdClusterStatus): Promise<boolean> {
    const { platform } = this.#options;
    const isWritten =
      platform.mayAct(this.cluster) && (await platform.writeStatus(this.cluster, status));
    if (isWritten) this.cluster = { ...this.cluster, status };
    return isWritten;
  }

  async #executeAll(actions: readonly Action[]): Promise<boolean> {
    const { platform } = this.#options;
    for (const action of actions) {
      if (!platform.mayAct(this.cluster)) return false;
      if (action.kind === 'emit-event') await platform.record(this.cluster, action);
      else if (!(await this.#execute(action))) return false;
    }
    return true;
  }

  async #execute(action: Exclude<Action, EmitEvent>): Promise<boolean> {
    const { platform, metrics, log } = this.#options;
    const fields = {
      ...this.#named,
      action: action.kind,
      ...('permit' in action && { permit: action.permit.ground }),
    };
    try {
      const isDone = await this.#dispatch(action);
      metrics?.action(action.kind, isDone ? 'done' : 'not-needed');
      log.debug(isDone ? 'done' : 'not needed', fields);
      return isDone;
    } catch (error) {
      const why = steadyText(error);
      metrics?.action(action.kind, isTooEarly(error) ? 'too-early' : 'failed');
      if (isTooEarly(error)) {
        log.info('the action is refused for now; it will be retried', { ...fields, why });
        return false;
      }
      const message = `${describeAction(action)} failed: ${why}`;
      await platform.record(this.cluster, { type: 'Warning', reason: 'ActionFailed', message });
      throw new ActionError(message);
    }
  }

  /** Executes one action. Resolves to false if nothing was done. */
  async #dispatch(action: Exclude<Action, EmitEvent>): Promise<boolean> {
    const { platform } = this.#options;
    const { clientOf } = this.connections;
    if (this.#lateWrites.holdsBack(this.cluster, action)) return false;
    const intercepted = platform.intercept?.(this.cluster, action, clientOf);
    if (intercepted !== undefined) return await this.#lateWrites.watch(action, intercepted);
    const byPlatform = () => this.#lateWrites.execute(this.cluster, action as PlatformAction);
    const [own] = this.#io.flatMap(({ execute }) => execute?.[action.kind] ?? []);
    if (own !== undefined) return await (own as Executor<Action>)(action, byPlatform);
    if (!('via' in action)) return await byPlatform();
    if ('what' in action) throw new Error(`no feature executes ${action.kind}`);
    if (action.kind === 'remove-member' && !(await this.#drain(action.memberName))) return false;
    if (action.kind === 'add-learner') await platform.admit?.(action.memberName);
    return await changeMembership(action, clientOf);
  }

  /** Only a ready member has clients. Resolves to whether its removal may go ahead. */
  async #drain(name: string): Promise<boolean> {
    const pod = this.#snapshot?.pods.find(({ memberName }) => memberName === name);
    if (pod?.isReady !== true) return true;
    const isUnchanged = await drainMember(name, this.connections, this.#options);
    return isUnchanged && this.#options.platform.mayAct(this.cluster);
  }

  #guarded(work: () => unknown): void {
    try {
      work();
    } catch (error) {
      this.#options.log.error('could not check a cluster', { ...this.#named, error });
    }
  }

  get #named(): LogFields {
    const { namespace, name } = this.cluster.metadata;
    return { cluster: `${namespace}/${name}` };
  }
}

/** Whether the action only came too early. etcd refuses briefly after each membership change. */
function isTooEarly(error: unknown): boolean {
  if (error instanceof TooEarlyError) return true;
  return mentions(messageOf(error), 'Unhealthy', 'MemberNotEnoughStarted', 'LearnerNotReady');
}

/** The error's message without its varying parts, so that repeats become one event. */
function steadyText(error: unknown): string {
  const text = messageOf(error);
  return text.replace(/(Deadline exceeded) after .*/, '$1');
}
