import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/error-text.ts';
import type { Log } from '../../base/log.ts';
import { mentions } from '../../etcd/errors.ts';
import {
  type EtcdCluster,
  type EtcdClusterStatus,
  reconcileAnnotation,
} from '../api/etcd-cluster.ts';
import { parseEtcdCluster } from '../api/parse.ts';
import type { EventRecorder } from '../execute/event-recorder.ts';
import {
  KubernetesActions,
  type ObjectAction,
  type ObjectWriter,
} from '../execute/kubernetes-actions.ts';
import { executeMemberAction } from '../execute/member-actions.ts';
import { isWorthWriting, type StatusClient, writeStatus } from '../execute/status-writer.ts';
import { failoverBounds } from '../failover/bounds.ts';
import { resources } from '../kubernetes-client/resources.ts';
import type { OperatorMetrics } from '../metrics.ts';
import type { Action } from '../model/action.ts';
import type { Observed } from '../model/observed.ts';
import type { ObservedAccess } from '../model/observed-access.ts';
import type { ReconcileResult, ReconcileSettings } from '../model/outcome.ts';
import type { DeclaredAccess } from '../observe/access-observer.ts';
import type { ClusterObjects } from '../observe/observe-kubernetes.ts';
import { reconcile, reconcileFailover } from '../reconcile/reconcile.ts';
import { blockedStatus, type Obstacle } from '../status/blocked-status.ts';
import { AccessKeeper, type AccessWriter } from './access-keeper.ts';
import { BackupController } from './backup-controller.ts';
import type { BackupClient } from './backup-keeper.ts';
import { ClusterCaches } from './cluster-caches.ts';
import type { ListWatchClient } from './informers.ts';
import { findMissing } from './live-objects.ts';
import { leftInTheWay, refusedManifest, unreadable } from './obstacles.ts';
import { TendedCluster } from './tended-cluster.ts';
import { WorkQueue } from './work-queue.ts';

export type ControllerOptions = {
  readonly client: ListWatchClient & ObjectWriter & StatusClient & AccessWriter & BackupClient;
  readonly namespaces: readonly string[];
  readonly settings: ReconcileSettings;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: OperatorMetrics;
  readonly events: EventRecorder;
  /** Checked before every change; false as soon as the lease may have been lost. */
  readonly mayAct: () => boolean;
};

/**
 * Limits concurrent passes, which mostly wait for responses. A namespace gets only some of the
 * workers, because all its writes may hang (on an admission webhook that is down, for example).
 */
const WORKERS_MAX = { all: 32, perNamespace: 8 };
const RETRY_MS = { first: 250, longest: 30_000 };
/** After actions the caches may need a moment; a plan that never settles must not spin. */
const AFTER_ACTION_MS = 50;
/** How often suspicious clusters are checked for a silent leader. */
const VIGIL_MS = 100;
/** etcd wants all members to have been connected for five seconds before the next change. */
const NOT_YET_MS = 500;
/** Retry intervals for a blocked cluster; watches wake the operator earlier. */
const OBSTACLE_MS = { passing: 1_000, lasting: 15_000 };

/**
 * Runs observe, reconcile and execute, one pass at a time for each cluster. Failover runs beside
 * the passes: when a stream breaks, it decides from cached state, because querying the members or
 * the API server first would prolong the outage.
 */
export class Controller {
  readonly #options: ControllerOptions;
  readonly #caches: ClusterCaches;
  readonly #actions: KubernetesActions;
  readonly #access: AccessKeeper;
  readonly #backups: BackupController;
  readonly #queue: WorkQueue;
  readonly #tended = new Map<string, TendedCluster>();

