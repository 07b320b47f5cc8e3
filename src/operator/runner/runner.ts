import type { Clock } from '../../base/clock.ts';
import type { Log, LogFields } from '../../base/log.ts';
import { plainRandom } from '../../base/random.ts';
import { messageOf } from '../../base/text/error-text.ts';
import { mentions } from '../../etcd/errors.ts';
import { conditionIn } from '../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import {
  type Action,
  describeAction,
  type EmitEvent,
  event,
  type PlatformAction,
} from '../core/action.ts';
import { readObject } from '../core/apply-objects.ts';
import { identityOf } from '../core/identity.ts';
import { reconcileLimits } from '../core/limits.ts';
import type { ObservedTls } from '../core/observed/tls.ts';
import type { ObservedAccess } from '../core/observed/users.ts';
import type { Observed } from '../core/observed.ts';
import { remediesOf } from '../core/operations/remedy.ts';
import type { ReconcileResult } from '../core/pass.ts';
import { haltReasonOf } from '../core/state.ts';
import { blockedStatus, type Obstacle } from '../core/status.ts';
import type { ReconcileSettings, StepInput } from '../core/step.ts';
import type { Feature } from '../feature.ts';
import { TooEarlyError } from '../features/admission/io/refused-writes.ts';
import { planFailover } from '../features/failover/forget-dead-leader.ts';
import { Failovers } from '../features/failover/io/failovers.ts';
import { failoverBounds } from '../features/failover/rate-limit.ts';
import { planUnready, type UnreadyAction } from '../features/failover/unready.ts';
import { FleetWork, StoreWork } from '../features/maintenance/io/store-work.ts';
import { drainMember } from './drain-member.ts';
import { LateWrites } from './late-writes.ts';
import { readRole } from '../features/replica/io/read-role.ts';
import { OutdatedPods } from '../features/rollout/io/outdated-pods.ts';
import {
  OperatorCertificate,
  readServerSecret,
  readTlsObjects,
} from '../features/tls/io/read-secrets.ts';
import type { ClientPorts } from '../features/users/connection.ts';
import { AccessObserver, type DeclaredAccess } from '../features/users/io/access-observer.ts';
import { AccessReconciler } from '../features/users/io/access-reconciler.ts';
import { userCertificatesOf } from '../features/users/user-certificates.ts';
import { type ExpectedMember, expectedClusterId } from '../member-client/member-identity.ts';
import type { OperatorMetrics } from '../metrics.ts';
import { reconcile } from '../reconcile.ts';
import { peerSecretName } from '../resources/tls-names.ts';
import { BlockedBackoff, mayIdle } from './idle.ts';
import { executeMemberAction } from '../member-client/member-actions.ts';
import { type ConnectionOptions, MemberConnections, type Members } from '../member-client/member-connections.ts';
import { inPass } from '../pass-log.ts';
import type { Platform, PlatformObserved, Snapshot } from '../platform.ts';

export type RunnerOptions = {
  readonly platform: Platform;
  readonly settings: ReconcileSettings;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: Pick<OperatorMetrics, 'pass' | 'action' | 'failover' | 'failoverEnded'>;
  /** A member's stream has changed, so a pass is due. */
  readonly onChange: () => void;
  /** Called when a pass has recorded its status, before its actions. */
  readonly onResult?: (result: ReconcileResult) => void;
  /** Whether this is a replica without the lease, which only calls `standBy`. */
  readonly isStandby?: boolean;
  /** Whether a cluster with nothing to do gets passes only rarely, as in a fleet. */
  readonly rests?: boolean;
  /** Counts the marks on silent members' pods that are being written, for all runners. */
  readonly marks?: { underWay: number };
  /** The defragmentations and compactions of all runners. */
  readonly fleetWork?: FleetWork | undefined;
  readonly connect?: (options: ConnectionOptions) => Members;
  /** The simulation plants faults in these, and shuffles the urgency of operations. */
  readonly features?: readonly Feature[] | undefined;
};

/** After actions the caches may need a moment; a plan that never settles must not spin. */
const AFTER_ACTION_MS = 50;
/** etcd wants all members to have been connected for five seconds before the next change. */
const NOT_YET_MS = 500;
/** Retry intervals for a blocked cluster; watches wake the operator earlier. */
export const BLOCKED_RETRY_MS = { passing: 1_000, lasting: 15_000 };
/** A Secret that could not be written is left alone this long, so that later steps can run. */
const SECRET_RETRY_MS = 30_000;

