import { once } from 'node:events';
import type { Clock } from '../../base/clock.ts';
import { yieldToLoop } from '../../base/end-of-turn.ts';
import type { Log } from '../../base/log.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import { parseEtcdCluster } from '../api/parse.ts';
import type { ReconcileSettings } from '../core/step.ts';
import { Fleet } from '../feature.ts';
import { BackupController } from '../features/backup/io/backup-controller.ts';
import { MonitoringWriter } from '../features/monitoring/io/monitoring-writer.ts';
import { withTakeovers } from '../features/takeover/io/takeover-platform.ts';
import { AccessReconciler } from '../features/users/io/access-reconciler.ts';
import { CacheBudget } from '../kubernetes-client/cache-budget.ts';
import { CopyClient } from '../kubernetes-client/copy-client.ts';
import type { EventRecorder } from '../kubernetes-client/event-recorder.ts';
import type { ListWatchClient } from '../kubernetes-client/informers.ts';
import { inNamespace, type ObjectClient } from '../kubernetes-client/namespaced-client.ts';
import { type Resource, resources } from '../kubernetes-client/resources.ts';
import { WorkQueue } from '../kubernetes-client/work-queue.ts';
import type { OperatorMetrics } from '../metrics.ts';
import { BLOCKED_RETRY_MS, Runner, type RunnerOptions } from '../runner/runner.ts';
import { invalidManifest, listForbidden, namespaceTooLarge, objectsTooLarge } from './blockers.ts';
import { ClusterCaches, parseStored } from './cluster-caches.ts';
import { CopyLimit } from './copy-limit.ts';
import type { InstalledCrds } from './installed-crds.ts';
import { cachingWrites, type KubernetesParts, KubernetesPlatform } from './kubernetes-platform.ts';
import { hasUnreachableMembers, passiveReachesMore } from './passive-reachability.ts';

export type ControllerOptions = Pick<RunnerOptions, 'connect'> & {
  readonly client: ListWatchClient & ObjectClient;
  readonly namespaces: readonly string[];
  readonly settings: ReconcileSettings;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: OperatorMetrics;
  readonly events: EventRecorder;
  /** Checked before every change; false as soon as the lease may have been lost. */
  readonly mayAct: () => boolean;
  /** The warning about outdated CRDs, which goes into the status of every cluster. */
  readonly crds?: Pick<InstalledCrds, 'warning'>;
  /** How many clusters may add a member at once. */
  readonly copiesMax?: number;
  /** The heap for all caches; by default half of it. */
  readonly cacheBytesMax?: number | undefined;
  /**
   * Whether the controller only watches the members, because another operator pod has the lease.
   * Such a pod is called passive, and the lease holder is the acting pod.
   */
  readonly isPassive?: boolean;
};

/**
 * Limits concurrent passes, which mostly wait for responses. A namespace gets only some of the
 * workers, because all its writes may hang (on an admission webhook that is down, for example).
 */
const WORKERS = { workersMax: 32, perNamespaceMax: 8 };

/**
 * Watches the EtcdClusters, and gives each a runner (runner/runner.ts) that does one reconcile pass
 * at a time.
 */
export class Controller {
  readonly #options: ControllerOptions;
  readonly #caches: ClusterCaches;
  readonly #backups: BackupController;
  readonly #queue: WorkQueue;
  readonly #copies: CopyLimit;
  readonly #runners = new Map<string, Runner>();
  readonly #fleet = new Fleet();
  #lastStart = Promise.resolve();