  constructor(options: ControllerOptions) {
    this.#options = options;
    const { client, namespaces, clock, log } = options;
    this.#caches = new ClusterCaches({
      namespaces,
      client,
      clock,
      log: log.child('operator/informers'),
      onChange: (key) => this.#changed(key),
      onSynced: () => {
        for (const key of this.#caches.keys()) this.#queue.add(key);
      },
    });
    this.#actions = new KubernetesActions(client, this.#caches);
    this.#access = new AccessKeeper({
      client,
      clock,
      events: options.events,
      assertMayAct: () => this.#assertMayAct(),
      written: (resource, object) => this.#caches.written(resource, object),
    });
    this.#backups = new BackupController({
      ...options,
      log: log.child('operator/backups'),
      assertMayAct: () => this.#assertMayAct(),
      clusterOf: (key) => this.#caches.parsed(key),
      imageOf: (cluster) => this.#caches.imageOf(cluster, options.settings.defaultImage),
      knowsClusters: (namespace) => this.#caches.unknownIn(namespace).length === 0,
      onCluster: (key) => this.#queue.add(key),
    });
    this.#queue = new WorkQueue(
      {
        workersMax: WORKERS_MAX.all,
        perGroupMax: WORKERS_MAX.perNamespace,
        groupOf: (key) => key.split('/', 1)[0] ?? '',
        retryMs: RETRY_MS,
      },
      clock,
      async (key) => ({ againAfterMs: await this.#pass(key) }),
      (key, error) => log.warn('the pass failed; trying again', { cluster: key, error }),
    );
  }

  get isSynced(): boolean {
    return this.#caches.isSynced;
  }

  get queueDepth(): number {
    return this.#queue.depth;
  }

  /** The managed clusters, each with the status of its last pass. */
  get clusters(): readonly EtcdCluster[] {
    return [...this.#tended.values()].map(({ cluster }) => cluster);
  }

  phases(): readonly string[] {
    return this.clusters.map(({ status }) => status?.phase ?? 'Creating');
  }

  /** Runs until the signal is aborted, then waits for the running passes to finish. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    this.#caches.start(signal);
    this.#backups.start(signal);
    const stopVigil = clock.every(VIGIL_MS, () => {
      for (const [key, tended] of this.#tended) {
        this.#whenCaughtUp(key, tended, () => tended.isUneasy && this.#failOver(tended));
      }
    });
    await aborted(signal);
    stopVigil();
    await Promise.all([this.#queue.close(), this.#backups.close()]);
    for (const tended of this.#tended.values()) tended.close();
    this.#tended.clear();
  }

  #changed(key: string): void {
    const tended = this.#tended.get(key);
    if (tended !== undefined) {
      this.#guarded(key, () => {
        tended.follow(this.#caches.objectsOf(tended.cluster));
        this.#lookForDeadLeader(key, tended);
      });
    }
    this.#queue.add(key);
  }

  /** Keeps an error in one cluster from ending the watch or timer that all clusters share. */
  #guarded(key: string, work: () => unknown): void {
    try {
      work();
    } catch (error) {
      this.#options.log.error('could not check a cluster', { cluster: key, error });
    }
  }

  /** Runs one pass. Resolves to the delay before the next, or undefined to wait for a change. */
  async #pass(key: string): Promise<number | undefined> {
    await this.#releaseDeclared(key);
    const cluster = await this.#parsed(key);
    if (cluster === undefined) return undefined;
    const unknown = this.#caches.unknownIn(cluster.metadata.namespace);
    if (unknown.some(({ isRefused }) => !isRefused)) return OBSTACLE_MS.passing;
    const tended = this.#tend(key, cluster);
    if (unknown.length > 0) {
      const kinds = unknown.map(({ plural }) => plural);
      return this.#wait(tended, unreadable(cluster.metadata.namespace, kinds));
    }
    const { client, clock, metrics } = this.#options;
    const startedMs = clock.monotonicMs();
    let outcome = 'error';
    try {
      const early = this.#caches.objectsOf(cluster);
      const declared = this.#caches.declaredFor(key);
      await this.#access.identify(tended, declared);
      tended.follow(early);
      await tended.readTls(client, early, declared.users);
      await tended.refreshViews(early);
      const found = await this.#confirmed(cluster);
      if (this.#isNewlyPaused(cluster)) {
        outcome = 'wait';
        return 0;
      }
      const obstacle = isLeftAlone(cluster) ? undefined : leftInTheWay(tended.cluster, found);
      if (obstacle !== undefined) {
        outcome = 'wait';
        return await this.#wait(tended, obstacle);
      }
      const access = await this.#observeAccess(tended, declared);
      const backups = await this.#backups.observe(tended.cluster);
      const result = this.#reconcile(tended, found, { access, ...backups });
      outcome = result.outcome.then;
      return await this.#carryOut(tended, result);
    } finally {
      metrics.pass(outcome, (clock.monotonicMs() - startedMs) / 1_000);
    }
  }

  /**
   * Observes users and roles and writes their finalizers, which must exist before the user does. If
   * that fails, the pass skips users and continues with everything else.
   */
  async #observeAccess(
    tended: TendedCluster,
    declared: DeclaredAccess,
  ): Promise<ObservedAccess | undefined> {
    const access = await this.#access.observe(tended, declared);
    if (access === undefined || isLeftAlone(tended.cluster)) return access;
    try {
      await this.#access.tell(tended, access);
      return access;
    } catch (error) {
      const { namespace, name } = tended.cluster.metadata;
      this.#options.log.warn('could not update the status of users and roles', {
        cluster: `${namespace}/${name}`,
        error,
      });
      return undefined;
    }
  }

  /** Releases the declared users and roles if their cluster is missing or being deleted. */
  async #releaseDeclared(key: string): Promise<void> {
    const [namespace = ''] = key.split('/');
    const manifest = this.#caches.cluster(key);
    const isStaying = manifest !== undefined && manifest.metadata?.deletionTimestamp === undefined;
    const unknown = this.#caches.unknownIn(namespace);
    if (isStaying || unknown.some(({ plural }) => plural === resources.etcdCluster.plural)) return;
    await this.#access.release(this.#caches.declaredFor(key));
  }

  /** Returns the cluster's objects, after checking missing ones with the API server. */
  async #confirmed(cluster: EtcdCluster): Promise<ClusterObjects> {
    const { client, events } = this.#options;
    const found = this.#caches.objectsOf(cluster);
    if (isLeftAlone(cluster) || this.#isNewlyPaused(cluster)) return found;
    const hasMore = await findMissing(cluster, found, {
      client,
      witness: this.#caches,
      assertMayAct: () => this.#assertMayAct(),
      onRelabelled: (to, message) =>
        events.record(to, { type: 'Warning', reason: 'LabelsRestored', message }),
    });
    return hasMore ? this.#caches.objectsOf(cluster) : found;
  }

  #reconcile(
    tended: TendedCluster,
    found: ClusterObjects,
    more: Partial<Observed>,
  ): ReconcileResult {
    const { settings, clock } = this.#options;
    const { cluster } = tended;
    const strangers = this.#actions.strangersOf(cluster);
    const observed = { ...tended.observe(found), strangers, ...more };
    return reconcile({ cluster, observed, nowMs: clock.wallMs(), settings });
  }

  /** Writes the status of a blocked cluster and returns the retry delay. */
  async #wait(tended: TendedCluster, obstacle: Obstacle): Promise<number> {
    const { cluster } = tended;
    const { reason, message, isPassing } = obstacle;
    const before = cluster.status?.conditions.find(({ type }) => type === 'Progressing');
    const status = blockedStatus(cluster, obstacle, this.#options.clock.wallMs());
    const isWritten = await this.#writeStatus(tended, status);
    if (isWritten && !isPassing && (before?.reason !== reason || before.message !== message)) {
      await this.#options.events.record(cluster, { type: 'Warning', reason, message });
    }
    return isPassing ? OBSTACLE_MS.passing : OBSTACLE_MS.lasting;
  }

  async #carryOut(tended: TendedCluster, result: ReconcileResult): Promise<number> {
    const { actions, requeueAfterMs } = result;
    const failover = actions.some(({ kind }) => kind === 'forget-leader');
    // The fast path is already handling this failover.
    if (failover && tended.isFailingOver) return failoverBounds.afterwardsMs;
    // A failover does not wait for the API server; everything else is recorded before it is done.
    if (!failover && !(await this.#writeStatus(tended, result.status))) return NOT_YET_MS;
    for (const action of actions) {
      if (!(await this.#execute(tended, action))) return NOT_YET_MS;
    }
    if (failover) await this.#writeStatus(tended, result.status);
    return actions.length > 0 ? Math.max(requeueAfterMs, AFTER_ACTION_MS) : requeueAfterMs;
  }

  /** Returns false if the cluster was deleted or changed; it must be reread before any action. */
  async #writeStatus(tended: TendedCluster, status: EtcdClusterStatus): Promise<boolean> {
    const { clock, client } = this.#options;
    const { uid, namespace, name } = tended.cluster.metadata;
    const nowMs = clock.monotonicMs();
    const sinceMs = nowMs - tended.statusWrittenMs;
    if (!isWorthWriting(tended.cluster.status, status, sinceMs)) return true;
    this.#assertMayAct();
    const known = this.#caches.known(resources.etcdCluster, { namespace, name });
    if (known?.metadata?.uid !== uid) return false;
    const stored = await writeStatus(client, tended.cluster, known, status);
    tended.statusWrittenMs = nowMs;
    if (stored === undefined) return false;
    this.#caches.written(resources.etcdCluster, stored);
    tended.cluster = { ...tended.cluster, status };
    return true;
  }

  /** Returns false if the action is premature, obsolete or paused, which ends the pass. */
  async #execute(tended: TendedCluster, action: Action): Promise<boolean> {
    const { metrics, events, log } = this.#options;
    this.#assertMayAct();
    const { namespace, name } = tended.cluster.metadata;
    if (this.#isNewlyPaused(tended.cluster)) return false;
    if (action.kind === 'emit-event') {
      await events.record(tended.cluster, action);
      return true;
    }
    try {
      if (!(await this.#dispatch(tended, action))) {
        metrics.action(action.kind, 'not-needed');
        return false;
      }
      metrics.action(action.kind, 'done');
      log.debug('done', { cluster: `${namespace}/${name}`, action: action.kind });
      return true;
    } catch (error) {
      const why = steadyText(error);
      if (isTooEarly(why)) {
        metrics.action(action.kind, 'too-early');
        log.info('etcd refuses for now', {
          cluster: `${namespace}/${name}`,
          action: action.kind,
          why,
        });
        return false;
      }
      metrics.action(action.kind, 'failed');
      const message = `${action.kind}: ${why}`;
      await events.record(tended.cluster, { type: 'Warning', reason: 'ActionFailed', message });
      throw error;
    }
  }

  /** Returns false if nothing was done, as when the survivors have already elected a leader. */
  async #dispatch(
    tended: TendedCluster,
    action: Exclude<Action, { kind: 'emit-event' }>,
  ): Promise<boolean> {
    switch (action.kind) {
      case 'add-learner':
      case 'promote-member':
      case 'remove-member':
      case 'update-member':
      case 'move-leader':
      case 'compact':
      case 'disarm-alarm':
      case 'disarm-corrupt':
      case 'defragment':
        await executeMemberAction(action, tended.connections.clientOf);
        return true;
      case 'try-restore':
      case 'end-trial':
        await this.#backups.execute(tended.cluster, action);
        return true;
      case 'change-access':
        return await this.#access.execute(tended, action.change);
      case 'forget-leader': {
        if (!(await tended.forgetLeader(action))) return false;
        const { namespace, name } = tended.cluster.metadata;
        this.#options.metrics.failover(namespace, name, action.evidence);
        return true;
      }
      default:
        await this.#changeObject(tended, action);
        return true;
    }
  }

  async #changeObject(tended: TendedCluster, action: ObjectAction): Promise<void> {
    try {
      await this.#actions.execute(tended.cluster, action);
    } catch (error) {
      if (action.kind === 'write-secret') {
        tended.secretNotWritten(action.secret.name, steadyText(error));
      }
      throw error;
    }
  }

  /**
   * Checks for a dead leader after all pending input has been read. A report that proves the leader
   * alive may be queued behind the event that triggered the check.
   */
  #lookForDeadLeader(key: string, tended: TendedCluster): void {
    if (tended.isLookedAt) return;
    tended.isLookedAt = true;
    this.#whenCaughtUp(key, tended, () => {
      tended.isLookedAt = false;
      this.#failOver(tended);
    });
  }

  #whenCaughtUp(key: string, tended: TendedCluster, work: () => unknown): void {
    tended.connections.whenCaughtUp(() => {
      if (this.#tended.get(key) === tended) this.#guarded(key, work);
    });
  }

  /** Fails over from cached state if the leader is dead, without querying the members first. */
  #failOver(tended: TendedCluster): void {
    const { settings, clock, log, mayAct } = this.#options;
    if (tended.isFailingOver || !settings.fastFailover || !mayAct()) return;
    const observed = tended.observeForFailover(this.#caches.objectsOf(tended.cluster));
    const { cluster } = tended;
    const outcome = reconcileFailover({ cluster, observed, nowMs: clock.wallMs(), settings });
    if (outcome.then !== 'act') return;
    const run = async (): Promise<void> => {
      for (const action of outcome.actions) {
        if (!(await this.#execute(tended, action))) return;
      }
    };
    run().catch((error: unknown) => log.warn('failover failed', { error }));
  }

  /** The cluster as it is now; undefined when it is gone or its manifest is refused. */
  async #parsed(key: string): Promise<EtcdCluster | undefined> {
    const manifest = this.#caches.cluster(key);
    if (manifest === undefined) {
      this.#tended.get(key)?.close();
      this.#tended.delete(key);
      return undefined;
    }
    const parsed = parseEtcdCluster(manifest, 'stored');
    if (parsed.kind === 'cluster') return parsed.cluster;
    // The CRD's rules reject such a manifest, but it may predate them.
    const { log } = this.#options;
    log.error('an EtcdCluster is not valid', { cluster: key, problems: parsed.problems });
    const withoutSpec = parseEtcdCluster({
      ...manifest,
      spec: { fastFailover: { enabled: false } },
    });
    if (withoutSpec.kind === 'cluster') {
      const tended = this.#tend(key, withoutSpec.cluster);
      await this.#wait(tended, refusedManifest(parsed.problems));
    }
    return undefined;
  }

  #tend(key: string, cluster: EtcdCluster): TendedCluster {
    const known = this.#tended.get(key);
    if (known?.uid === cluster.metadata.uid) {
      known.cluster = cluster;
      return known;
    }
    known?.close();
    const { clock, log, metrics } = this.#options;
    const tended: TendedCluster = new TendedCluster(
      cluster,
      clock,
      log,
      () => {
        this.#lookForDeadLeader(key, tended);
        this.#queue.add(key);
      },
      (seconds) => metrics.failoverEnded(seconds),
      this.#options.client,
    );
    this.#tended.set(key, tended);
    return tended;
  }

  /** Whether the cluster was paused after the current pass read its manifest. */
  #isNewlyPaused(cluster: EtcdCluster): boolean {
    const { namespace, name } = cluster.metadata;
    const annotations = this.#caches.cluster(`${namespace}/${name}`)?.metadata?.annotations;
    return annotations?.[reconcileAnnotation] === 'disabled' && !isLeftAlone(cluster);
  }

  #assertMayAct(): void {
    if (!this.#options.mayAct()) throw new Error('this replica does not hold the lease');
  }
}

/** Whether the cluster is paused or being deleted. */
function isLeftAlone({ metadata }: EtcdCluster): boolean {
  return metadata.isBeingDeleted || metadata.annotations[reconcileAnnotation] === 'disabled';
}

function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

/** Whether this is one of the transient refusals that accompany every membership change. */
function isTooEarly(message: string): boolean {
  return mentions(message, 'Unhealthy', 'MemberNotEnoughStarted', 'LearnerNotReady');
}

/** The error's message without its varying parts, so that repeats become one event. */
function steadyText(error: unknown): string {
  const text = messageOf(error);
  return text.replace(/(Deadline exceeded) after .*/, '$1');
}