/** The pause before a pod is marked again: its kubelet has undone the mark, or the write failed. */
const MARK_PAUSE_MS = { done: 10_000, failed: 1_000 };

/** A lost zone silences a member of every cluster at once. Further marks wait for a later check. */
const MARKS_MAX = 32;

/** An action has failed, and an event has said so. */
export class ActionError extends Error {}

/**
 * Runs one cluster on any platform: observe, reconcile, record the status, execute. Failover runs
 * beside the passes: when a stream breaks, it decides from what is known, because querying the
 * members or the API server first would prolong the outage.
 */
export class Runner {
  readonly #options: RunnerOptions;
  readonly #users: AccessReconciler;
  readonly #failovers: Failovers;
  readonly #lateWrites: LateWrites;
  readonly #storeWork: StoreWork;
  readonly #pace = new BlockedBackoff();
  readonly #outdatedPods = new OutdatedPods();
  readonly #certificate = new OperatorCertificate();
  readonly #peerCertificate = new OperatorCertificate(peerSecretName);
  readonly #unwritten = new Map<string, { readonly why: string; readonly untilMs: number }>();
  #snapshot: Snapshot | undefined;
  /** When each marked instance may be marked again. */
  readonly #marked = new Map<string, number>();
  #passedMs = -Infinity;
  #isCheckDue = false;
  #isClosed = false;
  readonly access: AccessObserver;
  readonly connections: Members;
  /** The manifest of the last pass, with its status. */
  cluster: EtcdCluster;