  constructor(options: ControllerOptions) {
    this.#options = options;
    const { client, namespaces, clock, log, copiesMax = Infinity } = options;
    this.#copies = new CopyLimit(copiesMax, clock, (key) => this.#queue.add(key));
    const budget = new CacheBudget(options.cacheBytesMax);
    const onEviction = (namespace: string): void => this.#wakeNamespace(namespace);
    const caches = new ClusterCaches({
      budget,
      onEviction,
      namespaces,
      client,
      clock,
      log: log.child('operator/informers'),
      onChange: (key) => {
        this.#runners.get(key)?.changed();
        this.#queue.add(key);
      },
      onSynced: () => {
        // Count the learners that the previous operator added, before any pass can add more.
        for (const key of caches.keys()) {
          const status = caches.parsed(key)?.status;
          if (status?.members.some(({ isLearner }) => isLearner))
            this.#copies.observeStatus(key, status);
        }
        this.#queue.addFirst(caches.keys().filter((key) => caches.lacksReadyPods(key)));
        for (const key of caches.keys()) this.#queue.add(key);
      },
    });
    this.#caches = caches;
    this.#backups = new BackupController({
      ...options,
      budget,
      onEviction,
      log: log.child('operator/backups'),
      assertMayAct: () => this.#assertMayAct(),
      clusterOf: (key) => caches.parsed(key),
      imageOf: (cluster) => caches.imageOf(cluster, options.settings.defaultImage),
      knowsClusters: (namespace) => caches.unknownIn(namespace).length === 0,
      onCluster: (key) => this.#queue.add(key),
    });
    this.#queue = new WorkQueue(
      WORKERS,
      clock,
      (key) => this.#nextTurn().then(() => this.#pass(key)),
      (key, error) => log.warn('reconciliation failed; retrying', { cluster: key, error }),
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
    return [...this.#runners.values()].map(({ cluster }) => cluster);
  }

  /** Whether this passive pod reaches the members, while the acting pod does not. */
  passiveReachesMore(): boolean {
    const views = [...this.#caches.keys()].flatMap((key) => {
      const cluster = this.#caches.parsed(key);
      if (cluster === undefined) return [];
      const connections = hasUnreachableMembers(cluster)
        ? this.#runners.get(key)?.connections
        : undefined;
      // Members report only changes, so an open Failover.Observe stream does not show that they can
      // be reached.
      connections?.pingAll();
      return { cluster, streams: connections?.streams() ?? [] };
    });
    return this.isSynced && passiveReachesMore(views, this.#options.clock.wallMs());
  }

  /** Runs until the signal is aborted, then waits for the running passes to finish. */
  async run(signal: AbortSignal): Promise<void> {
    this.#caches.start(signal);
    if (!this.#options.isPassive) this.#backups.start(signal);
    if (!signal.aborted) await once(signal, 'abort');
    await Promise.all([this.#queue.close(), this.#backups.close()]);
    for (const runner of this.#runners.values()) runner.close();
    this.#runners.clear();
  }

  /**
   * Lets only one pass begin in each turn of the event loop. If all workers began together, their
   * TLS handshakes would make a turn take seconds on a busy node, and the lease would expire.
   * Passes that only wait for answers still fill all workers, because the turns are short then.
   */
  #nextTurn(): Promise<void> {
    this.#lastStart = this.#lastStart.then(yieldToLoop);
    return this.#lastStart;
  }

  /** Resolves to the delay before the next pass, or undefined to wait for a change. */
  async #pass(key: string): Promise<number | undefined> {
    const [namespace = ''] = key.split('/');
    const evicted = [...this.#caches.evictedIn(namespace), ...this.#backups.evictedIn(namespace)];
    if (evicted.length > 0) return await this.#passWithout(evicted, namespace, key);
    const manifest = this.#caches.cluster(key);
    const unknown = this.#caches.unknownIn(namespace);
    const isLeaving = manifest === undefined || manifest.metadata?.deletionTimestamp !== undefined;
    const { isPassive } = this.#options;
    const isKnown = !unknown.some(({ plural }) => plural === resources.etcdCluster.plural);
    const isReleased = isLeaving && isKnown && !isPassive;
    const hasCopies = isReleased && (await this.#releaseUsers(key, this.#partsIn(namespace)));
    if (manifest === undefined) {
      this.#forget(key);
      if (hasCopies) return BLOCKED_RETRY_MS.lasting;
      // Retry until the clusters are listed. A list that lacks this cluster does not queue its key,
      // so its users would never be released.
      return isKnown ? undefined : BLOCKED_RETRY_MS.passing;
    }
    const tooLarge = objectsTooLarge(this.#caches.trimmedOf(key));
    const parsed = parseStored(manifest);
    if (isPassive) {
      if (parsed.kind === 'refused' || unknown.length > 0 || tooLarge)
        return BLOCKED_RETRY_MS.lasting;
      return await this.#runnerOf(key, parsed.cluster).watchPassively(parsed.cluster);
    }
    if (parsed.kind === 'refused') return await this.#refuse(key, manifest, parsed.problems);
    if (unknown.some(({ isRefused }) => !isRefused)) return BLOCKED_RETRY_MS.passing;
    const cluster = withWarning(parsed.cluster, this.#options.crds?.warning);
    const runner = this.#runnerOf(key, cluster);
    if (tooLarge) return await runner.block(cluster, tooLarge);
    const kinds = unknown.map(({ plural }) => plural);
    return await (kinds.length > 0
      ? runner.block(cluster, listForbidden(namespace, kinds))
      : runner.pass(cluster));
  }

  /**
   * A pass over an evicted namespace only reports the eviction: in the status, or in an event if
   * the EtcdCluster itself is not cached.
   */
  async #passWithout(evicted: readonly Resource[], namespace: string, key: string) {
    const { isPassive, events, mayAct } = this.#options;
    const blocker = namespaceTooLarge(namespace, evicted);
    if (evicted.includes(resources.etcdCluster)) {
      const last = this.#runners.get(key)?.cluster;
      const { reason, message } = blocker;
      if (last && mayAct()) await events.record(last, { type: 'Warning', reason, message });
      return this.#forget(key);
    }
    const cluster = this.#caches.parsed(key);
    if (cluster && !isPassive) return await this.#runnerOf(key, cluster).block(cluster, blocker);
    return this.#forget(key);
  }

  #wakeNamespace(namespace: string): void {
    const keys = [...this.#caches.keys(), ...this.#caches.referredKeys(), ...this.#runners.keys()];
    for (const key of keys) if (key.startsWith(`${namespace}/`)) this.#queue.add(key);
  }

  #forget(key: string): undefined {
    this.#runners.get(key)?.close();
    this.#runners.delete(key);
    this.#copies.observeStatus(key, undefined);
  }

  /** Releases the users and roles of a cluster that is missing or being deleted. */
  #releaseUsers(key: string, parts: KubernetesParts): Promise<boolean> {
    const assertMayAct = (): void => this.#assertMayAct();
    const users = new AccessReconciler({ ...parts, client: cachingWrites(parts), assertMayAct });
    return users.release(this.#caches.declaredFor(key));
  }

  #partsIn(namespace: string): KubernetesParts {
    const client = inNamespace(this.#options.client, namespace);
    const shared = { caches: this.#caches, backups: this.#backups, copies: this.#copies };
    const copyClient = new CopyClient(this.#options.client, namespace, this.#options.namespaces);
    return { ...this.#options, ...shared, client, copyClient };
  }

  #assertMayAct(): void {
    if (!this.#options.mayAct()) throw new Error('this operator pod does not hold the lease');
  }

  /**
   * Reports an invalid manifest. The CRD's rules reject those, but a manifest may predate the
   * rules.
   */
  async #refuse(key: string, manifest: object, problems: readonly string[]): Promise<undefined> {
    this.#options.log.error('an EtcdCluster is not valid', { cluster: key, problems });
    const bare = parseEtcdCluster({ ...manifest, spec: { fastFailover: { enabled: false } } });
    if (bare.kind === 'refused') return;
    await this.#runnerOf(key, bare.cluster).block(bare.cluster, invalidManifest(problems));
  }

  #runnerOf(key: string, cluster: EtcdCluster): Runner {
    const known = this.#runners.get(key);
    if (known?.cluster.metadata.uid === cluster.metadata.uid) return known;
    known?.close();
    const onChange = (): void => this.#queue.add(key);
    const { client: _, ...options } = this.#options;
    const parts = this.#partsIn(cluster.metadata.namespace);
    const monitoring = new MonitoringWriter({
      ...parts,
      operatorNamespace: options.settings.operatorNamespace ?? '',
      mayAct: (one): boolean => platform.mayAct(one),
      onChange,
    });
    const platform = new KubernetesPlatform(key, parts, monitoring);
    const runner: Runner = new Runner(cluster, {
      ...options,
      platform: withTakeovers(platform, parts.client, parts.clock, options.settings),
      rests: true,
      fleet: this.#fleet,
      onChange,
      onResult: () => monitoring.follow(runner.cluster),
    });
    this.#runners.set(key, runner);
    return runner;
  }
}

function withWarning(cluster: EtcdCluster, warning: string | undefined): EtcdCluster {
  return warning === undefined ? cluster : { ...cluster, warnings: [...cluster.warnings, warning] };
}