  constructor(cluster: EtcdCluster, options: RunnerOptions) {
    const {
      platform,
      settings,
      clock,
      metrics,
      connect = (given) => new MemberConnections(given),
    } = options;
    this.cluster = cluster;
    this.#options = options;
    this.#lateWrites = new LateWrites(cluster, options);
    this.access = new AccessObserver(platform.objects, clock);
    this.#users = new AccessReconciler({
      ...{ client: platform.objects, events: platform, advice: settings.advice, clock },
      assertMayAct: () => {
        if (!platform.mayAct(this.cluster)) throw new Error('the operator may no longer act');
      },
    });
    const { fleetWork = new FleetWork(), onChange } = options;
    this.#storeWork = new StoreWork(fleetWork, cluster.metadata.namespace, onChange);
    this.#failovers = new Failovers(clock, () => this.connections.streams());
    this.connections = connect({
      ...{ clock, tokens: this.access.tokens },
      expected: (name) =>
        this.#expected(name) ??
        this.#snapshot?.targets.find((one) => one.memberName === name)?.expected,
      credentials: (name) => {
        const [tls, user] = [this.#certificate.for(this.cluster, name), this.access.user()];
        const peerTls = this.#peerCertificate.for(this.cluster, name);
        const own = { peerTls, ...(tls && { tls }), ...(user && { user }) };
        return platform.credentials?.(this.cluster, name, own) ?? own;
      },
      onChange: (isAwaited) => {
        const seconds = this.#failovers.takeElectionSeconds();
        if (seconds !== undefined) metrics?.failoverEnded(seconds);
        this.#checkSoon();
        if (!isAwaited) options.onChange();
      },
      onTick: () => this.check(),
    });
  }

  /** Runs one pass and resolves to the delay before the next. */
  async pass(stored: EtcdCluster): Promise<number> {
    const { platform, settings, clock, metrics, features, rests } = this.#options;
    const startedMs = clock.monotonicMs();
    let outcome = 'error';
    try {
      const cluster = await this.#prepare(stored);
      await this.#lateWrites.revoke(cluster);
      const declared = platform.declared();
      await this.#users.identify(this, declared);
      const secrets = await this.#connect(declared);
      await this.connections.refreshViews();
      const found = await platform.observe(
        cluster,
        this.connections.views,
        this.connections.clientOf,
      );
      if (!platform.mayAct(cluster) || 'reason' in found) {
        outcome = 'wait';
        return 'reason' in found ? await this.block(cluster, found) : NOT_YET_MS;
      }
      const access = await this.#observeUsers(declared, { ...found, tls: secrets });
      const role = await readRole(cluster, this.#memory(), this.connections.clientOf);
      // No `await` may come between this and the reservation.
      const storeWork = this.#storeWork.observe();
      const lingeringInstances = this.#outdatedPods.lingering(found, clock.monotonicMs());
      const remembered = { storeWork, lingeringInstances, ...this.#memory() };
      const observed = { ...this.#withTls(found, secrets), access, role, ...remembered };
      const input = { cluster, observed, nowMs: clock.wallMs(), settings };
      const result = reconcile(input, features);
      this.#storeWork.reserve(result);
      outcome = result.outcome.then;
      const pauseMs = rests ? this.#pace.pauseMs(result, startedMs) : 0;
      const waitMs = Math.max(await this.#carryOut(result), pauseMs);
      const { stableWaitMs, freshMs, restMinMs, restMaxMs } = reconcileLimits;
      // A pass that follows another closely may not have read everything anew.
      const isSettled = waitMs === stableWaitMs && startedMs - this.#passedMs >= freshMs;
      // The first one may precede the first list of backups, whose end wakes no cluster.
      const isEarly = this.#passedMs === -Infinity && found.backups === undefined;
      const isStable =
        rests && isSettled && !isEarly && this.connections.isStable && !this.#users.isBehind(this);
      if (!isStable || !mayIdle(input, result, (later) => reconcile(later, features)))
        return waitMs;
      return restMaxMs - plainRandom.below(restMaxMs - restMinMs);
    } finally {
      this.#storeWork.releaseUnused();
      this.#passedMs = clock.monotonicMs();
      metrics?.pass(outcome, (clock.monotonicMs() - startedMs) / 1_000);
    }
  }

  /**
   * Keeps the streams to the members open, and resolves to the delay before the next call. The
   * replica with the lease may die with a member's node, and its successor would come too late to
   * take that member out of the Service. That mark is the only write that needs no lease: it names
   * the pod's UID, and a living kubelet undoes it.
   */
  async standBy(stored: EtcdCluster): Promise<number | undefined> {
    const cluster = await this.#prepare(stored);
    // Credentials matter only for a new stream, and the end of the old one causes a call.
    if (this.#snapshot && this.#follow() && this.connections.isStable) return undefined;
    const declared = this.#options.platform.declared();
    if (cluster.spec.auth ?? cluster.status?.auth) await this.access.readSecrets(cluster, declared);
    await this.#connect(declared);
    return BLOCKED_RETRY_MS.lasting;
  }

  /** Writes the status of a cluster that cannot be reconciled, and resolves to the retry delay. */
  async block(cluster: EtcdCluster, obstacle: Obstacle): Promise<number> {
    const { platform, clock, settings } = this.#options;
    const { reason, message, isPassing } = obstacle;
    const before = conditionIn(cluster.status, 'Progressing');
    this.cluster = cluster;
    const remedies = isPassing ? undefined : remediesOf({ cluster, settings }, obstacle);
    const status = blockedStatus(cluster, { ...obstacle, remedies }, clock.wallMs());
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
    this.#checkSoon();
  }

  /** Looks for a member that has gone silent. */
  check(): void {
    if (this.#failovers.isSuspicious) this.#failOver();
  }

  close(): void {
    this.#isClosed = true;
    this.#storeWork.close();
    this.connections.setTargets([]);
  }

  async #prepare(stored: EtcdCluster): Promise<EtcdCluster> {
    this.cluster = (await this.#options.platform.prepare?.(stored)) ?? stored;
    return this.cluster;
  }

  async #connect({ users }: DeclaredAccess): Promise<ObservedTls | undefined> {
    const { cluster } = this;
    const isFirst = this.#snapshot === undefined;
    const { workloads, instances } = isFirst
      ? this.#options.platform.snapshot(cluster, [])
      : this.#follow();
    const isSecured =
      cluster.status?.tlsStages !== undefined ||
      [...workloads, ...instances].some(({ tls }) => tls);
    const { platform, isStandby } = this.#options;
    const secrets = isStandby
      ? await readServerSecret(platform.objects, cluster, isSecured)
      : await readTlsObjects(
          platform.objects,
          cluster,
          isSecured,
          userCertificatesOf(cluster, users),
        );
    this.#certificate.take(cluster, secrets);
    this.#peerCertificate.take(cluster, secrets);
    if (isFirst) this.#follow();
    return secrets;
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
    const restored = observed?.instances.find((one) => one.restored !== undefined)?.restored;
    return (
      identity && { peerUrl: identity.peerUrl, clusterId: expectedClusterId(cluster, restored) }
    );
  }

  #memory(): Pick<Observed, 'views' | 'streams' | 'failovers'> {
    const { connections } = this;
    return {
      views: connections.views,
      streams: connections.streams(),
      failovers: this.#failovers.records,
    };
  }

  #withTls(found: PlatformObserved, secrets: ObservedTls | undefined) {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [name, { untilMs }] of this.#unwritten)
      if (untilMs <= nowMs) this.#unwritten.delete(name);
    const unwritten = new Map([...this.#unwritten].map(([name, { why }]) => [name, why]));
    const objects = [...found.objects, ...(secrets?.managed ?? []).map(readObject)];
    return { ...found, objects, tls: secrets && { ...secrets, unwritten } };
  }

  /**
   * Observes users and roles and writes their finalizers, which must exist before the user does. If
   * that fails, the pass skips users and continues with everything else.
   */
  async #observeUsers(
    declared: DeclaredAccess,
    ports: ClientPorts,
  ): Promise<ObservedAccess | undefined> {
    const access = await this.#users.observe(this, declared);
    try {
      // Outside Kubernetes no pod mounts a connection Secret.
      const forPods = this.#options.settings.operatorNamespace === undefined ? undefined : ports;
      if (access && !haltReasonOf(this.cluster)) await this.#users.tell(this, access, forPods);
      return access;
    } catch (error) {
      this.#options.log.warn('could not update the status of users and roles', {
        ...this.#named,
        error,
      });
      return undefined;
    }
  }

  async #carryOut(result: ReconcileResult): Promise<number> {
    const { batches, status, requeueAfterMs } = result;
    const failover = batches.find((batch) => batch.some(({ kind }) => kind === 'forget-leader'));
    if (failover && this.#failovers.isUnderWay) return failoverBounds.afterwardsMs;
    // A failover does not wait for the API server; everything else is recorded before it is done.
    if (failover && !(await this.#executeAll(failover))) return NOT_YET_MS;
    if (!(await this.#writeStatus(status))) return NOT_YET_MS;
    this.#options.onResult?.(result);
    const ends: (boolean | Error)[] = [];
    for (const batch of batches.filter((one) => one !== failover)) {
      if (this.#storeWork.start(batch, () => this.#executeBeside(batch))) continue;
      ends.push(await this.#executeAll(batch).catch((error: Error) => error));
    }
    for (const end of ends) if (typeof end !== 'boolean') throw end;
    if (ends.includes(false)) return NOT_YET_MS;
    return batches.length > 0 ? Math.max(requeueAfterMs, AFTER_ACTION_MS) : requeueAfterMs;
  }

  async #writeStatus(status: EtcdClusterStatus): Promise<boolean> {
    const { platform } = this.#options;
    const isWritten =
      platform.mayAct(this.cluster) && (await platform.writeStatus(this.cluster, status));
    if (isWritten) this.cluster = { ...this.cluster, status };
    return isWritten;
  }

  /** No pass is left to report the failure. */
  async #executeBeside(actions: readonly Action[]): Promise<void> {
    await this.#executeAll(actions).catch((error: unknown) =>
      this.#options.log.warn('maintenance failed', { ...this.#named, error }),
    );
  }

  /** Resolves to false if an action is premature, obsolete or no longer allowed. */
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
    const { platform, clock, metrics, log } = this.#options;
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
      if (action.kind === 'write-secret') {
        this.#unwritten.set(action.secret.name, {
          why,
          untilMs: clock.monotonicMs() + SECRET_RETRY_MS,
        });
      }
      const message = `${describeAction(action)} failed: ${why}`;
      await platform.record(this.cluster, { type: 'Warning', reason: 'ActionFailed', message });
      throw new ActionError(message);
    }
  }

  /** Resolves to false if nothing was done, as when the survivors have already elected a leader. */
  async #dispatch(action: Exclude<Action, EmitEvent>): Promise<boolean> {
    const { platform, metrics, log } = this.#options;
    const { clientOf } = this.connections;
    if (action.kind === 'change-access') return await this.#users.execute(this, action.change);
    if (this.#lateWrites.holdsBack(this.cluster, action)) return false;
    const intercepted = platform.intercept?.(this.cluster, action, clientOf);
    if (intercepted !== undefined) return await this.#lateWrites.watch(action, intercepted);
    if (action.kind === 'forget-leader') {
      const { namespace, name } = this.cluster.metadata;
      const isDone = await this.#failovers.run(action, clientOf, log);
      if (isDone) metrics?.failover(namespace, name, action.evidence);
      return isDone;
    }
    if (action.kind === 'remove-member' && !(await this.#drain(action.memberName))) return false;
    if (action.kind === 'add-learner') await platform.admit?.(action.memberName);
    if (!('via' in action))
      return await this.#lateWrites.execute(this.cluster, action as PlatformAction);
    await executeMemberAction(action, clientOf);
    return true;
  }

  /** Only a ready member has clients. Resolves to whether its removal may go ahead. */
  async #drain(name: string): Promise<boolean> {
    const instance = this.#snapshot?.instances.find(({ memberName }) => memberName === name);
    if (instance?.isReady !== true) return true;
    const isUnchanged = await drainMember(name, this.connections, this.#options);
    return isUnchanged && this.#options.platform.mayAct(this.cluster);
  }

  /** A report that proves the leader alive may be queued behind the event that caused the check. */
  #checkSoon(): void {
    if (this.#isCheckDue) return;
    this.#isCheckDue = true;
    this.connections.whenCaughtUp(() => {
      this.#isCheckDue = false;
      this.#failOver();
    });
  }

  #failOver(): void {
    const { platform, settings, clock, log, isStandby, marks = { underWay: 0 } } = this.#options;
    const { cluster } = this;
    if (this.#isClosed || this.#failovers.isUnderWay) return;
    if (!isStandby && !platform.mayAct(cluster)) return;
    this.#guarded(() => {
      const observed = { ...(this.#snapshot ?? this.#follow()), ...this.#memory() };
      const input = { cluster, observed, nowMs: clock.wallMs(), settings };
      const outcome = isStandby ? undefined : planFailover(input);
      const failed = (error: unknown): void =>
        log.warn('failover failed', { ...this.#named, error });
      if (outcome?.then === 'act') {
        return void inPass(() => this.#executeAll(outcome.actions).catch(failed));
      }
      for (const mark of this.#unready(input)) {
        marks.underWay += 1;
        void inPass(() => this.#mark(mark).catch(failed)).finally(() => (marks.underWay -= 1));
      }
    });
  }

  /** A kubelet that still reaches the member undoes a mark, so marks are spaced. */
  #unready(input: StepInput): readonly UnreadyAction[] {
    if (haltReasonOf(input.cluster) || (this.#options.marks?.underWay ?? 0) >= MARKS_MAX) return [];
    for (const [uid, untilMs] of this.#marked) if (untilMs <= input.nowMs) this.#marked.delete(uid);
    return planUnready(input).filter(({ instanceUid }) => !this.#marked.has(instanceUid));
  }

  async #mark(mark: UnreadyAction): Promise<void> {
    const pause = (ms: number) =>
      this.#marked.set(mark.instanceUid, this.#options.clock.wallMs() + ms);
    pause(MARK_PAUSE_MS.done);
    await this.#execute(mark).catch((error: unknown) => {
      pause(MARK_PAUSE_MS.failed);
      throw error;
    });
    const message = `${mark.memberName} is unresponsive, and gets no new connections`;
    await this.#options.platform.record(this.cluster, event('Warning', 'MemberSilent', message));
  }

  /** Keeps an error in one cluster from ending the watch or timer that all clusters share. */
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

/** etcd's transient refusals accompany every membership change. */
function isTooEarly(error: unknown): boolean {
  if (error instanceof TooEarlyError) return true;
  return mentions(messageOf(error), 'Unhealthy', 'MemberNotEnoughStarted', 'LearnerNotReady');
}

/** The error's message without its varying parts, so that repeats become one event. */
function steadyText(error: unknown): string {
  const text = messageOf(error);
  return text.replace(/(Deadline exceeded) after .*/, '$1');
}
